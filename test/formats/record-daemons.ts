/**
 * Records what a data folder remembers of its engine and daemons, as this checkout writes it:
 * `node test/formats/record-daemons.ts test/fixtures/formats/daemons-N`.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { loadStart } from '../../src/node/config/config.ts';
import { writeDaemonsRecord } from '../../src/node/config/daemons-record.ts';

const data = present(process.argv[2], 'the folder of the recording');
mkdirSync(data); // a recording is never replaced
const file = join(data, 'agent.yaml');
const ipfs = { privateNetwork: true, settings: { 'Gateway.NoFetch': true } };
writeFileSync(file, JSON.stringify({ content: { engine: 'kubo' }, daemons: { ipfs } }));
writeDaemonsRecord(data, loadStart({ file, env: {}, flags: { data, role: 'master' } }).record);
rmSync(file);
