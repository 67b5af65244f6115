/** The recorded node of an S3 object, the key and the rows are read. */
import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { tagsOf } from '#api/s3/tagging.ts';
import { corsRows } from '#base/wire/files/cors-rules.ts';
import { idInAccessKey } from '#base/wire/trust/s3-key.ts';
import { uploadRowId, uploadRows } from '#cluster/catalog/names/upload-rows.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { decodeEntryNode } from '#content/ipld/objects/object-node.ts';
import { objectAt } from '#content/ipld/objects/stored-object.ts';
import { createFolderBlocks } from '#content/ipld/tree-edit/folder-blocks.ts';
import { createTestAgent } from '../unit/api/http/test-agent.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('s3-1', async () => {
  const file = join(import.meta.dirname, '../fixtures/formats/s3-1/s3.json');
  const { accessKeyId, secretAccessKey, place, facts, node, chunks } = Object(readJson(file));
  expect(decodeEntryNode(Buffer.from(node, 'base64'))).toMatchObject({ type: 'object', ...facts });

  const bench = createBench();
  bench.catalog.restore(chunks.map((chunk: string) => Buffer.from(chunk, 'base64')));
  const { tokens } = createTestAgent({ bench }).access;
  expect(await tokens.secretOf(`${idInAccessKey(accessKeyId)}`)).toBe(secretAccessKey);

  const upload = queries['index.get'](bench.db, uploadRows.at(uploadRowId(place)));
  expect(uploadRows.read(upload)?.value).toMatchObject({ key: 'a/b', headers: facts.info.headers });
  expect(queries['uploads.partBytes'](bench.db, { name: 'home' })).toBe(7);
  const cors = queries['index.get'](bench.db, corsRows.at('home'));
  expect(corsRows.read(cors)?.value.rules).toMatchObject([{ origins: ['*'], maxAgeSeconds: 60 }]);
});

test.each(['flat/', 'flat/a', 'sharded/', 'sharded/a'])('s3-metadata-1: %s', async (key) => {
  const file = join(import.meta.dirname, '../fixtures/formats/s3-metadata-1/tree.json');
  const { root, info, blocks } = Object(readJson(file));
  const load = async (cid: CID) => Buffer.from(blocks[`${cid}`], 'base64');
  const object = (await objectAt(parseCid(root, 'root'), key, load)) ?? expect.unreachable();
  expect(object).toMatchObject({ modifiedAtMs: 1500, info });
  expect(tagsOf(object)).toBe('a=&b=%C3%BC');
  const edited = await createFolderBlocks(load).read(parseCid(object.node, 'node'));
  expect(edited?.info).toEqual(key.endsWith('/') ? info : undefined);
});
