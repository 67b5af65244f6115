/** What the container image sets: a port that can be published, and a health check that finds it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createHttpServer } from '#api/http/server/server.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { createTestAgent, token } from '../api/http/test-agent.ts';

const dockerfile = readFileSync(new URL('../../../Dockerfile', import.meta.url), 'utf8');
const settings = /^ENV (.*)$/m.exec(dockerfile)?.[1] ?? '';
const env = Object.fromEntries(settings.split(' ').map((each) => each.split('=')));

test('the agent in a container listens beyond it', () => {
  const config = loadConfig({ file: null, env, flags: { role: 'worker' } });
  expect(config).toMatchObject({ httpHost: '0.0.0.0', httpPort: 9099, data: '/data' });
});

test('the health check asks the port that the agent has recorded, with the token', async () => {
  const data = mkdtempSync(join(tmpdir(), 'bellwether-image-'));
  writeFileSync(join(data, 'http.token'), `${token}\n`);
  const options = { host: '0.0.0.0', port: 0, names: [], version: '0', onBug: () => undefined };
  const port = createHttpServer(createTestAgent(), options);
  const words = /^HEALTHCHECK .* CMD (\[.*\])$/m.exec(dockerfile)?.[1] ?? '[]';
  const root = join(import.meta.dirname, '../../..');
  const [, ...args] = JSON.parse(words.replace('/opt/bellwether', root)) as string[];
  const check = async (at: number) => {
    writeFileSync(join(data, 'http.url'), `http://agent.example:${at}\n`);
    const named = { BELLWETHER_DATA: data };
    const child = spawn(process.execPath, args, { env: { ...env, ...named }, stdio: 'ignore' });
    return (await once(child, 'exit'))[0];
  };
  try {
    const { port: taken } = await port.listen();
    expect(await check(taken)).toBe(0);
    await port.close();
    expect(await check(taken)).toBe(1);
  } finally {
    await port.close();
    rmSync(data, { recursive: true });
  }
});
