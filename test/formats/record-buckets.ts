/** The part of an agent's recording with buckets, S3 keys, tags, a policy and an open upload. */
import { hash } from 'node:crypto';
import { assert } from '#base/assert.ts';
import { policyOf } from '../e2e/s3-forms.ts';
import { completionOf, xmlTexts } from '../e2e/s3-requests.ts';
import {
  type BucketClient,
  type Caller,
  createBucketClient,
  type KeyName,
  type RecordedBuckets,
  type S3Read,
} from './recorded-buckets.ts';

type Run = (...args: string[]) => Promise<string>;

const headers = {
  'content-type': 'text/x-ledger',
  'cache-control': 'max-age=60',
  'content-disposition': 'attachment',
  'x-amz-meta-owner': 'ann',
};
const objects = {
  '/barn/hay.txt': 'Forty bales.',
  '/barn/empty': '',
  '/barn/loft/caf%C3%A9%20menu.txt': 'Oats and clover.',
  // Larger than a block that is stored as a row.
  '/barn/loft/large.bin': Uint8Array.from({ length: 20_000 }, (_, at) => at % 251),
  '/wool/fleece.txt': 'Four kilograms.',
  '/market/prices.txt': 'Wool is two pounds a kilogram.',
};
const cors =
  '<CORSConfiguration><CORSRule><AllowedOrigin>https://example.org</AllowedOrigin>' +
  '<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>';
const tagging =
  '<Tagging><TagSet><Tag><Key>season</Key><Value>winter</Value></Tag></TagSet></Tagging>';
/** An object and a folder. */
const tagged = ['/barn/hay.txt', '/barn/stalls/'];

async function createKeys(run: Run): Promise<RecordedBuckets['keys']> {
  async function create(name: KeyName, ...flags: string[]) {
    const words = ['api-token', 'create', '--s3', '--name', `s3-${name}`, '--json', ...flags];
    const { id, accessKeyId, secretAccessKey } = JSON.parse(await run(...words));
    if (name === 'revoked') await run('api-token', 'revoke', id);
    return { accessKeyId, secretAccessKey };
  }
  return {
    writer: await create('writer'),
    reader: await create('reader', '--scope', 'read'),
    limited: await create('limited', '--only', '@barn'),
    revoked: await create('revoked'),
  };
}

/** Returns the upload's id. */
async function beginUpload(s3: BucketClient, path: string, partNumber: number, body: string) {
  const [id = ''] = xmlTexts(await s3.must(`POST ${path}?uploads`, { headers }), 'UploadId');
  await s3.must(`PUT ${path}?uploadId=${id}&partNumber=${partNumber}`, { body });
  return id;
}

async function putObjects(s3: BucketClient): Promise<void> {
  await s3.must('PUT /barn/deleted.txt', { body: 'Sold.' });
  await s3.must('DELETE /barn/deleted.txt');
  for (const [path, body] of Object.entries(objects)) {
    const checksum = { 'x-amz-checksum-sha256': hash('sha256', body, 'base64') };
    await s3.must(`PUT ${path}`, { body, headers: { ...headers, ...checksum } });
  }
  await s3.must('PUT /barn/stalls/', { headers: { 'x-amz-meta-mode': '448' } });
  for (const path of tagged) await s3.must(`PUT ${path}?tagging`, { body: tagging });
  await s3.must('PUT /wool/copy.txt', { headers: { 'x-amz-copy-source': '/barn/hay.txt' } });
  const part = 'The only part.';
  const id = await beginUpload(s3, '/barn/completed.txt', 1, part);
  const body = completionOf([Buffer.from(part)]);
  await s3.must(`POST /barn/completed.txt?uploadId=${id}`, { body });
}

export async function fillBuckets(url: string, run: Run): Promise<RecordedBuckets> {
  const keys = await createKeys(run);
  const s3 = createBucketClient(url, keys);
  await s3.must('PUT /barn');
  await s3.must('PUT /wool');
  await s3.must('PUT /market');
  await s3.must('PUT /market?policy', { body: policyOf('market') });
  await s3.must('PUT /barn?cors', { body: cors });
  await run('name', 'set', 'wool', '--quota', '1MB', '--keep-for', '30d');
  await putObjects(s3);
  const path = '/barn/open.bin';
  const lastPart = 'The last part came first.';
  const id = await beginUpload(s3, path, 2, lastPart);

  const reads: S3Read[] = [];
  async function record(key: Caller, target: string, status = 200): Promise<S3Read> {
    const read = await s3.read(key, `GET ${target}`);
    assert(read.status === status, JSON.stringify(read));
    reads.push(read);
    return read;
  }
  for (const [object, body] of Object.entries(objects)) {
    const { sha256 } = await record('reader', object);
    assert(sha256 === hash('sha256', body), `${object} has other bytes than were sent`);
  }
  for (const target of [
    ...['/wool/copy.txt', '/barn/completed.txt', '/barn?list-type=2', '/wool?list-type=2'],
    ...['/barn?cors', '/barn?uploads', `${path}?uploadId=${id}`],
    ...['/barn/stalls/', ...tagged.map((object) => `${object}?tagging`), '/market?policy'],
  ])
    await record('writer', target);
  await record('writer', '/barn/deleted.txt', 404);
  await record('limited', '/barn/hay.txt');
  await record('limited', '/wool/fleece.txt', 403);
  await record('revoked', '/barn/hay.txt', 403);
  await record('anonymous', '/market/prices.txt');
  await record('anonymous', '/market?list-type=2', 403);
  await record('anonymous', '/barn/hay.txt', 403);
  const publicObject = { bucket: 'market', key: 'prices.txt' };
  return { keys, reads, openUpload: { path, id, headers, lastPart }, publicObject };
}
