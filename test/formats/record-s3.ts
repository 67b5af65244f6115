/**
 * Records an S3 object's node, an S3 key, and the rows of an upload and of CORS rules, as this
 * checkout writes them: `node test/formats/record-s3.ts test/fixtures/formats/s3-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import {
  partRowId,
  partRows,
  uploadIdOf,
  uploadRowId,
  uploadRows,
} from '../../src/catalog/upload-rows.ts';
import { parseCid } from '../../src/content/formats/cid-text.ts';
import { encodeObjectNode } from '../../src/content/formats/objects/object-node.ts';
import { corsRows } from '../../src/wire/cors-rules.ts';
import type { ObjectInfo } from '../../src/wire/object-info.ts';
import { createTestAgent } from '../unit/http/test-agent.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const agent = createTestAgent();
const { tokens, owner } = agent.access;
const asked = { scope: 'write', name: null, ttlMs: null, s3: true } as const;
const { accessKeyId, secretAccessKey } = await tokens.create(asked, owner, 1000);

const place = { bucket: 'home', id: uploadIdOf(1_900_000_000_000, 'ab'.repeat(10)) };
const headers = { 'content-type': 'text/plain', 'x-amz-meta-owner': 'ops' };
const checksum = { algorithm: 'crc32', value: 'AAAAAA==' } as const;
const cid = 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi';
const etag = '0'.repeat(32);
const part = { number: 1, cid, bytes: 7, etag, checksum, storedAtMs: 1000 };
const rule = { origins: ['*'], methods: ['GET'], headers: [], exposed: ['etag'] };
agent.bench.run(uploadRows.put(uploadRowId(place), { key: 'a/b', headers, checksum: null }));
agent.bench.run(partRows.put(partRowId(place, 1), part));
agent.bench.run(corsRows.put('home', { rules: [{ ...rule, id: null, maxAgeSeconds: 60 }] }));

const info: ObjectInfo = {
  etag: `${etag}-1`,
  headers,
  checksum,
  upload: place.id,
  parts: [[7, 1]],
};
const facts = { bytes: 7, modifiedAtMs: 1_900_000_000_500, info };
const { block } = encodeObjectNode({ cid: parseCid(cid, 'cid'), size: 7 }, facts);

const base64Of = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const chunks = [...agent.bench.catalog.dump()].map(base64Of);
const recording = { accessKeyId, secretAccessKey, place, facts, node: base64Of(block), chunks };
writeFileSync(join(target, 's3.json'), `${JSON.stringify(recording, null, 1)}\n`);
