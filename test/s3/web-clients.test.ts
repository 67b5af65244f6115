/** The clients of web applications store, link, share and delete files with their defaults. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { GetObjectCommand, PutObjectCommand, S3 } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openBrowser } from '../daemons/browser.ts';
import { createNameCluster } from '../e2e/name-cluster.ts';
import { policyOf } from '../e2e/s3-forms.ts';
import { type S3Target, sendS3, xmlTexts } from '../e2e/s3-requests.ts';
import { clientOf, usePeers } from './clients.ts';

const { cluster, s3Url, createKey, startAll } = await createNameCluster();
const work = join(cluster.dir, 'work');
let target: S3Target;
let run: ReturnType<typeof clientOf>;

beforeAll(async () => {
  usePeers('aws', 'mc', 's3fs', 'fuse');
  mkdirSync(work);
  writeFileSync(join(work, 'a.txt'), 'text');
  await startAll();
  target = { url: s3Url('worker-1'), key: await createKey('master-1') };
  run = clientOf(target, work);
});
afterAll(cluster.stop);

/** The text, or the status of a refusal. A path goes to another node than the clients do. */
async function visit(url: string): Promise<string | number> {
  const answer = await fetch(new URL(url, s3Url('master-2')));
  return answer.ok ? answer.text() : answer.status;
}

test("Chromium shows Django's static files, and sends boto3's forms", async () => {
  const { stdout } =
    await run`python3 ${join(import.meta.dirname, 'web-app.py')} ${policyOf('static')}`;
  const { forms, sheet } = JSON.parse(stdout);
  expect(sheet).toBe(`${target.url}/static/admin/css/base.css`);
  expect(forms[0].fields).toHaveProperty('AWSAccessKeyId');
  let html = '';
  const app = createServer((_, response) =>
    response.setHeader('content-type', 'text/html; charset=utf-8').end(html),
  );
  await once(app.listen(0, '127.0.0.1'), 'listening');
  const { page, close } = await openBrowser();
  onTestFinished(() => close().finally(() => app.close()));
  for (const { url, fields } of forms) {
    const inputs = Object.entries(fields).map(
      ([name, value]) => `<input type="hidden" name="${name}" value="${value}">`,
    );
    html = `<!doctype html><link rel="stylesheet" href="${sheet}">
      <form action="${url}" method="post" enctype="multipart/form-data">${inputs.join('')}
      <input type="file" name="file"><button name="send">Send</button></form>`;
    await page.goto(`http://127.0.0.1:${(app.address() as AddressInfo).port}`);
    expect(await page.evaluate('getComputedStyle(document.body).margin')).toBe('0px');
    const buffer = randomBytes(3_000_000);
    await page.setInputFiles('[type=file]', { name: 'é 1.bin', mimeType: 'image/png', buffer });
    const [answer] = await Promise.all([page.waitForResponse(url), page.click('button')]);
    expect(answer.status()).toBe(201);
    const { bytes } = await sendS3(target, 'GET /media/forms/%C3%A9%201.bin');
    expect(bytes.equals(buffer)).toBe(true);
  }
});

test('s3cmd works with the S3 port', async () => {
  const { host } = new URL(target.url);
  const s3cmd = async (line: string) =>
    (await run`s3cmd --no-ssl --host ${host} --host-bucket ${host} ${line.split(' ')}`).stdout;
  writeFileSync(join(work, 'policy.json'), policyOf('s3cmd'));
  await s3cmd('mb s3://s3cmd');
  await s3cmd('put a.txt s3://s3cmd');
  expect(await visit(await s3cmd('signurl s3://s3cmd/a.txt +600'))).toBe('text');
  await expect(s3cmd('put -P a.txt s3://s3cmd')).rejects.toThrow('PutBucketPolicy');
  await s3cmd('setpolicy policy.json s3://s3cmd');
  await s3cmd('put -P a.txt s3://s3cmd');
  await s3cmd('mv s3://s3cmd/a.txt s3://s3cmd/b.txt');
  expect(await visit('/s3cmd/b.txt')).toBe('text');
  expect(await s3cmd('info s3://s3cmd/b.txt')).toContain('*anon*: READ');
  expect(await s3cmd('info s3://s3cmd')).toContain('s3:GetObject');
  await expect(s3cmd('setacl --acl-private s3://s3cmd/b.txt')).rejects.toThrow('delete the policy');
  await s3cmd('rb --recursive --force s3://s3cmd');
  expect(await visit('/s3cmd/b.txt')).toBe(403);
});

test('mc works with the S3 port', async () => {
  const mc = async (line: string) => (await run`mc ${line.split(' ')}`).stdout;
  const share = async (line: string) => JSON.parse(await mc(`--json share ${line}`)).share;
  await mc(`alias set bw ${target.url} ${target.key.accessKeyId} ${target.key.secretAccessKey}`);
  await mc('mb bw/minio');
  await mc('cp a.txt bw/minio');
  await mc('tag set bw/minio/a.txt colour=red');
  expect(await mc('tag list bw/minio/a.txt')).toMatch(/colour *: red/);
  expect(await visit(await share('download bw/minio/a.txt'))).toBe('text');
  await run`sh -c ${(await share('upload bw/minio/b.txt')).replace('<FILE>', 'a.txt')}`;
  await expect(mc('anonymous set public bw/minio')).rejects.toThrow("can't be allowed");
  await mc('anonymous set download bw/minio');
  expect(await mc('anonymous get bw/minio')).toContain('download');
  expect(await visit('/minio/b.txt')).toBe('text');
  expect(await visit('/minio')).toContain('<Key>a.txt');
  await mc('stat bw/minio');
  await mc('anonymous set none bw/minio');
  expect(await visit('/minio/b.txt')).toBe(403);
  await mc('rb --force bw/minio');
  expect((await sendS3(target, 'GET /minio')).status).toBe(404);
});

test('s3fs keeps the modes of folders, in a public bucket too', async () => {
  await sendS3(target, 'PUT /s3fs');
  await sendS3(target, 'PUT /s3fs?policy', { body: policyOf('s3fs') });
  mkdirSync(join(work, 'mounted'));
  async function mounted(script: string): Promise<string> {
    await run`s3fs s3fs mounted -o url=${target.url} -o use_path_request_style`;
    const ran = run`sh -ec ${`cd mounted; ${script}`}`;
    return (await ran.finally(() => run`fusermount3 -u mounted`)).stdout;
  }
  await mounted('mkdir d; cp ../a.txt d; chmod 700 d; chown 1000 d; ln -s a.txt d/link');
  expect(await visit('/s3fs/d/a.txt')).toBe('text');
  expect(await mounted('stat -c "%a %u" d; cat d/link; rm -r d')).toBe('700 1000\ntext');
  expect(xmlTexts(await sendS3(target, 'GET /s3fs'), 'Key')).toEqual([]);
});

test("AWS's SDK for JavaScript works with the S3 port", async () => {
  const s3 = new S3({ endpoint: target.url, region: 'us-east-1', credentials: { ...target.key } });
  onTestFinished(() => s3.destroy());
  const object = { Bucket: 'sdk', Key: 'a.txt' };
  await s3.createBucket(object);
  await fetch(await getSignedUrl(s3, new PutObjectCommand(object)), {
    method: 'PUT',
    body: 'text',
  });
  expect(await visit(await getSignedUrl(s3, new GetObjectCommand(object)))).toBe('text');
  await s3.putBucketPolicy({ ...object, Policy: policyOf('sdk') });
  expect(await visit('/sdk/a.txt')).toBe('text');
  await s3.deleteObject(object);
  expect(await visit('/sdk/a.txt')).toBe(404);
});
