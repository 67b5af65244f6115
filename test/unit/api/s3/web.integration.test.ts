/** What a browser does without a key: presigned URLs, forms, and reads of a public bucket. */
import { createHmac } from 'node:crypto';
import { GetObjectAclCommand, PutObjectAclCommand } from '@aws-sdk/client-s3';
import { describe, expect, test, vi } from 'vitest';
import { visitorLimitsOf } from '#api/http/gateway/public/visitor-limits.ts';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { wantsRecord } from '#cluster/catalog/names/names.ts';
import { encodeForm, type Fields, policyOf, signForm } from '../../../e2e/s3-forms.ts';
import { type S3Key, sendS3, sendUnsigned, xmlTexts } from '../../../e2e/s3-requests.ts';
import { useS3Ports } from './port.ts';

const open = await useS3Ports();

/** `text` has `TIME` in place of the expiry. */
function queryV2(key: S3Key, text: string, Expires = '4000000000'): string {
  const Signature = createHmac('sha1', key.secretAccessKey)
    .update(text.replace('TIME', Expires))
    .digest('base64');
  return `${new URLSearchParams({ AWSAccessKeyId: key.accessKeyId, Expires, Signature })}`;
}

test('a URL of version 2 does what was signed, and nothing else', async () => {
  const { target, send, root } = await open();
  const { url, key } = target;
  const signed = queryV2(key, 'PUT\n\ntext/css\nTIME\nx-amz-meta-a:1\nx-amz-meta-b:2\n/home/a%20b');
  const put = `PUT /home/a%20b?${signed}&content-type=text/css&x-amz-meta-a=1&x-amz-meta-b=2`;
  expect((await sendUnsigned(url, put, { body: 'text' })).text).toBe('');
  const { headers } = await send('GET /home/a%20b');
  expect([headers['content-type'], headers['x-amz-meta-b'], headers.expires]).toEqual([
    'text/css',
    '2',
    undefined,
  ]);
  const reading = 'GET\n\n\nTIME\n/home/a%20b';
  const get = `GET /home/a%20b?${queryV2(key, reading)}`;
  const hosted = { headers: { host: 'home.s3.example.org' } };
  expect((await sendUnsigned(url, get)).text).toBe('text');
  expect((await sendUnsigned(url, get.replace('/home', ''), hosted)).text).toBe('text');
  const before = root();
  for (const changed of [
    `${put}&tagging`,
    `${put}&x-amz-copy-source=home/other`,
    put.replace('text/css', 'text/html'),
    `${get}&acl`,
    `${get}&response-content-type=text/html`,
    get.replace('GET', 'DELETE'),
    get.replace('4000000000', '4000000001'),
    get.replace('a%20b', 'other'),
  ])
    expect((await sendUnsigned(url, changed)).json.code, changed).toBe('SignatureDoesNotMatch');
  expect((await sendUnsigned(url, put.replace('&x-amz-meta-b=', '%0Ax-amz-meta-b:'))).status).toBe(
    400,
  );
  expect((await sendUnsigned(url, `GET /home/a%20b?${queryV2(key, reading, '1')}`)).text).toMatch(
    'expired',
  );
  expect(root()).toBe(before);
});

test('headers in the query choose no operation, and are stored', async () => {
  const { send } = await open();
  await send('PUT /home/a?Cache-Control=no-cache&Content-Type=text%2Fcss');
  expect((await send('GET /home/a')).headers).toMatchObject({
    'cache-control': 'no-cache',
    'content-type': 'text/css',
  });
});

