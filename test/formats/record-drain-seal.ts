/**
 * Records a sealed drain beside an open one, as this checkout writes them:
 * `node test/formats/record-drain-seal.ts test/fixtures/formats/drain-seal-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { sealOf } from '../../src/catalog/drain-seals.ts';
import { certificateOf } from '../scenario/cluster.ts';
import { createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bench = createBench();
const members = ['open', 'sealed'].map((peer) => certificateOf(peer, 'worker'));
bench.apply(bench.log.config({ members, voters: ['open'], outgoing: null }));
const drain = (peer: string) => bench.run({ type: 'drain.set', peer, owner: 'root', reason: '' });
drain('open');
bench.run(sealOf({ peer: 'sealed', drainIndex: drain('sealed').index }));
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
writeFileSync(join(target, 'drain-seal.json'), `${JSON.stringify({ chunks }, null, 1)}\n`);
