/**
 * Records a target with two snapshots, an IPNS key and an S3 key, as this checkout writes it:
 * `node test/formats/record-backup-target.ts test/fixtures/formats/backup-target-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, present } from '../../src/base/assert.ts';
import type { Name } from '../../src/client/index.ts';
import { createCluster, getJson, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';

const recording = present(process.argv[2], 'the folder of the recording');
mkdirSync(recording); // a recording is never replaced
const passphrase = 'a recorded pass phrase: é';
const files = { 'index.html': 'home', 'news.txt': 'of the second night' };
const cluster = await createCluster({
  names: ['master-1'],
  configOf: () => ({ index: { enabled: false } }),
});
const { url, data } = cluster.node('master-1');
const nameNow = () => getJson<Name>(`${url}/v1/names/site`);

async function cli(...words: string[]): Promise<void> {
  const how = { input: passphrase, env: { XDG_CACHE_HOME: cluster.dir } };
  const { exit, err } = await runCommand(cluster.program, [...words, '--data', data], how);
  assert(exit === 0, err);
}

try {
  cluster.startAll();
  await cluster.leader();
  await cli('api-token', 'create', '--s3');
  const site = join(cluster.dir, 'site');
  mkdirSync(site);
  for (const [path, content] of Object.entries(files)) {
    writeFileSync(join(site, path), content);
    await cli('sync', site, 'site', '--public', '--min', '1');
    const keyOfSite = async () => (await nameNow())?.ipns ?? null;
    await until('the name has a key', keyOfSite, { deadlineMs: 60_000 });
    await cli('backup', '--to', join(recording, 'target'), '--ask-passphrase');
  }
  const facts = { passphrase, cid: (await nameNow())?.cid, files };
  writeFileSync(join(recording, 'target.json'), `${JSON.stringify(facts, null, 1)}\n`);
} finally {
  await cluster.stop();
}
