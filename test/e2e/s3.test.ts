/** S3 on three agents: what it promises across nodes and failures, and what it deletes or publishes. */
import { hash, randomBytes } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { jsonOf, runCommand } from './command.ts';
import { cidOfFile } from './folders.ts';
import { createNameCluster, eventually, except, type NodeName, nodes } from './name-cluster.ts';
import { policyOf } from './s3-forms.ts';
import {
  completionOf,
  type S3Key,
  type S3Sending,
  sendS3,
  sendUnsigned,
  xmlTexts,
} from './s3-requests.ts';

const { cluster, ask, must, rootOf, read, holdersOf, s3Url, createKey, ...control } =
  await createNameCluster();
let key: S3Key;

const s3 = (node: NodeName, request: string, sending?: S3Sending) =>
  sendS3({ url: s3Url(node), key }, request, sending);

async function put(node: NodeName, path: string, sending?: S3Sending): Promise<void> {
  const { ok, text } = await s3(node, `PUT ${path}`, sending);
  expect(ok, text).toBe(true);
}

async function command(...words: string[]) {
  const ended = await runCommand(cluster.program, [
    ...words,
    '--data',
    cluster.node('worker-1').data,
  ]);
  expect(ended.exit, ended.err).toBe(0);
  return ended;
}

const pinNames = async (): Promise<string[]> =>
  ((await must('worker-1', 'GET /v1/pins')).json.pins as { name: string }[]).map(
    ({ name }) => name,
  );

beforeAll(async () => {
  await control.startAll();
  key = jsonOf<S3Key>(await command('api-token', 'create', '--s3', '--json'));
});
afterAll(cluster.stop);

test('a write has its copies at its answer, and every node reads it at once', async () => {
  await put('worker-1', '/shared');
  for (const endpoint of nodes) {
    await put(endpoint, '/shared/file', { body: endpoint });
    const texts = await Promise.all(
      nodes.map(async (node) => (await s3(node, 'GET /shared/file')).text),
    );
    expect(texts).toEqual([endpoint, endpoint, endpoint]);
    expect(holdersOf(await rootOf(endpoint, 'shared')).length).toBeGreaterThanOrEqual(2);
  }
});

test('of conditional writers on all nodes exactly one wins', async () => {
  for (let round = 0; round < 5; round++) {
    const headers = { 'if-none-match': '*' };
    const path = `/shared/lock-${round}`;
    const answers = await Promise.all(
      nodes.map((node) => s3(node, `PUT ${path}`, { body: node, headers })),
    );
    expect(answers.map(({ status }) => status).sort()).toEqual([200, 412, 412]);
    expect((await s3('master-2', `GET ${path}`)).text).toBe(
      nodes[answers.findIndex(({ ok }) => ok)],
    );
  }
});

test('a bucket is private until its name is public, and synced files are objects', async () => {
  const dates = new Set<unknown>();
  for (const text of ['SYNCED', 'synced']) {
    await control.sync('master-1', 'site', { 'index.html': text });
    dates.add((await s3('worker-1', 'HEAD /site/index.html')).headers['last-modified']);
  }
  expect(dates.size).toBe(2);
  await put('master-2', '/site/new.txt', { body: 'put' });
  expect((await s3('worker-1', 'GET /site/index.html')).text).toBe('synced');
  const visit = async () =>
    ask('worker-1', `GET /ipfs/${await rootOf('worker-1', 'site')}/new.txt`, { port: 'gateway' });
  expect((await visit()).status).toBe(404);
  await must('worker-1', 'PUT /v1/names/site', { body: { cid: '@site', public: true } });
  expect((await visit()).text).toBe('put');
  const headers = { 'x-amz-copy-source': 'shared/file' };
  const id = xmlTexts(await s3('worker-1', 'POST /site/leak?uploads'), 'UploadId');
  for (const copy of ['PUT /site/leak', `PUT /site/leak?partNumber=1&uploadId=${id}`])
    expect((await s3('worker-1', copy, { headers })).text).toMatch(/AccessDenied.*is public/);
});

