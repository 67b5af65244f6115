/**
 * Records a target whose cluster was set back to an image between its two snapshots:
 * `node test/formats/record-backup-abandoned.ts test/fixtures/formats/backup-abandoned-N`.
 */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, present } from '../../src/base/assert.ts';
import { createCluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { send } from '../e2e/requests.ts';

const recording = present(process.argv[2], 'the folder of the recording');
mkdirSync(recording); // a recording is never replaced
const passphrase = 'a recorded pass phrase';
const node = 'master-1';
const cluster = await createCluster({
  names: [node],
  configOf: () => ({ index: { enabled: false }, replication: { min: 1 } }),
});
const { url, data } = cluster.node(node);
const image = join(cluster.dir, 'image');

/** Starts the node, makes so many names, backs up and stops. Resolves with the snapshot. */
async function live(names: number, body: string): Promise<string> {
  cluster.start(node);
  await cluster.leader();
  for (let count = 0; count < names; count++) {
    const request = `PUT /v1/names/name-${count}/files/x`;
    const { ok, text } = await send({ url, token: cluster.token(node) }, request, { body });
    assert(ok, text);
  }
  const words = ['backup', '--to', join(recording, 'target'), '--ask-passphrase', '--json'];
  const how = { input: passphrase, env: { XDG_CACHE_HOME: cluster.dir } };
  const ended = await runCommand(cluster.program, [...words, '--data', data], how);
  assert(ended.exit === 0, ended.err);
  await cluster.signal(node, 'SIGTERM');
  return jsonOf<{ snapshot: string }>(ended).snapshot;
}

try {
  cluster.start(node);
  await cluster.leader();
  await cluster.signal(node, 'SIGTERM');
  cpSync(data, image, { recursive: true });
  const abandoned = await live(20, 'january');
  rmSync(data, { recursive: true });
  cpSync(image, data, { recursive: true });
  const facts = { passphrase, abandoned, newest: await live(1, 'december') };
  writeFileSync(join(recording, 'target.json'), `${JSON.stringify(facts, null, 1)}\n`);
} finally {
  await cluster.stop();
}
