/** Buckets, objects and multipart uploads through AWS's SDK for JavaScript. */
import { hash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import * as aws from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { expect, test } from 'vitest';
import { uploadsLastMs } from '#cluster/catalog/names/upload-rows.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { endAbandonedUploads } from '#files/buckets/upload-cleanup.ts';
import { cidOfFile } from '../../../e2e/folders.ts';
import { completionOf, sendS3, uploadInParts, xmlTexts } from '../../../e2e/s3-requests.ts';
import { useS3Ports } from './port.ts';

const open = await useS3Ports();
const Bucket = 'home';
const mebibytes = (count: number, fill: number): Buffer => Buffer.alloc(count * 2 ** 20, fill);
const refusal = (name: string) => ({ name });

test.each([0, 11, 200_000, 2_500_000])(
  'an object of %d bytes keeps its bytes and headers',
  async (size) => {
    const { sdk, agent, root } = await open();
    const Key = 'a b/ü+&<%41>.txt';
    const Body = randomBytes(size);
    const stored = {
      ContentType: 'text/x-own',
      ContentEncoding: 'br',
      CacheControl: 'no-cache',
      ContentDisposition: 'attachment; filename="a  b"',
      Metadata: { colour: 'blue' },
    };
    const upload = { Bucket, Key, Body: Readable.from([Body]), ContentLength: size };
    const put = await sdk.send(new aws.PutObjectCommand({ ...upload, ...stored }));
    const got = await sdk.send(new aws.GetObjectCommand({ Bucket, Key, ChecksumMode: 'ENABLED' }));
    expect(
      Body.equals(await (got.Body as never as typeof got.Body & object).transformToByteArray()),
    ).toBe(true);
    expect(got).toMatchObject({
      ...stored,
      ETag: `"${hash('md5', Body)}"`,
      ChecksumCRC32: put.ChecksumCRC32 ?? 'missing',
      Metadata: { colour: 'blue', cid: await cidOfFile(Body) },
    });
    const asFile = await Array.fromAsync(agent.reads.cat(`${root()}`, Key));
    expect(Body.equals(Buffer.concat(asFile))).toBe(true);
    const { Contents } = await sdk.send(new aws.ListObjectsV2Command({ Bucket }));
    expect(Contents).toMatchObject([{ Key, Size: size, ETag: put.ETag }]);
  },
);

test.each(['CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'] as const)(
  'the checksum %s is kept',
  async (kind) => {
    const { sdk } = await open();
    const object = { Bucket, Key: 'a' };
    const put = await sdk.send(
      new aws.PutObjectCommand({ ...object, Body: 'text', ChecksumAlgorithm: kind }),
    );
    const head = await sdk.send(new aws.HeadObjectCommand({ ...object, ChecksumMode: 'ENABLED' }));
    expect(head[`Checksum${kind}`]).toBe(put[`Checksum${kind}`] ?? 'missing');
  },
);

test('a read takes ranges and conditions', async () => {
  const { send } = await open();
  const { etag = '' } = (await send('PUT /home/a', { body: '0123456789' })).headers;
  const read = async (headers: Record<string, string>) => {
    const { status, text, json } = await send('GET /home/a', { headers });
    return `${status} ${json.code ?? text}`;
  };
  const later = new Date(Date.now() + 60_000).toUTCString();
  const earlier = new Date(Date.now() - 60_000).toUTCString();
  const date = `${(await send('HEAD /home/a')).headers['last-modified']}`;
  expect(xmlTexts(await send('GET /home'), 'LastModified')).toEqual([new Date(date).toISOString()]);
  expect((await send('GET /home/a?partNumber=0')).json.code).toBe('InvalidArgument');
  expect((await send('GET /home/a?partNumber=2')).status).toBe(416);
  const table: [Record<string, string>, string][] = [
    [{ range: 'bytes=1-1', 'if-range': date }, '206 1'],
    [{ range: 'bytes=1-1', 'if-range': earlier }, '200 0123456789'],
    [{ range: 'bytes=1-1', 'if-range': later }, '200 0123456789'],
    [{ range: 'bytes=2-4' }, '206 234'],
    [{ range: 'bytes=-3' }, '206 789'],
    [{ range: 'bytes=8-99' }, '206 89'],
    [{ range: 'bytes=10-' }, '416 InvalidRange'],
    [{ range: 'bytes=5-2' }, '200 0123456789'],
    [{ range: 'bytes=1-1', 'if-range': '"old"' }, '200 0123456789'],
    [{ 'if-match': '"old"' }, '412 PreconditionFailed'],
    [{ 'if-match': etag, 'if-unmodified-since': earlier }, '200 0123456789'],
    [{ 'if-unmodified-since': earlier }, '412 PreconditionFailed'],
    [{ 'if-none-match': etag.replaceAll('"', '') }, '304 '],
    [{ 'if-none-match': '"old"', 'if-modified-since': later }, '200 0123456789'],
    [{ 'if-modified-since': later }, '304 '],
    [{ 'if-modified-since': earlier }, '200 0123456789'],
  ];
  for (const [headers, wanted] of table)
    expect(await read(headers), JSON.stringify(headers)).toBe(wanted);
});

test('of racing conditional writers exactly one wins', async () => {
  const { send } = await open();
  async function race(round: string, headers: Record<string, string>): Promise<string> {
    const bodies = Array.from({ length: 6 }, (_, n) => `${round} ${n}`);
    const answers = await Promise.all(
      bodies.map((body) => send('PUT /home/lock', { body, headers })),
    );
    expect(answers.map(({ status }) => status).sort()).toEqual([200, 412, 412, 412, 412, 412]);
    const read = await send('GET /home/lock');
    expect(read.text).toBe(bodies[answers.findIndex(({ ok }) => ok)]);
    return `${read.headers.etag}`;
  }
  const first = await race('new', { 'if-none-match': '*' });
  const second = await race('swap', { 'if-match': first });
  expect((await send('DELETE /home/lock', { headers: { 'if-match': first } })).status).toBe(412);
  expect((await send('DELETE /home/lock', { headers: { 'if-match': second } })).status).toBe(204);
  expect((await send('PUT /home/lock', { headers: { 'if-match': second } })).json.code).toBe(
    'NoSuchKey',
  );
});

test('a copy links the bytes, and keeps or replaces the metadata', async () => {
  const { sdk, send } = await open();
  await send('PUT /other');
  await sdk.send(
    new aws.PutObjectCommand({ Bucket, Key: 'a b', Body: 'text', Metadata: { n: '1' } }),
  );
  const copy = (to: Partial<aws.CopyObjectCommandInput>) =>
    sdk.send(new aws.CopyObjectCommand({ Bucket, Key: 'a b', CopySource: 'home/a%20b', ...to }));
  await copy({ Bucket: 'other', Key: 'kept', ChecksumAlgorithm: 'SHA256' });
  await expect(copy({})).rejects.toMatchObject(refusal('InvalidRequest'));
  await expect(copy({ Key: 'c', CopySourceIfMatch: 'x' })).rejects.toMatchObject(
    refusal('PreconditionFailed'),
  );
  await copy({ MetadataDirective: 'REPLACE', Metadata: { n: '2' } });
  const kept = await send('GET /other/kept', { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
  expect(kept).toMatchObject({
    text: 'text',
    headers: { 'x-amz-meta-n': '1', 'x-amz-checksum-sha256': hash('sha256', 'text', 'base64') },
  });
  expect(await send('GET /home/a%20b')).toMatchObject({
    text: 'text',
    headers: { 'x-amz-meta-n': '2' },
  });
});

test("a user's `cid` is kept, and a CID that a client sends back is not", async () => {
  const { send } = await open();
  const own = await cidOfFile(Buffer.from('new'));
  const old = await cidOfFile(Buffer.from('old'));
  for (const given of ['customer-7', '', await cidOfFile(Buffer.from('other')), old]) {
    await send('PUT /home/a', { body: 'old' });
    await send('PUT /home/a', { body: 'new', headers: { 'x-amz-meta-cid': given } });
    expect((await send('HEAD /home/a')).headers).toMatchObject({
      'x-amz-meta-cid': given === old ? own : given,
      'x-bellwether-cid': own,
    });
  }
});

test('a key for another bucket gets one text for reads and writes', async () => {
  const limited = await (await open()).targetOf({ only: 'other' });
  for (const request of [
    'GET a',
    'PUT a',
    'PUT a/',
    'DELETE a',
    'DELETE a?tagging',
    'POST a?uploads',
  ])
    expect((await sendS3(limited, request.replace(' ', ' /home/'))).text).toContain(
      'reaches only the bucket other',
    );
});

test('a folder keeps its metadata until it is put, copied onto itself or deleted', async () => {
  const { send } = await open();
  const mode = 'x-amz-meta-mode';
  const modeOf = async (key: string) => (await send(`HEAD /home/${key}`)).headers[mode];
  await send('PUT /home/d/', { headers: { [mode]: '448' } });
  for (const request of ['PUT /home/d/e/f', 'DELETE /home/d/e/f', 'PUT /home/d/g']) {
    await send(request);
    expect(await modeOf('d/')).toBe('448');
  }
  const source = { 'x-amz-copy-source': 'home/d/' };
  await send('PUT /home/copy/', { headers: source });
  await send('PUT /home/d/', {
    headers: { ...source, 'x-amz-metadata-directive': 'REPLACE', [mode]: '511' },
  });
  expect([await modeOf('copy/'), await modeOf('d/')]).toEqual(['448', '511']);
  await send('PUT /home/copy/');
  await send('DELETE /home/d/');
  expect([await modeOf('copy/'), await modeOf('d/')]).toEqual([undefined, undefined]);
  expect((await send('HEAD /home/d/g')).status).toBe(200);
});

test('both listings and that of versions page through the same keys', async () => {
  const { sdk, send } = await open();
  const all = ['a.txt', 'a/', 'a/b', 'c\n&d', 'e/f/g'];
  for (const Key of all)
    await sdk.send(
      new aws.PutObjectCommand({
        Bucket,
        Key,
        Body: 'text'.repeat(Key.endsWith('/') ? 0 : 1),
        ContentLength: Key.endsWith('/') ? 0 : 4,
      }),
    );
  const pages = await Array.fromAsync(
    aws.paginateListObjectsV2({ client: sdk, pageSize: 2 }, { Bucket }),
  );
  expect(pages.flatMap(({ Contents = [] }) => Contents.map(({ Key }) => Key))).toEqual(all);
  const first = await sdk.send(new aws.ListObjectsCommand({ Bucket, Delimiter: '/', MaxKeys: 2 }));
  expect(first).toMatchObject({
    Contents: [{ Key: 'a.txt' }],
    CommonPrefixes: [{ Prefix: 'a/' }],
    NextMarker: 'a/',
  });
  const { Versions } = await sdk.send(
    new aws.ListObjectVersionsCommand({ Bucket, KeyMarker: 'c\n&d' }),
  );
  expect(Versions).toMatchObject([{ Key: 'e/f/g', VersionId: 'null', IsLatest: true }]);
  expect(xmlTexts(await send('GET /home?encoding-type=url&prefix=c'), 'Key')).toEqual(['c%0A%26d']);
});

test('a bucket is removed only once a batch has emptied it', async () => {
  const { sdk, send, keys, record } = await open();
  for (const key of ['007', 'a/b/c', 'd/']) await send(`PUT /home/${key}`);
  const remove = () => sdk.send(new aws.DeleteBucketCommand({ Bucket }));
  await expect(remove()).rejects.toMatchObject(refusal('BucketNotEmpty'));
  await expect(sdk.send(new aws.CreateBucketCommand({ Bucket }))).rejects.toMatchObject(
    refusal('BucketAlreadyOwnedByYou'),
  );
  const drop = (...Objects: aws.ObjectIdentifier[]) =>
    sdk.send(new aws.DeleteObjectsCommand({ Bucket, Delete: { Objects } }));
  const some = await drop(
    { Key: 'a' },
    { Key: '7' },
    { Key: 'x//y' },
    { Key: '007', VersionId: 'old' },
  );
  expect([some.Deleted?.length, some.Errors?.[0]?.Code]).toEqual([3, 'NoSuchVersion']);
  expect(await keys()).toEqual(['007', 'a/b/c', 'd/']);
  await drop({ Key: '007', VersionId: 'null' }, { Key: 'a/b/c' }, { Key: 'd/' });
  await remove();
  expect((await send('PUT /home/late')).json.code).toBe('NoSuchBucket');
  expect(record()).toBeNull();
  expect((await sdk.send(new aws.ListBucketsCommand())).Buckets).toEqual([]);
});

test('a rollback undoes a series of deletes, metadata included', async () => {
  const { agent, send, keys, record } = await open();
  // The edits come two seconds apart, as those of a slow script do.
  agent.reachedWallMs = () => (record()?.versions[0].atMs ?? 0) + 2000;
  for (const key of ['a', 'b', 'c'])
    await send(`PUT /home/${key}`, { headers: { 'x-amz-meta-n': key } });
  for (const key of ['a', 'b', 'c']) await send(`DELETE /home/${key}`);
  await agent.pinset.names.move(
    agent.access.owner,
    { name: 'home', timeoutMs: 1000 },
    { version: undefined },
  );
  expect(await keys()).toEqual(['a', 'b', 'c']);
  expect((await send('HEAD /home/a')).headers['x-amz-meta-n']).toBe('a');
});

test('presigned URLs write and read, and browsers get the CORS rules', async () => {
  const { sdk } = await open();
  const rule = {
    AllowedOrigins: ['https://*.example.org'],
    AllowedMethods: ['PUT'],
    AllowedHeaders: ['*'],
    ExposeHeaders: ['ETag'],
  };
  await sdk.send(
    new aws.PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules: [rule] } }),
  );
  expect((await sdk.send(new aws.GetBucketCorsCommand({ Bucket }))).CORSRules).toEqual([rule]);
  const object = { Bucket, Key: 'page (1).html' };
  const url = await getSignedUrl(
    sdk,
    new aws.PutObjectCommand({ ...object, Metadata: { by: 'é' } }),
  );
  const preflight = (origin: string) =>
    fetch(url, { method: 'OPTIONS', headers: { origin, 'access-control-request-method': 'PUT' } });
  expect((await preflight('https://example.com')).status).toBe(403);
  const origin = 'https://app.example.org';
  expect((await preflight(origin)).headers.get('access-control-allow-origin')).toBe(origin);
  const put = (headers: object) =>
    fetch(url, { method: 'PUT', body: '<script>', headers: { origin, ...headers } });
  expect((await put({ 'x-amz-copy-source': 'home/secret' })).status).toBe(403);
  expect(
    (await put({ 'content-type': 'text/html' })).headers.get('access-control-expose-headers'),
  ).toBe('ETag');
  const named = { ...object, ResponseContentDisposition: 'inline; filename="ü"' };
  const got = await fetch(await getSignedUrl(sdk, new aws.GetObjectCommand(named)));
  expect(await got.text()).toBe('<script>');
  expect(Object.fromEntries(got.headers)).toMatchObject({
    'content-security-policy': 'sandbox',
    'content-disposition': Buffer.from('inline; filename="ü"').toString('latin1'),
    'x-amz-meta-by': Buffer.from('é').toString('latin1'),
  });
  const old = { expiresIn: 60, signingDate: new Date(Date.now() - 61_000) };
  expect(
    await (await fetch(await getSignedUrl(sdk, new aws.GetObjectCommand(object), old))).text(),
  ).toMatch('expired');
  await sdk.send(new aws.DeleteBucketCorsCommand({ Bucket }));
  expect((await preflight(origin)).status).toBe(403);
});