test('a policy opens a busy bucket on every node, until it or `public` is taken back', async () => {
  const statuses = (path: string) =>
    Promise.all(nodes.map(async (node) => (await sendUnsigned(s3Url(node), `GET ${path}`)).status));
  const visit = async (path: string) =>
    (await ask('worker-1', `GET /ipns/open/${path}`, { port: 'gateway' })).status;
  await put('master-1', '/open');
  await put('master-1', '/open/file', { body: 'text' });
  expect(await statuses('/open/file')).toEqual([403, 403, 403]);
  let isBusy = true;
  const writers = nodes.map(async (node) => {
    for (let count = 0; isBusy; count++) await put(node, `/open/${node}`, { body: `${count}` });
  });
  const ends = [
    () => s3('master-2', 'DELETE /open?policy'),
    () => command('name', 'set', 'open', '--no-public'),
  ];
  try {
    for (const end of ends) {
      await put('master-2', '/open?policy', { body: policyOf('open') });
      expect(await statuses('/open/file')).toEqual([200, 200, 200]);
      expect(await statuses('/open')).toEqual([403, 403, 403]);
      // Each write unpins the state that a visit may just have found.
      for (let count = 0; count < 100; count++) expect(await visit('file')).toBe(200);
      expect(await visit('')).toBe(404);
      expect((await command('public')).out).toContain('@open (also on S3)');
      await end();
      expect(await statuses('/open/file')).toEqual([403, 403, 403]);
      expect(await visit('file')).toBe(404);
    }
  } finally {
    isBusy = false;
    await Promise.all(writers);
  }
});

test('a bucket that only a policy made public is data at the gateway, until `--public`', async () => {
  const page = '<html><script>document.title = "ran"</script></html>';
  const objects = {
    'u/3f9c': [page, 'image/png'],
    'index.html': [page, 'text/html'],
    'a.pdf': ['%PDF-1.4', 'application/pdf'],
    _redirects: ['/away https://example.net/ 302', 'text/plain'],
    _headers: ['/*\n  X-Visitor: yes', 'text/plain'],
  } as const;
  await put('worker-1', '/avatars');
  for (const [path, [body, type]] of Object.entries(objects))
    await put('worker-1', `/avatars/${path}`, { body, headers: { 'content-type': type } });
  await put('worker-1', '/avatars?policy', { body: policyOf('avatars') });

  /** `url` begins with a host. */
  async function visit(url: string, more = {}) {
    const at = url.indexOf('/');
    const sending = { headers: { host: url.slice(0, at), ...more } };
    const gateway = control.gatewayUrl('worker-1');
    const { status, headers, text } = await sendUnsigned(gateway, `GET ${url.slice(at)}`, sending);
    const { 'content-type': type, 'content-security-policy': policy, etag } = headers;
    return { status, type, policy, etag, text, own: headers['x-visitor'] };
  }

  const data = { status: 200, type: 'image/png', policy: 'sandbox', text: page, own: undefined };
  async function expectData(base: string): Promise<void> {
    for (const query of ['', '?filename=a.html'])
      expect(await visit(`${base}/u/3f9c${query}`), base).toMatchObject(data);
    expect(await visit(`${base}/index.html`), base).toMatchObject({ ...data, type: 'text/html' });
    expect(await visit(`${base}/a.pdf`), base).toMatchObject({ status: 200, policy: undefined });
    expect((await visit(`${base}/away`)).status, base).toBe(404);
    expect((await visit(`${base}/`)).text, base).not.toBe(page);
  }

  await expectData('avatars.example.org');
  await expectData('127.0.0.1/ipns/avatars');
  // Listings open its CIDs, and give it an IPNS key.
  await command('name', 'set', 'avatars', '--listing', '--domain', 'img.example.com');
  const ipnsOf = async () => (await must('worker-1', 'GET /v1/names/avatars')).json.ipns;
  await eventually('the name has a key', async () => ((await ipnsOf()) ? null : 'none'));
  const root = await rootOf('worker-1', 'avatars');
  const origins = [
    'avatars.example.org',
    'img.example.com',
    `${await ipnsOf()}.ipns.example.org`,
    `${root}.ipfs.example.org`,
  ];
  for (const base of [...origins, `127.0.0.1/ipfs/${root}`]) await expectData(base);
  const { etag } = await visit('avatars.example.org/u/3f9c');
  const object = /\w+/.exec(`${etag}`)?.[0];
  expect(await visit(`${object}.ipfs.example.org/`)).toMatchObject(data);

  await command('name', 'set', 'avatars', '--public');
  const site = { status: 200, type: 'text/html', policy: undefined, text: page, own: 'yes' };
  for (const base of origins) {
    expect(await visit(`${base}/`), base).toMatchObject(site);
    expect(await visit(`${base}/u/3f9c`, { 'if-none-match': etag }), base).toMatchObject(site);
    expect((await visit(`${base}/away`)).status, base).toBe(302);
  }
  await command('name', 'set', 'avatars', '--no-public');
});

