/**
 * Records what the agent notes of the settings that it gave a kubo, as this checkout writes it:
 * `node test/formats/record-applied.ts test/fixtures/formats/applied-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { applied } from '../../src/daemons/kubo/json-paths.ts';
import { replacedBy, storedIn, writeReplaced } from '../../src/daemons/kubo/kubo-settings.ts';
import { noteFor, type ProcessNote } from '../../src/daemons/process.ts';
import { optionHashes } from '../../src/daemons/start-conditions.ts';

const folder = present(process.argv[2], 'the folder of the recording');
mkdirSync(folder); // a recording is never replaced
const settings = { 'Gateway.NoFetch': true, 'Import.CidVersion': 1 };
const before = { Gateway: { NoFetch: false }, Import: {} };
await writeReplaced(
  folder,
  storedIn(applied(before, [settings]), replacedBy({ settings }, before)),
);
const note: ProcessNote = {
  ...noteFor(['ipfs', 'daemon'], {}, {}),
  boot: 'recorded',
  applied: { options: optionHashes({ settings }, false), program: null },
};
writeFileSync(join(folder, 'process.json'), JSON.stringify(note));
