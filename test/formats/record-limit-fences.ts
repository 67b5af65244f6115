/**
 * Records the fence of the limit on shares, as this checkout writes it:
 * `node test/formats/record-limit-fences.ts test/fixtures/formats/limit-fences-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { passLimitFence } from '../../src/catalog/limit-fences.ts';
import { createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bench = createBench();
bench.run(present(passLimitFence('shares', null, 1)[0], 'the fence'));
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
writeFileSync(join(target, 'limit-fences.json'), `${JSON.stringify({ chunks }, null, 1)}\n`);
