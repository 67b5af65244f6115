/**
 * Records content that was added under two names, as this checkout writes it:
 * `node test/formats/record-added-names.ts test/fixtures/formats/added-names-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { queries } from '../../src/catalog/queries.ts';
import { keepNames } from '../../src/pins/added-names.ts';
import type { Command } from '../../src/wire/command.ts';
import { createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const cid = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';
const bench = createBench();
const first = pinPut(cid, { name: 'jan.txt' });
bench.run(first);
const holds = present(queries['holds.get'](bench.db, { cids: [cid] })[0], 'the holds');
const second: Command = {
  type: 'batch',
  commands: [pinPut(cid, { name: 'feb.txt' }), ...keepNames(holds, 'feb.txt')],
};
bench.run(second);
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
const recording = { cid, commands: [first, second], chunks };
writeFileSync(join(target, 'added-names.json'), `${JSON.stringify(recording, null, 1)}\n`);
