/**
 * Records the size of a pin by CID and a JSON file with its checksum, as this checkout writes them:
 * `node test/formats/record-additions.ts test/fixtures/formats/additions-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { sizePut } from '../../src/catalog/pin-sizes.ts';
import { checkedJson } from '../../src/system/stored-file.ts';
import { cidOf, createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const commands = [pinPut(cidOf(1), {}), sizePut(cidOf(1), 2 ** 33 + 1)];
const bench = createBench();
for (const command of commands) bench.run(command);
const chunks = [...bench.catalog.dump()].map((chunk) => Buffer.from(chunk).toString('base64'));
writeFileSync(join(target, 'sizes.json'), `${JSON.stringify({ commands, chunks }, null, 1)}\n`);
writeFileSync(join(target, 'checked.json'), checkedJson({ version: 1, name: 'zürich-1' }, 1));
