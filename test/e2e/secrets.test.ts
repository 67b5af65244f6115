/** Every server that an agent calls refuses it and quotes its secret. Nothing shows that secret. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';

const secret = 'opensesame';
const names = ['master-1', 'worker-1'];

test('no secret reaches the status, logs, events, the support bundle or a backup', async () => {
  const server = createServer(({ url, headers: { authorization = '' } }, response) => {
    const login = authorization.startsWith('Basic') ? atob(authorization.slice(6)) : '';
    response.writeHead(403).end(`refused ${authorization.split(' ')[1]} ${login} ${url}`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-secrets-'));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = join(dir, 'key');
  writeFileSync(file, secret);
  const withLogin = `http://me:${secret}@${host}`;
  const cluster = await createCluster({
    names,
    isLean: false,
    env: { BELLWETHER_INDEX_EMBEDDER: '' },
    daemons: { ipfs: { mode: 'external', url: withLogin, auth: { type: 'bearer', file } } },
    configOf: (name) => ({
      index:
        name === 'master-1'
          ? { model: 'm', embedder: `http://${host}`, apiKeyFile: file }
          : { model: 'm', embedder: `http://${secret}@${host}` },
      content: { gateways: [withLogin] },
      tracing: { endpoint: withLogin },
      alerts: { receivers: [{ type: 'webhook', url: `${withLogin}/${secret}` }] },
    }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();

  for (const name of names) {
    const { url, data, logFile } = cluster.node(name);
    const run = async (...words: string[]): Promise<string> => {
      const { exit, out, err } = await runCommand(cluster.program, [...words, '--data', data]);
      expect(exit, err).toBe(0);
      return out + err;
    };
    const read = async (path: string): Promise<string> =>
      (await fetchAsOwner(`${url}${path}`)).text();
    writeFileSync(join(dir, name), `a text of ${name}`);
    await run('add', join(dir, name));
    await until(
      `the embedder of ${name} is unavailable`,
      async () => {
        await read('/v1/search?q=text');
        return /"name":"m","state":"unavailable"/.test(await read('/status')) || null;
      },
      { deadlineMs: 60_000, everyMs: 300, seen: () => read('/status') },
    );
    const bundle = join(dir, `${name}.tar.gz`);
    const backup = join(dir, `${name}.backup`);
    await run('support-bundle', '--output', bundle);
    await run('backup', backup);
    const shown = {
      status: await read('/status'),
      daemons: await read('/v1/daemons'),
      settings: await read('/v1/settings'),
      events: await read('/v1/events?last=1000&limit=1000'),
      log: readFileSync(logFile, 'utf8'),
      bundle: execFileSync('tar', ['-xzOf', bundle], { encoding: 'utf8' }),
      backup: readFileSync(backup, 'latin1'),
    };
    expect(shown.backup).toContain(name);
    for (const [what, text] of Object.entries(shown))
      expect.soft(text.match(`.{0,80}${secret}`)?.[0], `${what} of ${name}`).toBeUndefined();
  }
});
