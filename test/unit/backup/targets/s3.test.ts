/** The S3 target against a server that fails. Real servers are in test/e2e/backup-s3.long.test.ts. */
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { createThrottle, openTarget } from '../../../../src/backup/targets/open-target.ts';
import { serve } from '../../../http-server.ts';

const login = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'very-secret' };

async function targetOn(answer: Parameters<typeof serve>[0]) {
  const server = await serve(answer);
  const target = await openTarget('s3://bucket/a&b/', { ...login, AWS_ENDPOINT_URL: server.url });
  onTestFinished(() => target.close().then(server.close));
  return target;
}

test('a listing follows its pages', async () => {
  const target = await targetOn(({ url = '' }, response) => {
    const isFirst = !url.includes('continuation-token=t%2B1');
    const more = `<IsTruncated>${isFirst}</IsTruncated><NextContinuationToken>t+1</NextContinuationToken>`;
    const item = `<Contents><Key>a&amp;b/${isFirst ? 'x' : 'y'}</Key><Size>3</Size></Contents>`;
    response.end(`<ListBucketResult>${more}${item}</ListBucketResult>`);
  });
  expect(await Array.fromAsync(target.list())).toEqual([
    { path: 'x', bytes: 3 },
    { path: 'y', bytes: 3 },
  ]);
});

test('a write is repeated, and a read goes on where it broke off', async () => {
  const bodies: string[] = [];
  const target = await targetOn(async (request, response) => {
    if (request.method === 'PUT') {
      bodies.push(`${await buffer(request)} ${request.headers['content-md5']}`);
      response.writeHead(bodies.length === 1 ? 503 : 200).end();
    } else if (request.headers.range === 'bytes=3-') response.writeHead(206).end('def');
    else
      response.writeHead(200, { 'content-length': 6 }).write('abc', () => response.socket?.end());
  });
  await target.put('x', () => [Buffer.from('abc')]);
  expect(bodies).toEqual(Array(2).fill('abc kAFQmDzST7DWlj99KOF/cg=='));
  expect(String(await buffer(target.get('x')))).toBe('abcdef');
});

test.each([
  [403, 'SignatureDoesNotMatch', 'forbidden', 'check AWS_ACCESS_KEY_ID'],
  [404, 'NoSuchBucket', 'bad-request', 'create the bucket'],
  [507, 'XMinioStorageFull', 'disk-full', 'it is full'],
  [301, 'PermanentRedirect', 'bad-request', 'check AWS_REGION'],
])('%i %s', async (status, name, code, advice) => {
  const target = await targetOn((_, response) =>
    response.writeHead(status).end(`<Error><Code>${name}</Code></Error>`),
  );
  const failure = { code, message: expect.stringContaining(advice) };
  await expect(target.put('x', () => [Buffer.from('abc')])).rejects.toMatchObject(failure);
});

test.each([
  ['s3://id:very-secret@bucket/a', login, 'without a login'],
  [
    's3://bucket',
    { ...login, AWS_ENDPOINT_URL: 'http://id:very-secret@127.0.0.1' },
    'without a login',
  ],
  ['s3://bucket', {}, 'needs the variables'],
  ['sftp://id:very-secret@host/a', {}, 'is a folder, or s3://'],
])('%s is refused, and no secret is repeated', async (url, env, why) => {
  const text = await openTarget(url, env).catch(String);
  expect(text).toContain(why);
  expect(text).not.toContain('very-secret');
});

test('all uploads share the rate', async () => {
  let nowMs = 0;
  const wait = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  const throttle = createThrottle(1000, { nowMs: () => nowMs, wait });
  for (const _ of ['first', 'second']) await buffer(throttle([Buffer.alloc(2500)]));
  // The last piece of 100 bytes leaves at the beginning of its time.
  expect(nowMs).toBe(4900);
});
