import { once } from 'node:events';
import { chmodSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { credentialsFileIn, ensureCredentials, socketPathOf } from '#daemons/private-access.ts';
import { scratchHome } from '../cli/command-line.ts';

test.each(['x'.repeat(120), 'a,b'])(
  'a run folder %s gets a socket in a closed folder',
  async (name) => {
    const folder = join(scratchHome().home, name);
    mkdirSync(folder);
    const pathNow = (): string => {
      const path = socketPathOf(folder, 'rpc.sock');
      onTestFinished(() => rmSync(dirname(path), { recursive: true, force: true }));
      return path;
    };
    const path = pathNow();
    const server = createServer().listen(path);
    await once(server, 'listening');
    expect([statSync(path).isSocket(), statSync(dirname(path)).mode & 0o777]).toEqual([
      true,
      0o700,
    ]);
    server.close();
    expect(pathNow()).toBe(path);
    chmodSync(dirname(path), 0o777);
    expect(pathNow()).not.toBe(path);
  },
);

test('credentials last, are for the owner only, and damaged ones are replaced', async () => {
  const { home } = scratchHome();
  const first = await ensureCredentials(home);
  expect(await ensureCredentials(home)).toBe(first);
  expect(statSync(credentialsFileIn(home)).mode & 0o777).toBe(0o600);
  writeFileSync(credentialsFileIn(home), 'bellwether:');
  expect(await ensureCredentials(home)).toMatch(/^bellwether:\w{64}$/);
});
