/**
 * Records a name with an undo point, and a bucket, as this checkout writes them:
 * `node test/formats/record-undo.ts test/fixtures/formats/undo-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { settingsDefault, writeName } from '../../src/catalog/names.ts';
import { beforeEdit } from '../../src/names/edit/runs.ts';
import { nobodysCid } from '../conformance/content.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const removal = { hasLoss: true, needsUndo: true, wallMs: 2 };
const versions = [
  { cid: nobodysCid(2), edit: 'last', onlyRemoves: true } as const,
  ...beforeEdit([{ cid: nobodysCid(1), version: 20, atMs: 1 }], removal),
];
const commands = [
  ...writeName('home', null, { versions, settings: settingsDefault }),
  ...writeName('bucket', null, { versions, settings: { ...settingsDefault, isBucket: true } }),
];
writeFileSync(join(target, 'names.json'), `${JSON.stringify({ commands }, null, 1)}\n`);
