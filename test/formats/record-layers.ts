/**
 * Records the rows of a removed base, a layer on it and a partly read file, as this checkout
 * writes them: `node test/formats/record-layers.ts test/fixtures/formats/layers-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { idOf, indexerVersion, putRow } from '../../src/search/plan/rows.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const [base, version] = ['bafkreitest00000001', 'bafkreitest00000002'];
const marker = { indexer: indexerVersion, hasText: true, model: null, isPacked: true };
const file = (cid: string, number: number, path: string, body: string) => [
  putRow('file', idOf(cid, number), { path, mediaType: 'text/plain', bytes: body.length }),
  putRow('text', idOf(cid, number, 0), { path, mediaType: 'text/plain', body }),
];
const commands = [
  ...file(base, 0, 'changed', 'A walrus before.'),
  ...file(base, 1, 'same', 'A walrus throughout.'),
  putRow('partial', idOf(base, 1), { path: 'same', reason: 'page 2' }),
  putRow('pin', base, { ...marker, kept: '' }),
  ...file(version, 0, 'changed', 'A walrus afterwards.'),
  putRow('pin', version, marker),
  putRow('layer', version, { base, paths: ['changed'] }),
  putRow('base', `${base}/${version}`, {}),
];
writeFileSync(join(target, 'rows.json'), `${JSON.stringify({ version, commands }, null, 1)}\n`);
