/** Where `content.engine` comes from, which daemons it implies, and which it can't have. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadConfig } from '#cluster/config/config.ts';
import { rememberEngine } from '#cluster/config/engine.ts';
import { engineWarnings } from '#cluster/config/warnings.ts';

let data: string;
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'bellwether-engine-'));
});
afterEach(() => rmSync(data, { recursive: true }));

function load(written: object, engine?: string) {
  const file = join(data, 'config.yaml');
  writeFileSync(file, JSON.stringify(written));
  return loadConfig({ file, env: {}, flags: { role: 'master', data, engine } });
}

test('the flag goes before the file, and the file before the remembered engine', () => {
  expect(load({}).content.engine).toBe('embedded');
  rememberEngine(data, 'kubo');
  expect(load({}).content.engine).toBe('kubo');
  const written = { content: { engine: 'embedded', port: 7 } };
  expect(load(written).content.engine).toBe('embedded');
  expect(load(written, 'kubo').content).toMatchObject({ engine: 'kubo', port: 7 });
});

test('an engine runs the daemons that have no mode', () => {
  expect(load({}).daemons.ipfs).toBeUndefined();
  expect(load({ daemons: { ipfs: { network: 'local' } } }, 'ipfs-cluster').daemons).toMatchObject({
    ipfs: { mode: 'managed', network: 'local' },
    ipfs_cluster_service: { mode: 'by-role' },
    ipfs_cluster_follow: { mode: 'by-role' },
  });
  const ipfs = { mode: 'external', url: 'http://127.0.0.1:5001' };
  expect(load({ daemons: { ipfs } }, 'kubo').daemons.ipfs).toEqual(ipfs);
});

test('kubo keeps running until the copies have moved out of it', () => {
  for (const folder of ['content/kubo', 'daemons/ipfs/home'])
    mkdirSync(join(data, folder), { recursive: true });
  expect(load({}, 'embedded').daemons.ipfs).toEqual({ mode: 'managed', privateNetwork: true });
});

test.each([
  [{}, 'helia', 'content.engine: must be one of embedded, kubo, ipfs-cluster; got "helia"'],
  [{ daemons: { ipfs: { mode: 'off' } } }, 'kubo', 'it needs a kubo'],
  [{ daemons: { ipfs_cluster_service: { mode: 'managed' } } }, 'kubo', "remove the agent's pins"],
  [{ daemons: { ipfs_cluster_service: { mode: 'off' } } }, 'ipfs-cluster', 'it needs a peer'],
  [{ content: { gateways: ['ftp://example.org'] } }, 'embedded', 'must be an http or https URL'],
])('%j with %s is refused', (written, engine, why) => {
  expect(() => load(written, engine)).toThrow(why);
});

test('embedded beside ipfs-cluster is warned about', () => {
  const written = { daemons: { ipfs_cluster_service: { mode: 'by-role' } } };
  expect(engineWarnings(load(written), null)).toMatchObject([{ code: 'stored-twice' }]);
  expect(engineWarnings(load(written, 'ipfs-cluster'), null)).toEqual([]);
});