test.each([
  ['CRC32', 'COMPOSITE'],
  ['CRC64NVME', 'FULL_OBJECT'],
] as const)(
  'equal and copied parts make the file of an add, with %s as %s',
  async (ChecksumAlgorithm, ChecksumType) => {
    const { sdk, send, agent, target } = await open();
    await send('PUT /home/source', { body: '0123456789' });
    const object = { Bucket, Key: 'big' };
    const { UploadId } = await sdk.send(
      new aws.CreateMultipartUploadCommand({
        ...object,
        ChecksumAlgorithm,
        ChecksumType,
        Metadata: { n: '1' },
        Tagging: 'a=1&b=2',
      }),
    );
    const upload = { ...object, UploadId };
    const part = mebibytes(5, 1);
    const putPart = (PartNumber: number, Body: Buffer) =>
      sdk.send(new aws.UploadPartCommand({ ...upload, PartNumber, Body, ChecksumAlgorithm }));
    await putPart(1, Buffer.from('replaced'));
    await Promise.all([1, 4, 9].map((number) => putPart(number, part)));
    const copyPart = (CopySourceRange: string) =>
      sdk.send(
        new aws.UploadPartCopyCommand({
          ...upload,
          PartNumber: 7,
          CopySource: 'home/source',
          CopySourceRange,
        }),
      );
    await expect(copyPart('bytes=2-10')).rejects.toMatchObject(refusal('InvalidArgument'));
    await expect(copyPart('bytes=20-30')).rejects.toMatchObject(refusal('InvalidRequest'));
    await copyPart('bytes=2-4');
    const { Parts = [] } = await sdk.send(new aws.ListPartsCommand({ ...upload, MaxParts: 3 }));
    const complete = () =>
      sdk.send(new aws.CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
    const { ETag, Location } = await complete();
    expect(Location).toBe(`${target.url}/home/big`);
    expect((await complete()).ETag).toBe(ETag);
    const whole = Buffer.concat([part, part, Buffer.from('234')]);
    const got = await sdk.send(new aws.GetObjectCommand({ ...object, ChecksumMode: 'ENABLED' }));
    expect(got).toMatchObject({
      ETag,
      ChecksumType,
      TagCount: 2,
      Metadata: { n: '1', cid: await cidOfFile(whole) },
    });
    expect(hash('md5', await text(got.Body as Readable))).toBe(hash('md5', whole));
    expect(await send('GET /home/big?partNumber=3')).toMatchObject({
      text: '234',
      headers: { 'x-amz-mp-parts-count': '3' },
    });
    expect(queries['uploads.partBytes'](agent.bench.db, { name: 'home' })).toBe(0);
    expect(
      queries['pins.list'](agent.bench.db, {}).pins.filter(({ name }) => name !== 'home'),
    ).toEqual([]);
  },
);

test('a completion with wrong parts changes nothing, and the upload goes on', async () => {
  const { send, keys } = await open();
  const upload = `/home/a?uploadId=${xmlTexts(await send('POST /home/a?uploads'), 'UploadId')}`;
  const parts = [Buffer.from('one'), Buffer.from('two')];
  for (const [at, body] of parts.entries())
    await send(`PUT ${upload}&partNumber=${at + 1}`, { body });
  const codeOf = async (body: string, headers = {}) =>
    (await send(`POST ${upload}`, { body, headers })).json.code;
  const first = completionOf(parts.slice(0, 1));
  expect(await codeOf(completionOf(parts))).toBe('EntityTooSmall');
  expect(await codeOf(completionOf(parts.toReversed()))).toBe('InvalidPart');
  expect(await codeOf(completionOf(parts).replace('>1<', '>2<'))).toBe('InvalidPartOrder');
  expect(await codeOf(completionOf([]))).toBe('MalformedXML');
  expect(await codeOf(first, { 'x-amz-mp-object-size': '4' })).toBe('InvalidRequest');
  expect((await send(`POST ${upload.replace('/a', '/b')}`, { body: first })).json.code).toBe(
    'NoSuchUpload',
  );
  expect(await keys()).toEqual([]);
  expect(await codeOf(first)).toBeUndefined();
  expect((await send('GET /home/a')).text).toBe('one');
});

test('open uploads count against the quota until they are aborted or expire', async () => {
  const { agent, send, target } = await open();
  const settings = { quotaBytes: 100_000 };
  await agent.pinset.names.move(
    agent.access.owner,
    { name: 'home', timeoutMs: 1000, settings },
    { cid: '@home' },
  );
  const body = Buffer.alloc(60_000);
  async function begin(key: string): Promise<string> {
    const upload = `/home/${key}?uploadId=${xmlTexts(await send(`POST /home/${key}?uploads`), 'UploadId')}`;
    expect((await send(`PUT ${upload}&partNumber=1`, { body })).text).toBe('');
    return upload;
  }
  const aborted = await begin('a/b');
  expect((await send('PUT /home/c', { body })).json.code).toBe('QuotaExceeded');
  expect((await send(`PUT ${aborted}&partNumber=2`, { body })).json.code).toBe('QuotaExceeded');
  expect(xmlTexts(await send('GET /home?uploads&delimiter=%2F'), 'Prefix')).toEqual(['', 'a/']);
  await send(`DELETE ${aborted}`);
  const forgotten = await begin('d');
  await endAbandonedUploads(agent);
  expect((await send(`GET ${forgotten}`)).status).toBe(200);
  agent.clusterWallMs = () => Date.now() - uploadsLastMs - 1;
  await send(`DELETE ${forgotten}`);
  const expired = await begin('e');
  await endAbandonedUploads(agent);
  expect((await send(`GET ${expired}`)).json.code).toBe('NoSuchUpload');
  agent.clusterWallMs = Date.now;
  expect((await uploadInParts(target, '/home/f', [body])).status).toBe(200);
});

test('downloads beyond the budget wait for their turn', async () => {
  const { send } = await open();
  const body = mebibytes(4, 9);
  await send('PUT /home/large', { body });
  const answers = await Promise.all(Array.from({ length: 32 }, () => send('GET /home/large')));
  expect(answers.filter(({ bytes }) => bytes.equals(body))).toHaveLength(32);
});