describe.each([
  { version: 2, size: 10 },
  { version: 4, size: 3_000_000 },
])('a form of version $version with $size bytes', ({ version, size }) => {
  const content = 'x'.repeat(size);
  const conditions = [
    { bucket: 'home' },
    ['starts-with', '$key', 'in/'],
    ['starts-with', '$Content-Type', 'image/'],
    ...['success_action_status', 'success_action_redirect', 'acl', 'tagging'].map((name) => [
      'starts-with',
      `$${name}`,
      '',
    ]),
    ['content-length-range', size, size],
  ];

  async function openForm() {
    const opened = await open();
    const { url, key } = opened.target;
    const fields = {
      key: `in/\${filename}`,
      'Content-Type': 'image/png',
      ...signForm(key, conditions, { version }),
    };
    const post = async (more: Fields, text = content, path = '/home') =>
      sendUnsigned(
        url,
        `POST ${path}`,
        await encodeForm({ ...fields, ...more }, text, 'é $&+.png'),
      );
    return { ...opened, url, key, fields, post };
  }

  test('stores its file, and answers as it asks', async () => {
    const { post, send, url } = await openForm();
    const path = '/home/in/%C3%A9%20%24%26%2B.png';
    const tagging = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
    const posted = await post({ tagging }, content, '/home?x-amz-meta-unsigned=1');
    expect([posted.status, posted.headers.location], posted.text).toEqual([204, url + path]);
    const { text, headers } = await send(`GET ${path}`);
    expect(text === content).toBe(true);
    expect(headers).toMatchObject({
      etag: posted.headers.etag,
      'content-type': 'image/png',
      'x-amz-tagging-count': '1',
    });
    expect(headers).not.toHaveProperty('x-amz-meta-unsigned');
    expect(xmlTexts(await post({ key: 'in/a', success_action_status: '201' }), 'Key')).toEqual([
      'in/a',
    ]);
    const sent = await post({ key: 'in/a', success_action_redirect: 'https://example.org/?n=1' });
    expect(`${sent.status} ${sent.headers.location}`).toMatch(
      '303 https://example.org/?n=1&bucket=home&key=in%2Fa&etag=%22',
    );
  });

  test('stores nothing if it breaks its policy or is cut off', async () => {
    const { post, send, url, key, fields, keys } = await openForm();
    await send('PUT /other');
    const table: [Fields, string][] = [
      [{ key: 'out' }, 'Condition failed'],
      [{ key: 'in/../out' }, 'must be a path'],
      [{ key: 'in/' }, "a file's name"],
      [{ Key: 'out' }, 'two values'],
      [{ 'Content-Type': 'image/png,text/html' }, 'Condition failed'],
      [{ 'x-amz-meta-a': '1' }, 'Extra input fields'],
      [{ acl: 'public-read' }, 'PutBucketPolicy'],
      [{ 'x-ignore-long': 'x'.repeat(30_000) }, 'MaxPostPreDataLengthExceeded'],
      [{ policy: btoa('{}') }, 'SignatureDoesNotMatch'],
      [{ policy: '' }, 'AccessDenied'],
      [{ file: content }, 'exactly one'],
      [signForm(key, conditions, { version, lastsMs: -1 }), 'Policy expired'],
      [signForm(key, conditions.slice(1), { version }), 'Extra input fields: bucket'],
      [signForm(key, [...conditions, ['ends-with', '$key', '']], { version }), 'no condition'],
    ];
    for (const [more, text] of table) {
      const refusal = 'file' in more && size > 10 ? 'EntityTooLarge' : text;
      expect((await post({ key: 'in/a', ...more })).text).toMatch(refusal);
    }
    expect((await post({}, `${content}x`)).json.code).toBe('EntityTooLarge');
    expect((await post({}, content.slice(1))).json.code).toBe('EntityTooSmall');
    expect((await post({ bucket: 'home' }, content, '/other')).json.code).toBe('AccessDenied');
    const { headers, body } = await encodeForm(fields, content);
    for (const end of [200, body.lastIndexOf('xxxx') + 4, -10]) {
      const cut = await sendUnsigned(url, 'POST /home', { headers, body: body.subarray(0, end) });
      expect(cut.json.code, `${end}`).toBe('MalformedPOSTRequest');
    }
    expect([await keys(), await keys('other')]).toEqual([[], []]);
  });
});

async function openBucket(gateway = {}) {
  const opened = await open(gateway);
  const { send, target, agent } = opened;
  await send('PUT /home/a', {
    body: 'text',
    headers: { 'cache-control': 'max-age=5', 'x-amz-tagging': 'a=b' },
  });
  return {
    ...opened,
    visit: (request: string, headers = {}) => sendUnsigned(target.url, request, { headers }),
    allow: (more = {}) => send('PUT /home?policy', { body: policyOf('home', more) }),
    set: (settings: object) =>
      agent.pinset.names.move(
        agent.access.owner,
        { name: 'home', timeoutMs: 1000, settings },
        { cid: '@home' },
      ),
  };
}

const listing = {
  Action: ['s3:GetObject', 's3:ListBucket'],
  Resource: ['arn:aws:s3:::home', 'arn:aws:s3:::home/*'],
};

test('an anonymous request gets what the policy allows, and no more', async () => {
  const { visit, allow, send, root } = await openBucket();
  const before = root();
  await send('PUT /other');
  expect((await allow()).status).toBe(204);
  expect((await send('GET /home?policy')).text).toBe(policyOf('home'));
  const { text, headers } = await visit('GET /home/a?v123&policy=1');
  expect([text, headers['cache-control'], headers['x-amz-tagging-count']]).toEqual([
    'text',
    'max-age=5',
    undefined,
  ]);
  expect((await visit('GET /home/a?response-content-type=text/html')).status).toBe(400);
  expect((await visit('GET /home')).status).toBe(403);
  await allow(listing);
  expect(xmlTexts(await visit('GET /home?list-type=2'), 'Key')).toEqual(['a']);
  for (const request of [
    ...['/', '/other', '/other/a', '/nothing/a'].map((path) => `GET ${path}`),
    ...['versions', 'uploads', 'policy', 'acl', 'cors', 'location'].map(
      (one) => `GET /home?${one}`,
    ),
    ...['tagging', 'acl', 'versionId=1', 'uploadId=1'].map((one) => `GET /home/a?${one}`),
    ...['PUT /home/a', 'DELETE /home/a', 'DELETE /home?policy', 'POST /home?delete'],
  ])
    expect((await visit(request)).json.code, request).toBe('AccessDenied');
  expect(root()).toBe(before);
});

