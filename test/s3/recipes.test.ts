/** Follows the manual's page on S3, with the real clients and a real MinIO. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../e2e/name-cluster.ts';
import { freePorts } from '../e2e/ports.ts';
import { sendS3 } from '../e2e/s3-requests.ts';
import { blocksOf, readPage } from '../manual/blocks.ts';
import { openTerminal } from '../manual/terminal.ts';
import { offline, usePeers } from './clients.ts';

async function startMinio(): Promise<Record<string, string>> {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-minio-'));
  const address = `127.0.0.1:${await freePorts(1)}`;
  const key = { accessKeyId: 'minio-user', secretAccessKey: 'minio-secret' };
  const login = { MINIO_ROOT_USER: key.accessKeyId, MINIO_ROOT_PASSWORD: key.secretAccessKey };
  const env = { ...offline, ...login, HOME: folder, MINIO_BROWSER: 'off' };
  const minio = execa({ env, reject: false })`minio server --address ${address} ${folder}/data`;
  onTestFinished(async () => {
    minio.kill('SIGKILL');
    await minio;
    rmSync(folder, { recursive: true });
  });
  const target = { url: `http://${address}`, key };
  await eventually('MinIO has a bucket', async () =>
    (await sendS3(target, 'PUT /archive')).ok ? null : 'no',
  );
  const headers = { 'content-type': 'text/x-old', 'x-amz-meta-author': 'ada' };
  await sendS3(target, 'PUT /archive/a/b%20c', { body: 'moved', headers });
  return { MINIO_URL: target.url, MINIO_KEY: key.accessKeyId, MINIO_SECRET: key.secretAccessKey };
}

test('the set-up, the recipes and the printed examples work', async () => {
  usePeers('aws', 'fuse', 'minio', 'rclone', 'restic');
  const terminal = await openTerminal({ ...(offline as object), ...(await startMinio()) });
  await terminal.run('export HOME=$PWD');
  await terminal.follow(blocksOf(readPage('docs/s3.md')));
  const head = await terminal.run("aws s3api head-object --bucket archive --key 'a/b c'");
  expect(JSON.parse(head)).toMatchObject({
    ContentType: 'text/x-old',
    Metadata: { author: 'ada' },
  });

  const examples = 'bellwether api-token create --s3 --only @own >own.env 2>own.txt';
  expect(await terminal.run(`${examples}; (. ./own.env; eval "$(grep '^  ' own.txt)")`)).toMatch(
    '6 hello.txt',
  );

  await terminal.run('bellwether index rebuild @photos');
  await terminal.run('echo quinces | aws s3 cp - s3://photos/later.txt');
  await terminal.follow([
    { section: '', script: 'bellwether search quinces', repeats: true, output: '…later.txt…' },
  ]);
  expect(await terminal.run('bellwether search moved || true')).not.toMatch('archive');
});
