/** The S3 target against a server that fails. Real servers are in test/e2e/backup-s3.long.test.ts. */
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { ArchivedError } from '#files/backup/targets/api.ts';
import { createThrottle, openTarget } from '#files/backup/targets/open-target.ts';
import { createS3Target } from '#files/backup/targets/s3.ts';
import { serve } from '../../../../http-server.ts';

const login = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'very-secret' };

async function targetOn(
  answer: Parameters<typeof serve>[0],
  url = 's3://bucket/a&b/',
  envOf = (mock: string): Record<string, string> => ({ AWS_ENDPOINT_URL: mock }),
) {
  const server = await serve(answer);
  const env = { ...login, ...envOf(server.url) };
  const target = createS3Target(url, env, createThrottle(Infinity), async () => undefined);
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

test('a listing may have attributes, comments, CDATA and control characters in its keys', async () => {
  const keys = ['<![CDATA[a&b/<x>]]>', 'a&amp;b/&#1;y', 'a&amp;b/<!-- note -->z'];
  const items = keys.map((key) => `<Contents id="1"><Key>${key}</Key><Size>3</Size></Contents>`);
  const root = 'ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"';
  const target = await targetOn((_, response) =>
    response.end(`<?xml version="1.0"?>\n<${root}>${items.join('')}</ListBucketResult>`),
  );
  const paths = (await Array.fromAsync(target.list())).map(({ path }) => path);
  expect(paths).toEqual(['<x>', '\u0001y', 'z']);
});

test.each([
  ['is cut off', '<ListBucketResult><Contents><Key>a&amp;b/x</Key></Contents>'],
  ['has an unclosed item', '<ListBucketResult><Contents><Key>a&amp;b/x</Key></ListBucketResult>'],
  ['is a web page', '<html><body>Sign in</body></html>'],
  ['is empty', ''],
])('a listing that %s is an error, and not a shorter listing', async (_, body) => {
  const target = await targetOn((_, response) => response.end(body));
  await expect(Array.fromAsync(target.list())).rejects.toThrow('gives no S3 listing');
});

test.each([
  [403, '<html><p>Denied<br></html>', 'answers 403;'],
  [404, '<Response><Error><Code>NoSuchBucket</Code></Error></Response>', 'create the bucket'],
  [200, '<Error><Code>InternalE', 'answers 200'],
])('a write that gets status %i with the body %s fails', async (status, body, text) => {
  const target = await targetOn((_, response) => response.writeHead(status).end(body));
  await expect(target.put('x', () => [Buffer.from('abc')])).rejects.toThrow(text);
});

test('a write is retried, and a read resumes where it broke off', async () => {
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

const errorXml = (code: string, message = ''): string =>
  `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;

test.each([
  [400, 'InvalidRequest', 'The request body was too small'],
  [400, 'IncompleteBody', ''],
  [408, '', ''],
  [409, 'OperationAborted', ''],
  [429, 'TooManyRequests', 'Quota of requests exceeded'],
  [503, 'SlowDown', ''],
  [200, 'InternalError', ''],
])('%i %s is tried ten times, also as the first answer', async (status, code, message) => {
  let failuresLeft = 9;
  const target = await targetOn(async (request, response) => {
    await buffer(request);
    if (failuresLeft-- > 0) response.writeHead(status).end(errorXml(code, message));
    else response.end();
  });
  await target.put('x', () => [Buffer.from('abc')]);
  expect(failuresLeft).toBe(-1);
  failuresLeft = 10;
  await expect(target.remove('x')).rejects.toMatchObject({ code: 'unavailable' });
});

test.each([
  '<NextMarker>x</NextMarker>',
  '<NextContinuationToken></NextContinuationToken>',
  '<NextContinuationToken>always</NextContinuationToken>',
])('a truncated listing with %s is an error', async (rest) => {
  const target = await targetOn((_, response) =>
    response.end(`<ListBucketResult><IsTruncated>true</IsTruncated>${rest}</ListBucketResult>`),
  );
  await expect(Array.fromAsync(target.list())).rejects.toThrow('lists only a part');
});

test('an archived file is flagged, and its read is not repeated', async () => {
  let reads = 0;
  const items = ['STANDARD', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'].map(
    (one) => `<Contents><Key>a&amp;b/${one}</Key><StorageClass>${one}</StorageClass></Contents>`,
  );
  const target = await targetOn(({ url = '' }, response) => {
    if (url.includes('list-type'))
      return response.end(`<ListBucketResult>${items.join('')}</ListBucketResult>`);
    reads++;
    return response.writeHead(403).end(errorXml('InvalidObjectState'));
  });
  const archived = (await Array.fromAsync(target.list())).filter((file) => file.isArchived);
  expect(archived.map(({ path }) => path)).toEqual(['GLACIER', 'DEEP_ARCHIVE']);
  await expect(buffer(target.get('GLACIER'))).rejects.toThrow(ArchivedError);
  expect(reads).toBe(1);
});

test.each([
  [204, { 'x-amz-delete-marker': 'true' }, true],
  [204, {}, false],
  [404, {}, false],
])(
  'a delete that gets %i %j has only hidden the file: %s',
  async (status, headers, isOnlyHidden) => {
    const target = await targetOn((_, response) =>
      response.writeHead(status, headers).end(status === 404 ? errorXml('NoSuchKey') : ''),
    );
    expect(await target.remove('x')).toEqual({ isOnlyHidden });
  },
);

test.each(['MyBackups', 'my_backups'])('the bucket %s keeps its spelling', async (bucket) => {
  const target = await targetOn(({ url }, response) => response.end(url), `s3://${bucket}/p`);
  expect(String(await buffer(target.get('x')))).toBe(`/${bucket}/p/x`);
});

test.each(['SecondLevelDomainForbidden', 'PathStyleDomainForbidden'])(
  'after %s the bucket goes into the host name',
  async (code) => {
    // As the proxy, the mock gets the requests for both names, and neither is looked up.
    const target = await targetOn(
      ({ url = '' }, response) =>
        url.includes('/bucket/') ? response.writeHead(403).end(errorXml(code)) : response.end(url),
      's3://bucket',
      (mock) => ({ AWS_ENDPOINT_URL: 'http://s3.invalid', HTTP_PROXY: mock }),
    );
    const urls = await Promise.all(['x', 'y'].map((path) => buffer(target.get(path))));
    expect(urls.map(String)).toEqual(['http://bucket.s3.invalid/x', 'http://bucket.s3.invalid/y']);
  },
);
