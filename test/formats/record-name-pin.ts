/**
 * Records the pin that `pin add @NAME --min` makes, after the name has moved on, as this checkout
 * writes it: `node test/formats/record-name-pin.ts test/fixtures/formats/name-pin-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { namePinRows } from '../../src/catalog/name-pins.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { nobodysCid } from '../conformance/content.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const cid = nobodysCid(1);
const commands = [pinPut(cid, { min: 1 }), namePinRows.put('site', { cid })];
writeFileSync(join(target, 'pin.json'), `${JSON.stringify({ commands }, null, 1)}\n`);
