import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { problemKinds } from '#api/http/server/problem.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { createTestAgent } from '../test-agent.ts';

const text = readFileSync(new URL('../../../../../docs/http-api.md', import.meta.url), 'utf8');

test('docs/http-api.md names every path', async () => {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
  const port = createHttpServer(createTestAgent(), options);
  for (const { url } of port.routes) {
    const shown = url.startsWith('/api/dashboard/') ? '/api/dashboard/...' : url;
    expect(text, url).toContain(shown.replace('{*path}', '{path}'));
  }
  await port.close();
});

test('docs/http-api.md puts every code beside its status', () => {
  const errors = text.slice(text.indexOf('\n## Errors\n'));
  for (const [code, { status }] of Object.entries(problemKinds)) {
    const row = errors
      .split('\n')
      .find((line) => line.startsWith('| ') && line.includes(`\`${code}\``));
    expect(row, code).toMatch(new RegExp(`^\\| .*${status}`));
  }
});
