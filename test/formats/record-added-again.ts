/**
 * Records two pins of one name, of which the older was added again, as this checkout writes them:
 * `node test/formats/record-added-again.ts test/fixtures/formats/added-again-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { addedAgainRows, addedNameId } from '../../src/catalog/added-names.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { queries } from '../../src/catalog/queries.ts';
import { createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const name = 'notes.txt';
const cid = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';
const other = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
const bench = createBench();
bench.run(pinPut(cid, { name }), { atMs: 1000 });
bench.run(pinPut(other, { name }), { atMs: 2000 });
const pin = present(queries['pins.get'](bench.db, { cid }), 'the first pin');
bench.run(addedAgainRows.put(addedNameId(pin, name), {}), { atMs: 3000 });
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
const recording = { name, cid, other, chunks };
writeFileSync(join(target, 'added-again.json'), `${JSON.stringify(recording, null, 1)}\n`);
