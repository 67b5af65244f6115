/**
 * Records a name with a stranded state whose run it has released, as this checkout writes it:
 * `node test/formats/record-stranded.ts test/fixtures/formats/stranded-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { settingsDefault, writeName } from '../../src/catalog/names.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { cutOff, pinStranded } from '../../src/catalog/stranded-states.ts';
import { nobodysCid } from '../conformance/content.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const cid = nobodysCid(3);
const stranding = { name: 'home', index: 15, lostVersion: 20, isOwn: true };
const noHolds = { cid, pin: null, count: 0, names: [], shares: 0, pinVersion: 0, rowVersion: 0 };
const move = { cid: nobodysCid(4), version: 30, atMs: 2 };
const versions = [{ cid: nobodysCid(5), edit: 'last' as const, version: 40, atMs: 3 }];
// The row is the first command, which follows the entry that opens the session.
const state = { ...stranding, cid, version: 25, atMs: 1, rowVersion: 2 };
const commands = [
  ...pinStranded(stranding, noHolds, pinPut(cid, { name: 'home' })),
  ...writeName('home', null, { versions, settings: { ...settingsDefault, sinceIndex: 7 } }),
  ...cutOff([state], [move]),
];
writeFileSync(join(target, 'name.json'), `${JSON.stringify({ commands }, null, 1)}\n`);
