/** Requests that must be refused with S3's own error, and leave the bucket as it was. */
import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { changeText } from '#base/wording/audit-text.ts';
import {
  amzTimeOf,
  type S3Sending,
  type SignNext,
  sendS3,
  xmlTexts,
} from '../../../e2e/s3-requests.ts';
import { useS3Ports } from './port.ts';

const open = await useS3Ports();

function chunked(form: string, text: string, trailer = '', stated = text.length): S3Sending {
  const body = (sign: SignNext): Buffer => {
    const isSigned = !form.includes('UNSIGNED');
    const head = (chunk: string): string =>
      `${chunk.length.toString(16)}${isSigned ? `;chunk-signature=${sign('PAYLOAD', chunk)}` : ''}\r\n`;
    const chunks = `${head(text)}${text}\r\n${head('')}`;
    const signature =
      isSigned && trailer && `x-amz-trailer-signature:${sign('TRAILER', `${trailer}\n`)}\r\n`;
    return Buffer.from(`${chunks}${trailer && `${trailer}\r\n`}${signature || ''}\r\n`);
  };
  const headers = {
    'content-encoding': 'aws-chunked',
    'x-amz-content-sha256': `STREAMING-${form}`,
    'x-amz-decoded-content-length': `${stated}`,
    ...(form.endsWith('TRAILER') && { 'x-amz-trailer': 'x-amz-checksum-sha1' }),
  };
  return { body, headers };
}

const sha1Of = (text: string): string => `x-amz-checksum-sha1:${hash('sha1', text, 'base64')}`;
const signed = 'AWS4-HMAC-SHA256-PAYLOAD';

test.each([signed, `${signed}-TRAILER`, 'UNSIGNED-PAYLOAD-TRAILER'])(
  'a body as STREAMING-%s is stored decoded',
  async (form) => {
    const { send } = await open();
    const put = await send(
      'PUT /home/a',
      chunked(form, 'text', form === signed ? '' : sha1Of('text')),
    );
    expect(put.text).toBe('');
    const { text, headers } = await send('GET /home/a');
    expect([text, headers['content-encoding']]).toEqual(['text', undefined]);
  },
);

test.each([10, 3_000_000])('a body of %d bytes that fails a check stores nothing', async (size) => {
  const { send, root } = await open();
  const before = root();
  const body = 'x'.repeat(size);
  const upload = `/home/b?uploadId=${xmlTexts(await send('POST /home/b?uploads'), 'UploadId')}`;
  const table: [S3Sending, string][] = [
    [{ body, headers: { 'content-md5': hash('md5', 'other', 'base64') } }, 'BadDigest'],
    [{ body, headers: { 'content-md5': 'short' } }, 'InvalidDigest'],
    [{ body, headers: { 'x-amz-checksum-crc32': 'AAAAAA==' } }, 'BadDigest'],
    [
      { body, headers: { 'x-amz-content-sha256': hash('sha256', 'other') } },
      'XAmzContentSHA256Mismatch',
    ],
    [chunked(`${signed}-TRAILER`, body, sha1Of('other')), 'BadDigest'],
    [chunked('UNSIGNED-PAYLOAD-TRAILER', body), 'MalformedTrailerError'],
    [chunked(signed, body, '', size + 1), 'IncompleteBody'],
    [chunked(signed, body, '', size - 1), 'IncompleteBody'],
  ];
  for (const request of ['PUT /home/a', `PUT ${upload}&partNumber=1`])
    for (const [sending, code] of table)
      expect((await send(request, sending)).json.code).toBe(code);
  expect(root()).toBe(before);
  expect(xmlTexts(await send(`GET ${upload}`), 'Size')).toEqual([]);
});

test('what is not served or not valid is refused, and changes nothing', async () => {
  const { send, root } = await open();
  await send('PUT /home/dir/file', { body: 'text' });
  const before = root();
  const file = 'PUT /home/dir/file';
  const table: [string, Record<string, string>, string][] = [
    [`${file}?retention`, {}, 'NotImplemented'],
    [`${file}?acl`, {}, 'MalformedXML'],
    [`${file}?partNumber=1`, {}, 'NotImplemented'],
    [`${file}?partNumber=0&uploadId=x`, {}, 'InvalidArgument'],
    [`${file}?partNumber=1&uploadId=`, {}, 'NoSuchUpload'],
    ['DELETE /home/dir/file?retention', {}, 'NotImplemented'],
    ['DELETE /home/dir/file?versionId=3', {}, 'NoSuchVersion'],
    ['DELETE /home?encryption', {}, 'NotImplemented'],
    ['PUT /home?versioning', {}, 'NotImplemented'],
    ['PUT /home?lifecycle', {}, 'NotImplemented'],
    ['POST /home', {}, 'MalformedPOSTRequest'],
    ['PATCH /home/dir/file', {}, 'MethodNotAllowed'],
    [file, { 'x-amz-server-side-encryption': 'AES256' }, 'NotImplemented'],
    [file, { 'x-amz-object-lock-mode': 'COMPLIANCE' }, 'NotImplemented'],
    [file, { 'x-amz-acl': 'public-read-write' }, 'NotImplemented'],
    [file, { 'x-amz-grant-read': 'id=x' }, 'NotImplemented'],
    [file, { 'x-amz-write-offset-bytes': '4' }, 'NotImplemented'],
    [file, { 'x-amz-checksum-xxhash64': 'AAAA' }, 'NotImplemented'],
    [file, { 'x-amz-meta-long': 'x'.repeat(2048) }, 'MetadataTooLarge'],
    [file, { 'x-amz-date': amzTimeOf(Date.now() - 16 * 60_000) }, 'RequestTimeTooSkewed'],
    [file, { host: 'home.unknown.example' }, 'InvalidRequest'],
    ['PUT /home/dir', {}, 'InvalidRequest'],
    [`${file}/below`, {}, 'InvalidRequest'],
    ['PUT /home/folder/', {}, 'InvalidRequest'],
    ['PUT /home/a//b', {}, 'InvalidArgument'],
    ['PUT /home/dir/../a', {}, 'InvalidArgument'],
    [`PUT /home/${'k'.repeat(256)}`, {}, 'KeyTooLongError'],
    [`PUT /home/${'k/'.repeat(512)}k`, {}, 'KeyTooLongError'],
    ['PUT /home/%FF', {}, 'InvalidURI'],
    ['PUT /nothing/a', {}, 'NoSuchBucket'],
    ['GET /home/dir', {}, 'NoSuchKey'],
    ['GET /home/dir/', {}, 'NoSuchKey'],
    ['GET /home/dir/file/below', {}, 'NoSuchKey'],
    ['GET /home?max-keys=many', {}, 'InvalidArgument'],
    ['GET /home?continuation-token=x&list-type=2', {}, 'InvalidArgument'],
    ['POST /home?delete', {}, 'MalformedXML'],
  ];
  for (const [request, headers, code] of table) {
    const body = request.startsWith('GET') ? '' : 'other';
    expect((await send(request, { body, headers })).json.code, request).toBe(code);
  }
  expect((await send('PUT /With.Dots')).json.code).toBe('InvalidBucketName');
  const long = await send('POST /home?delete', { body: ' '.repeat(5_000_000) });
  expect(long.json.code).toBe('MaxMessageLengthExceeded');
  expect(root()).toBe(before);
});

