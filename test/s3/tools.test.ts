/** restic, rclone, OpenTofu and kubo against three agents. */
import { randomBytes } from 'node:crypto';
import {
  createWriteStream,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { createNameCluster, eventually } from '../e2e/name-cluster.ts';
import { type S3Target, sendS3, uploadInParts, xmlTexts } from '../e2e/s3-requests.ts';
import { clientOf, usePeers } from './clients.ts';

const root = join(import.meta.dirname, '../..');
const largeMegabytes = Number(process.env.BELLWETHER_S3_MEGABYTES ?? 6000);
const { cluster, must, rootOf, s3Url, createKey, ...control } = await createNameCluster();
const work = join(cluster.dir, 'work');
let target: S3Target;
let run: ReturnType<typeof clientOf>;

beforeAll(async () => {
  usePeers('rclone', 'restic', 'opentofu');
  mkdirSync(work);
  await control.startAll();
  target = { url: s3Url('worker-1'), key: await createKey('master-1') };
  run = clientOf(target, work);
});
afterAll(cluster.stop);

async function writeRandom(path: string, megabytes: number): Promise<void> {
  function* pieces(): Generator<Buffer> {
    for (let done = 0; done < megabytes; done++) yield randomBytes(1e6);
  }
  await pipeline(pieces(), createWriteStream(join(work, path)));
}

/** Resolves once the bucket has moved on by some states. */
async function busy(bucket: string): Promise<void> {
  const states = new Set<string>();
  await eventually(`${bucket} is being written`, async () => {
    states.add(await rootOf('worker-1', bucket));
    return states.size > 2 ? null : [...states];
  });
}

test('restic backs up and prunes while the leader and then a holder are killed', async () => {
  mkdirSync(join(work, 'data'));
  for (let n = 0; n < 60; n++) await writeRandom(`data/${n}`, 5);
  await run`restic init`;
  await control.lead('master-1');
  const backup = run`restic backup --pack-size 8 data`;
  await busy('restic');
  await cluster.signal('master-1', 'SIGKILL');
  await backup;
  await control.startAll();
  await control.lead('master-1');
  for (let n = 0; n < 60; n += 2) rmSync(join(work, `data/${n}`));
  await run`restic backup data`;
  const prune = run`restic forget --keep-last 1 --prune --max-unused 0 --pack-size 8`;
  await busy('restic');
  await cluster.signal('master-2', 'SIGKILL');
  await prune;
  expect((await run`restic check --read-data`).all).toMatch('no errors were found');
  await run`restic restore latest --target restored`;
  await run`diff -r data restored/data`;
  await control.startAll();
});

test('two OpenTofu runs with a lock file exclude each other', async () => {
  await sendS3(target, 'PUT /state');
  const waiting = `touch ${work}/begun; until [ -e ${work}/go ]; do sleep 0.1; done`;
  const config = `terraform {
  backend "s3" {
    bucket = "state"
    key = "live/state.json"
    use_lockfile = true
    skip_credentials_validation = true
    skip_requesting_account_id = true
    skip_metadata_api_check = true
  }
}
resource "terraform_data" "slow" {
  provisioner "local-exec" { command = "${waiting}" }
}`;
  const others = clientOf({ ...target, url: s3Url('master-2') }, work);
  for (const [folder, tofu] of [
    ['first', run],
    ['second', others],
  ] as const) {
    mkdirSync(join(work, folder));
    writeFileSync(join(work, folder, 'main.tf'), config);
    await tofu`tofu -chdir=${folder} init`;
  }
  const first = run`tofu -chdir=first apply -auto-approve`;
  await eventually('the first run has begun', () =>
    existsSync(join(work, 'begun')) ? null : 'no',
  );
  await expect(others`tofu -chdir=second apply -auto-approve`).rejects.toThrow(
    'Error acquiring the state lock',
  );
  writeFileSync(join(work, 'go'), '');
  await first;
  expect((await others`tofu -chdir=second plan`).all).toMatch('No changes');
  expect(xmlTexts(await sendS3(target, 'GET /state'), 'Key')).toEqual(['live/state.json']);
});

test("kubo reads a bucket's CAR", async () => {
  const files = { empty: Buffer.alloc(0), 'a/small': randomBytes(100), large: randomBytes(3e6) };
  const parts = [randomBytes(5_300_000), randomBytes(7)];
  await sendS3(target, 'PUT /for-kubo');
  await sendS3(target, 'PUT /for-kubo/folder/');
  for (const [key, body] of Object.entries(files))
    await sendS3(target, `PUT /for-kubo/${key}`, { body, headers: { 'x-amz-meta-n': key } });
  await uploadInParts(target, '/for-kubo/parts', parts);
  const cid = await rootOf('worker-1', 'for-kubo');
  writeFileSync(
    join(work, 'bucket.car'),
    (await must('worker-1', `GET /ipfs/${cid}?format=car`)).bytes,
  );
  const kubo = (...words: string[]) => ipfsIn(join(work, 'kubo'), ...words);
  await kubo('init', '--profile', 'test');
  await kubo('--offline', 'dag', 'import', join(work, 'bucket.car'));
  await kubo('--offline', 'get', cid, '-o', join(work, 'from-kubo'));
  for (const [key, body] of Object.entries({ ...files, parts: Buffer.concat(parts) }))
    expect(readFileSync(join(work, 'from-kubo', key)).equals(body), key).toBe(true);
  expect(existsSync(join(work, 'from-kubo/folder'))).toBe(true);
});

test('rclone syncs and checks 20,000 real files', async () => {
  const source = join(root, 'node_modules');
  const { stdout } =
    await run`rclone lsf --recursive --files-only --skip-links --exclude /.*/** ${source}`;
  const paths = stdout.split('\n').slice(0, 20_000);
  expect(paths).toHaveLength(20_000);
  writeFileSync(join(work, 'paths'), paths.join('\n'));
  await run`rclone copy --files-from-raw paths ${source} many`;
  await run`rclone sync --transfers 64 --retries 1 many bw:many`;
  expect((await run`rclone check many bw:many`).all).toMatch('20000 matching files');
  const before = await rootOf('worker-1', 'many');
  await run`rclone sync --checkers 32 many bw:many`;
  expect(await rootOf('worker-1', 'many')).toBe(before);
});

test('rclone syncs and checks one file of 6 GB', async () => {
  mkdirSync(join(work, 'large'));
  await writeRandom('large/file', largeMegabytes);
  await run`rclone sync --retries 1 large bw:large`;
  expect((await run`rclone check --download large bw:large`).all).toMatch('1 matching files');
}, 1_800_000);