test('any other policy is refused, and so is a key that may not publish', async () => {
  const { allow, record, targetOf } = await openBucket();
  for (const more of [
    { Resource: 'arn:aws:s3:::home/public/*' },
    { Resource: 'arn:aws:s3:::home' },
    { Resource: '*' },
    { Action: ['s3:GetObject', 's3:PutObject'] },
    { Action: 's3:*' },
    { Effect: 'Deny' },
    { Principal: { AWS: 'arn:aws:iam::1:root' } },
    { Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } },
    { NotResource: 'arn:aws:s3:::home/secret' },
    { Sid: 'x'.repeat(3000) },
  ])
    expect((await allow(more)).json.code, JSON.stringify(more)).toBe('MalformedPolicy');
  for (const target of [await targetOf({ scope: 'read' }), await targetOf({ only: 'home' })])
    expect((await sendS3(target, 'PUT /home?policy', { body: policyOf('home') })).status).toBe(403);
  expect(record()?.settings.public).toBe(false);
});

test.for([
  { before: {}, between: {}, after: { public: false, listing: true } },
  { before: { listing: false }, between: {}, after: { public: false, listing: false } },
  { before: { public: true }, between: {}, after: { public: true, listing: true } },
  { before: {}, between: { public: true }, after: { public: true, listing: false } },
  { before: {}, between: { listing: false }, after: { public: false, listing: false } },
])('deleting a policy undoes only what it did: %j', async ({ before, between, after }) => {
  const { visit, allow, send, set, record } = await openBucket();
  await set(before);
  expect((await visit('GET /home/a')).status).toBe(403);
  await allow();
  await allow(listing);
  expect(record()?.settings).toMatchObject({ public: true, listing: 'public' in before });
  expect(wantsRecord(present(record(), 'the name'))).toBe('public' in before);
  await set(between);
  await send('DELETE /home?policy');
  expect(record()?.settings).toMatchObject(after);
  expect((await visit('GET /home/a')).status).toBe(403);
});

test('making a name private deletes its policy for good', async () => {
  const { visit, allow, send, set } = await openBucket();
  await allow();
  await set({ public: false });
  await set({ public: true });
  expect((await send('GET /home?policy')).json.code).toBe('NoSuchBucketPolicy');
  expect((await visit('GET /home/a')).status).toBe(403);
});

test("anonymous requests take the gateway's turns and budget, and learn no cause", async () => {
  const { visit, allow, send, agent } = await openBucket({ proxies: ['127.0.0.1'] });
  const limits = visitorLimitsOf(agent, null as never);
  const turns = vi.spyOn(limits, 'takeTurn');
  vi.spyOn(limits, 'admitReader').mockImplementation(() => {
    throw new AgentError('unavailable', 'master-1 is away');
  });
  await allow();
  const refused = await visit('GET /home/a', { 'x-forwarded-for': '192.0.2.1' });
  expect(xmlTexts(refused, 'Message')).toEqual(['Service Unavailable']);
  expect(xmlTexts(refused, 'RequestId')).toEqual([refused.headers['x-amz-request-id']]);
  expect((await send('GET /home/a')).text).toBe('text');
  expect(turns.mock.calls.map(([{ request }]) => request.ip)).toEqual(['192.0.2.1']);
});

test('an ACL is shown and accepted only where it is true', async () => {
  const { allow, send, sdk } = await openBucket();
  const object = { Bucket: 'home', Key: 'a' };
  async function accepted(acl: string) {
    const headers = { 'x-amz-acl': acl };
    const writes = ['PUT /home/b', 'POST /home/c?uploads', 'PUT /home/a?acl'];
    return Promise.all(writes.map(async (write) => (await send(write, { headers })).ok));
  }
  const put = (AccessControlPolicy: object) =>
    sdk.send(new PutObjectAclCommand({ ...object, AccessControlPolicy }));
  expect(await accepted('private')).not.toContain(false);
  expect(await accepted('public-read')).not.toContain(true);
  const closed = await sdk.send(new GetObjectAclCommand(object));
  await put(closed);
  await allow();
  expect(await accepted('private')).not.toContain(true);
  expect(await accepted('public-read')).not.toContain(false);
  const opened = await sdk.send(new GetObjectAclCommand(object));
  expect(opened.Grants?.[1]).toMatchObject({ Grantee: { Type: 'Group' }, Permission: 'READ' });
  await put(opened);
  await expect(put(closed)).rejects.toThrow('nothing in it is private');
  const headers = { 'x-amz-acl': 'public-read' };
  expect((await send('PUT /home', { headers })).status).toBe(409);
  expect((await send('PUT /new', { headers })).status).toBe(400);
  expect((await send('GET /home/nothing?acl')).json.code).toBe('NoSuchKey');
});

test('settings that a bucket lacks read as not configured', async () => {
  const { send } = await open();
  expect((await send('GET /home?lifecycle')).json.code).toBe('NoSuchLifecycleConfiguration');
  expect((await send('GET /home?object-lock')).status).toBe(404);
  expect(xmlTexts(await send('GET /home?policyStatus'), 'IsPublic')).toEqual(['false']);
  expect((await send('GET /nothing?logging')).json.code).toBe('NoSuchBucket');
});
