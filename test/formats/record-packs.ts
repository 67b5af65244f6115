/**
 * Records a pack of search results and its row in the catalog, as this checkout writes them:
 * `node test/formats/record-packs.ts test/fixtures/formats/pack-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { encodePack } from '../../src/search/packs/format.ts';
import { summaryOf } from '../../src/search/plan/packs.ts';
import { idOf, keyOf } from '../../src/search/plan/rows.ts';
import { bytesOfVector } from '../../src/search/plan/vectors.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const source = 'bafkreitest00000001';
const file = { path: 'Köln.md', mediaType: 'text/markdown' };
const vectorBase64 = bytesOfVector(Float32Array.of(0.6, 0.8)).toString('base64');
const rows = [
  {
    key: keyOf('edge', idOf(source, 0, 0)),
    value: { from: source, to: `${source}/${file.path}`, type: 'contains' },
  },
  { key: keyOf('file', idOf(source, 0)), value: { ...file, bytes: 20, isPlain: true, indexer: 2 } },
  { key: keyOf('text', idOf(source, 0, 0)), value: { ...file, body: 'A walrus has tusks.' } },
  {
    key: keyOf('vector', idOf(source, 0, 0, 0)),
    value: { ...file, collection: '$bw/m', start: 0, vectorBase64 },
  },
];
const recording = { source, summary: summaryOf(rows), rows };
writeFileSync(join(target, 'pack.gz'), await encodePack(rows));
writeFileSync(join(target, 'pack.json'), `${JSON.stringify(recording, null, 1)}\n`);
