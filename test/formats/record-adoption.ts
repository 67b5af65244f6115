/**
 * Records an adopted pin with its date and its pinning request, as this checkout writes them:
 * `node test/formats/record-adoption.ts test/fixtures/formats/adoption-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { queries } from '../../src/catalog/queries.ts';
import { cidOf } from '../../src/content/formats/cid-reference.ts';
import type { CatalogReader } from '../../src/pins/api.ts';
import { planAdoptedRequests } from '../../src/pins/requests/adopted.ts';
import { intakeOf } from '../../src/replication/adoption/intake.ts';
import { takeOver } from '../../src/wire/adoption-rows.ts';
import type { SimpleCommand } from '../../src/wire/command.ts';
import { createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const id = 'Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD';
const bench = createBench();
const commands: SimpleCommand[] = [];
function run(more: readonly SimpleCommand[]): void {
  commands.push(...more);
  for (const command of more) bench.run(command);
}
const known = () => present(queries['clusterPins.get'](bench.db, { cids: [cidOf(id)] })[0], 'it');
const factors = { replication_factor_min: 1, replication_factor_max: 1, allocations: null };
const timestamp = '1970-01-01T00:00:01Z';
const theirs = { cid: id, name: 'greeting', type: 'pin', shard_size: 0, timestamp, ...factors };
const context = { nodes: new Map(), usual: { min: 1, max: 1 }, term: 1, nowMs: 0 };
run([takeOver.put('', {}), ...intakeOf([theirs], known(), context).commands]);
const query = async (name: 'stats', args: never) => ({ value: queries[name](bench.db, args) });
const wanted = [{ id, pin: present(known().pin, 'the pin'), ownsPin: true }];
run(
  [...(await planAdoptedRequests({ query } as unknown as CatalogReader, wanted)).values()].flat(),
);
const chunks = [...bench.catalog.dump()].map((chunk) => Buffer.from(chunk).toString('base64'));
writeFileSync(join(target, 'pin.json'), `${JSON.stringify({ id, commands, chunks }, null, 1)}\n`);