test.each(['home.s3.example.org', 'home.localhost:9000'])(
  'the host %s names the bucket',
  async (host) => {
    const { send } = await open();
    await send('PUT /a/b', { body: 'text', headers: { host } });
    expect((await send('GET /home/a/b')).text).toBe('text');
    expect(xmlTexts(await send('GET /', { headers: { host } }), 'Key')).toEqual(['a/b']);
  },
);

test('a key reaches only what its token reaches, and only while that lasts', async () => {
  const { agent, send, targetOf, root } = await open();
  await send('PUT /home/a', { body: 'text' });
  const before = root();
  const reader = await targetOf({ scope: 'read' });
  const limited = await targetOf({ only: 'own' });
  const copy = { headers: { 'x-amz-copy-source': 'home/a' } };
  expect((await sendS3(reader, 'GET /home/a')).text).toBe('text');
  expect((await sendS3(limited, 'PUT /own')).status).toBe(200);
  expect(xmlTexts(await sendS3(limited, 'GET /'), 'Name')).toEqual(['own']);
  expect((await sendS3(limited, 'PUT /own/b', copy)).json.code).toBe('AccessDenied');
  expect((await sendS3(limited, 'DELETE /own')).json.code).toBe('AccessDenied');
  const writes = [
    'PUT /home/a',
    'PUT /home/d/',
    'DELETE /home/a',
    'POST /home/a?uploads',
    'DELETE /home?cors',
    'DELETE /home?policy',
    'PUT /new',
    'DELETE /home',
  ];
  for (const request of writes)
    for (const target of [reader, limited])
      expect((await sendS3(target, request)).json.code, request).toBe('AccessDenied');
  for (const request of [
    'GET /home/a',
    'GET /home',
    'GET /home?uploads',
    'GET /home?cors',
    'GET /home?policy',
    'GET /home/a?acl',
    'GET /nothing',
  ])
    expect((await sendS3(limited, request)).json.code, request).toBe('AccessDenied');
  await agent.access.tokens.revoke(reader.id, agent.access.owner, 1000);
  expect((await sendS3(reader, 'GET /home/a')).text).toMatch(/InvalidAccessKeyId.*was revoked/);
  expect((await sendS3(await targetOf({ ttlMs: 0 }), 'GET /home/a')).text).toMatch('expired');
  expect((await fetch(`${reader.url}/home/a`)).status).toBe(403);
  expect(root()).toBe(before);
});

test('guessing a secret is slowed down, and the right secret goes on', async () => {
  const { send, target } = await open();
  const { url, key } = target;
  const guess = () => sendS3({ url, key: { ...key, secretAccessKey: 'guess' } }, 'GET /');
  expect((await guess()).json.code).toBe('SignatureDoesNotMatch');
  const answers = await Promise.all(Array.from({ length: 200 }, guess));
  expect(answers.map(({ json }) => json.code)).toContain('SlowDown');
  expect((await send('GET /')).status).toBe(200);
});

test('the audit log names the token and the object, and no value of the query', async () => {
  const { agent, send, target } = await open();
  await send('PUT /home/a%20b?X-Amz-Security-Token=secret');
  await send('POST /home?delete', { body: '<Delete><Object><Key>a b</Key></Object></Delete>' });
  const entries = await agent.access.audit.list(1, 10);
  expect(entries.map(changeText)).toEqual(['Write @home/a b', 'Delete objects in @home: a b']);
  expect(entries[0]).toMatchObject({
    token: { id: target.id },
    path: 's3://home/a%20b',
    status: 200,
  });
});

test('a node whose disk has failed refuses with that cause', async () => {
  const { agent, send, root } = await open();
  const before = root();
  const usual = agent.readiness();
  agent.readiness = () => ({ ...usual, mode: 'degraded', degradedReason: 'store-failed' });
  await expect.poll(async () => (await send('GET /home')).status).toBe(503);
  expect((await send('PUT /home/a', { body: 'a' })).text).toMatch('write to its data folder');
  expect(root()).toBe(before);
});
