/**
 * Records locks and a shared join token in a log of state version 5, as this checkout writes them:
 * `node test/formats/record-locks.ts test/fixtures/formats/locks-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { planGrant, planRelease } from '../../src/locks/rules/changes.ts';
import { lockEpochRow } from '../../src/wire/lock.ts';
import { sharedTokenRows } from '../../src/wire/shared-token.ts';
import { certificateOf } from '../scenario/cluster.ts';
import { createBench, epoch } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bench = createBench();
const members = [certificateOf('m1', 'master')];
bench.apply(bench.log.config({ members, voters: ['m1'], outgoing: null, stateVersion: 5 }));

function grant(name: string, slot: number) {
  const wish = {
    holder: name,
    node: 'm1',
    sinceMs: 1e12,
    ttlMs: 15_000,
    epoch: 2,
    holdEndMs: 2e12,
  };
  const { command, rowAt } = planGrant(name, wish, slot);
  return rowAt(bench.run(command).index);
}

grant('running', 0);
const ended = grant('ended', 1);
bench.run(present(planRelease(ended, 2e12 + ended.version, 1e12), 'a release'));
bench.run(lockEpochRow.put('', { id: epoch }));
bench.run(sharedTokenRows.put('0'.repeat(16), { usedBy: ['w1', 'w2'], isRevoked: true }));
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
writeFileSync(join(target, 'locks.json'), `${JSON.stringify({ chunks }, null, 1)}\n`);