test('an emptied bucket comes back with a rollback, until its versions are too old', async () => {
  await put('master-1', '/history');
  for (const name of ['a', 'b/c'])
    await put('master-1', `/history/${name}`, {
      body: `kept ${name}`,
      headers: { 'x-amz-meta-n': name },
    });
  const empty = async () => {
    for (const name of ['a', 'b/c']) await s3('master-2', `DELETE /history/${name}`);
  };
  await empty();
  await command('name', 'rollback', 'history');
  expect(await s3('master-1', 'GET /history/b/c')).toMatchObject({
    text: 'kept b/c',
    headers: { 'x-amz-meta-n': 'b/c' },
  });
  const full = await rootOf('master-1', 'history');
  await empty();
  const { out } = await command('name', 'set', 'history', '--keep-for', '1s', '--quota', '1kB');
  expect(out).toContain('its quota is 1.00 kB');
  await eventually('the old versions are released', async () => {
    const { versions } = (await must('master-1', 'GET /v1/names/history/history')).json;
    return (versions as unknown[]).length === 1 ? null : versions;
  });
  expect((await ask('master-1', `GET /v1/pins/${full}`)).status).toBe(404);
  const body = 'x'.repeat(1000);
  expect((await s3('worker-1', 'PUT /history/large', { body })).json.code).toBe('QuotaExceeded');
  expect((await control.sync('master-1', 'history', { large: body })).text).toMatch('has a quota');
  await put('worker-1', '/history/small', { body: 'fits' });
});

test('a revoked key is refused at once, and no secret is in a log', async () => {
  const { id, ...other } = await createKey('master-1');
  const get = () => sendS3({ url: s3Url('worker-1'), key: other }, 'GET /shared/file');
  expect((await get()).status).toBe(200);
  await must('master-1', `DELETE /v1/api-tokens/${id}`);
  expect((await get()).json.code).toBe('InvalidAccessKeyId');
  const seedFile = join(cluster.node('worker-1').data, 's3.seed');
  expect(statSync(seedFile).mode & 0o777).toBe(0o600);
  const secrets = [key.secretAccessKey, readFileSync(seedFile, 'utf8').trim()];
  for (const node of nodes) {
    const logs =
      readFileSync(join(cluster.dir, `${node}.log`)) + (await must(node, 'GET /v1/audit')).text;
    expect(secrets.filter((secret) => logs.includes(secret))).toEqual([]);
  }
});

test('an upload outlives the node that took its parts, and the abort of one with equal parts', async () => {
  await control.lead('master-1');
  const parts = [randomBytes(5 * 2 ** 20), randomBytes(100)];
  async function begin(path: string): Promise<string> {
    const upload = `${path}?uploadId=${xmlTexts(await s3('master-1', `POST ${path}?uploads`), 'UploadId')}`;
    for (const [at, body] of parts.entries())
      await put('master-1', `${upload}&partNumber=${at + 1}`, { body });
    return upload;
  }
  const [kept, aborted] = await Promise.all([begin('/shared/kept'), begin('/shared/aborted')]);
  await cluster.signal('master-1', 'SIGKILL');
  await cluster.leader();
  expect((await s3('master-2', `DELETE ${aborted}`)).status).toBe(204);
  await must('master-2', 'POST /v1/gc');
  const completed = await s3('worker-1', `POST ${kept}`, { body: completionOf(parts) });
  expect(completed.ok, completed.text).toBe(true);
  await control.catchUp('worker-1');
  expect(await pinNames()).not.toContain('unpinned upload');
  await must('worker-1', 'POST /v1/gc');
  const whole = Buffer.concat(parts);
  expect(holdersOf(await cidOfFile(whole))).toEqual(expect.arrayContaining(except('master-1')));
  expect(hash('md5', (await s3('master-2', 'GET /shared/kept')).bytes)).toBe(hash('md5', whole));
  expect(await read('worker-1', '@shared/aborted')).toBeNull();
});
