/**
 * Records a backup with a sealed IPNS key, as the commands of this checkout write it:
 * `node test/formats/record-backup-keys.ts test/fixtures/formats/backup-keys-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, present } from '../../src/base/assert.ts';
import type { Name } from '../../src/client/index.ts';
import { createCluster, getJson, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const passphrase = 'a recorded pass phrase: é';
const cluster = await createCluster({ names: ['master-1'] });
const { url, data } = cluster.node('master-1');

async function cli(...words: string[]): Promise<void> {
  const how = { input: passphrase, env: { XDG_CACHE_HOME: cluster.dir } };
  const { exit, err } = await runCommand(cluster.program, [...words, '--data', data], how);
  assert(exit === 0, err);
}

try {
  cluster.startAll();
  await cluster.leader();
  const site = join(cluster.dir, 'site');
  mkdirSync(site);
  writeFileSync(join(site, 'index.html'), 'home');
  await cli('sync', site, 'site', '--public', '--no-index');
  const keyOfSite = async () => (await getJson<Name>(`${url}/v1/names/site`))?.ipns ?? null;
  const ipns = await until('the name has a key', keyOfSite, { deadlineMs: 60_000 });
  await cli('backup', join(target, 'cluster.backup'), '--ask-passphrase');
  writeFileSync(join(target, 'keys.json'), `${JSON.stringify({ passphrase, ipns }, null, 1)}\n`);
} finally {
  await cluster.stop();
}
