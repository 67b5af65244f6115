/**
 * Records the commands and the snapshot of tags, rules, replacements and moves, as this checkout
 * writes them: `node test/formats/record-placement.ts test/fixtures/formats/placement-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { pinPut, replacing } from '../../src/catalog/pin-request.ts';
import { tagsPut } from '../../src/catalog/query-fleet.ts';
import { moveReason } from '../../src/replication/plan/moves.ts';
import type { Command } from '../../src/wire/command.ts';
import { allocate, cidOf, createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const commands: Command[] = [
  tagsPut('peer-1', { disk: 'ssd', rack: 'a' }),
  pinPut(cidOf(1), { min: 1, max: 1, labels: { team: 'a' }, on: ['worker-1', 'disk=ssd'] }),
  replacing(pinPut(cidOf(2), { min: 1, max: 1 }), cidOf(1)),
  allocate(cidOf(1), ['peer-1'], 0),
  allocate(cidOf(2), ['peer-1'], 0),
];
const bench = createBench();
const version = commands.map((command) => bench.run(command)).at(-1);
if (!version?.ok) throw new Error('the allocation was refused');
const move: Command = {
  ...allocate(cidOf(2), ['peer-1', 'peer-2'], present(version.version, 'its version')),
  reason: moveReason({ from: 'peer-1', to: 'peer-2' }),
};
bench.run(move);
const chunks = [...bench.catalog.dump()].map((chunk) => Buffer.from(chunk).toString('base64'));
const recording = { commands: [...commands, move], chunks };
writeFileSync(join(target, 'placement.json'), `${JSON.stringify(recording, null, 1)}\n`);
