/**
 * Records a target whose `prune` was killed after its first deletion, which leaves half a snapshot:
 * `node test/formats/record-backup-pruned.ts test/fixtures/formats/backup-pruned-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readHistory } from '../../src/backup/history.ts';
import { prune } from '../../src/backup/prune.ts';
import { planPrune } from '../../src/backup/prune-plan.ts';
import { openRepository } from '../../src/backup/repository.ts';
import type { Target } from '../../src/backup/targets/api.ts';
import { openTarget } from '../../src/backup/targets/open-target.ts';
import { withWorkspace } from '../../src/backup/workspace.ts';
import { assert, present } from '../../src/base/assert.ts';
import { createCluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { send } from '../e2e/requests.ts';

const recording = present(process.argv[2], 'the folder of the recording');
mkdirSync(recording); // a recording is never replaced
const folder = join(recording, 'target');
const passphrase = 'a recorded pass phrase';
const node = 'master-1';
const cluster = await createCluster({
  names: [node],
  configOf: () => ({ index: { enabled: false }, replication: { min: 1 } }),
});
const { url, data } = cluster.node(node);

/** Adds a file and backs up. Resolves with the snapshot. */
async function night(body: string): Promise<string> {
  const request = `PUT /v1/names/diary/files/${body}`;
  const { ok, text } = await send({ url, token: cluster.token(node) }, request, { body });
  assert(ok, text);
  const words = ['backup', '--to', folder, '--ask-passphrase', '--json', '--data', data];
  const how = { input: passphrase, env: { XDG_CACHE_HOME: cluster.dir } };
  const ended = await runCommand(cluster.program, words, how);
  assert(ended.exit === 0, ended.err);
  return jsonOf<{ snapshot: string }>(ended).snapshot;
}

async function pruneUntilKilled(): Promise<void> {
  const target = await openTarget(folder, {});
  const killed = new Error('killed');
  let removals = 0;
  const remove: Target['remove'] = (path) =>
    removals++ === 0 ? target.remove(path) : Promise.reject(killed);
  const secret = Buffer.from(passphrase);
  const repository = await openRepository({ ...target, remove }, secret);
  await withWorkspace(null, async (workspace) => {
    const plan = await planPrune(await readHistory(repository, workspace.folder), {
      passphrase: secret,
      workspace,
      onProgress: () => undefined,
      keepForMs: 1,
      nowMs: Date.now(),
    });
    const end = await prune(repository, plan).catch((thrown: unknown) => thrown);
    assert(end === killed, `prune has ended with ${end}`);
  });
}

try {
  cluster.start(node);
  await cluster.leader();
  const facts = { passphrase, pruned: await night('monday'), kept: await night('tuesday') };
  await pruneUntilKilled();
  writeFileSync(join(recording, 'target.json'), `${JSON.stringify(facts, null, 1)}\n`);
} finally {
  await cluster.stop();
}
