/**
 * Records a name that knows its beginning and has brought back a node's last state, as this checkout
 * writes it: `node test/formats/record-lineage.ts test/fixtures/formats/lineage-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { settingsDefault, writeName } from '../../src/catalog/names.ts';
import { nobodysCid } from '../conformance/content.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const restored = { cid: nobodysCid(3), restoresEdits: true, restoresIndex: 15 } as const;
const versions = [
  { ...restored, version: 30, atMs: 2 },
  { cid: nobodysCid(2), edit: 'last' as const, version: 20, atMs: 1 },
];
const settings = { ...settingsDefault, sinceIndex: 7 };
const commands = writeName('home', null, { versions, settings });
writeFileSync(join(target, 'name.json'), `${JSON.stringify({ commands }, null, 1)}\n`);
