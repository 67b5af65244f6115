/** The agent's image: its health check, and search with a model that the container downloads. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { docker, soon } from './docker.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-image-'));
chmodSync(dir, 0o755);
afterAll(() => rmSync(dir, { recursive: true }));

/** Starts a cluster of one, waits for the image's own health check, and returns its `exec`. */
async function startAgent(...flags: string[]) {
  const id = await docker(
    ...['run', '--detach', '--read-only', '--health-interval=1s', `--volume=${dir}:/files:ro`],
    ...[...flags, 'bellwether:latest', 'agent', '--role=master', '--start-cluster'],
  );
  onTestFinished(async () => void (await docker('rm', '--force', '--volumes', id)));
  await soon(() => docker('inspect', '--format={{.State.Health.Status}}', id)).toBe('healthy');
  return (...words: string[]) => docker('exec', id, ...words);
}

test('the default image has no daemons, and its health check passes with TLS', async () => {
  const [cert, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')];
  await execa('openssl', [
    ...['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert],
    ...['-subj', '/CN=agent.example', '-addext', 'subjectAltName=DNS:agent.example'],
  ]);
  chmodSync(key, 0o644);
  const exec = await startAgent(
    '--network=none',
    '--env=BELLWETHER_HTTP_TLS_CERT_FILE=/files/cert.pem',
    '--env=BELLWETHER_HTTP_TLS_KEY_FILE=/files/key.pem',
  );
  expect(await exec('cat', '/data/http.url')).toMatch(/^https:/);
  await soon(() => exec('bellwether', 'leader')).toContain('master');
  expect(await exec('ls', '/usr/local/bin')).toBe('bellwether\nnode');
});

test('semantic search works, and the model is kept on the volume', async () => {
  writeFileSync(join(dir, 'pets.txt'), 'The kitten sleeps on the sofa and purrs.');
  writeFileSync(join(dir, 'money.txt'), 'The invoice is due at the end of the quarter.');
  // The container downloads the model as this machine does.
  const { NODE_EXTRA_CA_CERTS: roots } = process.env;
  const exec = await startAgent(
    ...['--network=host', '--env=HF_ENDPOINT', '--env=HTTPS_PROXY'],
    ...(roots ? [`--volume=${roots}:/roots.pem:ro`, '--env=NODE_EXTRA_CA_CERTS=/roots.pem'] : []),
    ...['--env=BELLWETHER_HTTP_HOST=127.0.0.1', '--env=BELLWETHER_MESH_HOST=127.0.0.1'],
    ...['--env=BELLWETHER_HTTP_PORT=0', '--env=BELLWETHER_MESH_PORT=0'],
    '--env=BELLWETHER_MCP_ENABLED=false',
  );
  await soon(() => exec('bellwether', 'add', '/files/pets.txt', '/files/money.txt')).toBeTruthy();
  await soon(async () => {
    const found = await exec('bellwether', 'search', 'cat', '--mode=semantic', '--json');
    const { mode, hits } = JSON.parse(found) as { mode: string; hits: { name: string }[] };
    return [mode, hits[0]?.name];
  }).toEqual(['semantic', 'pets.txt']);
  expect(await exec('ls', '/data/cache/bellwether/models/Xenova')).toBe('all-MiniLM-L6-v2');
  const usearch = "require('/opt/bellwether/dist/node_modules/usearch').Index.name";
  expect(await exec('node', '-p', usearch)).toBe('Index');
});
