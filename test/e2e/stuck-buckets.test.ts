/** A bucket runs out of space, or loses a block. The commands that the agent names mend that. */
import { hash, randomBytes } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RecoveryPlan, Usage } from '#api/client/index.ts';
import { rawCode } from '#content/ipld/cid-text.ts';
import { createCluster, freePorts } from './cluster.ts';
import { runCommand } from './command.ts';
import { cidOfFile } from './folders.ts';
import { eventually } from './name-cluster.ts';
import { type Sending, send } from './requests.ts';
import { type S3Key, sendS3 } from './s3-requests.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

/** All requests go to the node that has no copy. */
const [endpoint, holder] = ['master-1', 'worker-1'];
const [port] = await freePorts(1);
const cluster = await createCluster({
  names: [endpoint, holder],
  configOf: (node) => ({
    ...(node === endpoint && { s3: { port } }),
    content: { storeBytesMax: 10e6 },
    index: { enabled: false },
  }),
});
let key: S3Key;

const ask = (request: string, sending?: Sending) =>
  send({ url: cluster.node(endpoint).url, token: cluster.token(endpoint) }, request, sending);

const put = (path: string, body: Buffer | string = '', signer = key) =>
  sendS3({ url: `http://127.0.0.1:${port}`, key: signer }, `PUT ${path}`, { body });

const createKey = async (fields = {}): Promise<S3Key> =>
  (await ask('POST /v1/api-tokens', { body: { scope: 'write', s3: true, ...fields } }))
    .json as never;

async function command(line: string, exit = 0): Promise<string> {
  const words = [...line.split(' '), '--data', cluster.node(endpoint).data];
  const ended = await runCommand(cluster.program, words);
  expect(ended.exit, ended.err).toBe(exit);
  return ended.out;
}

async function createBucket(name: string): Promise<void> {
  expect((await put(`/${name}`)).text).toBe('');
  await command(`pin add @${name} --min 1 --max 1 --on ${holder}`);
  await eventually('the other copy is gone', async () => {
    const { copies } = (await ask(`GET /v1/pins/@${name}`)).json;
    return (copies as unknown[]).length === 1 ? null : copies;
  });
}

beforeAll(async () => {
  cluster.startAll();
  await cluster.leader();
  await eventually('both nodes take copies', async () => {
    const { nodes } = (await ask('GET /v1/usage')).json as unknown as Usage;
    return nodes.filter(({ bytesFree }) => bytesFree).length === 2 ? null : nodes;
  });
  key = await createKey();
  await Promise.all(['full', 'harmed'].map(createBucket));
});
afterAll(cluster.stop);

test('a full store names the old versions, and the command that frees them', async () => {
  const large = () => randomBytes(4e6);
  for (const body of [large(), large()]) expect((await put('/full/a', body)).text).toBe('');
  expect(await command('usage')).toMatch(/@full +\d +4\.00 MB/);

  const advice = /Old versions of @full take .*4\.00 MB.*bellwether name set full --keep 1/;
  const refusal = { status: 507, text: expect.stringMatching(advice) };
  expect(await put('/full/a', large())).toMatchObject(refusal);
  const file = { body: large(), headers: { 'content-type': 'application/octet-stream' } };
  expect(await ask('PUT /v1/names/full/files/a', file)).toMatchObject(refusal);
  const limited = await put('/harmed/a', large(), await createKey({ only: 'harmed' }));
  expect(limited).toMatchObject({ status: 507, text: expect.not.stringContaining('@full') });

  expect(await command('name set full --keep 1')).toContain('versions go after 30 d');
  await eventually('the space is free', async () => {
    await command('gc');
    return (await put('/full/a', large())).text || null;
  });
});

test('lost blocks are named by their paths, and other keys stay writable', async () => {
  for (const path of ['a', 'deep/b', 'intact'])
    expect((await put(`/harmed/${path}`, `the bytes of ${path}`)).text).toBe('');
  const { cid } = (await ask('GET /v1/names/harmed')).json;
  const lostPins = async () =>
    ((await ask('GET /v1/recovery')).json as unknown as RecoveryPlan).pinsOnlyOnLost.first;
  expect(await lostPins()).not.toContain(`${cid} harmed`);
  for (const path of ['a', 'deep/b']) {
    const digest = create(0x12, hash('sha256', `the bytes of ${path}`, 'buffer'));
    storedBlocks(cluster.node(holder).data).overwrite(CID.createV1(rawCode, digest), 'rotten');
  }

  const verified = await command('pin verify @harmed', 1);
  expect(verified).toMatch(/blocks of:\n {2}\/a\n {2}\/deep\/b\nStart.*rm -r @harmed\/PATH/s);
  expect(await lostPins()).toContain(`${cid} harmed`);

  const written = { new: Buffer.from('new'), 'deep/large': randomBytes(200_000) };
  for (const [path, body] of Object.entries(written)) {
    expect((await put(`/harmed/${path}`, body)).text).toBe('');
    await command('gc');
  }
  expect(await command('pin verify @harmed', 1)).toContain('\n  /a\n  /deep/b\n');
  expect((await ask('GET /v1/pins/@harmed')).json.verified).toBe(0);
  expect(JSON.parse((await ask('GET /status')).text).replication.underReplicated).not.toBe(0);

  await command('rm @harmed/a');
  expect((await put('/harmed/deep/b', 'anew')).text).toBe('');
  const mended = `${(await ask('GET /v1/names/harmed')).json.cid}`;
  const stored = blocksOf(mended, [storedBlocks(cluster.node(holder).data)])?.map(String);
  for (const body of Object.values(written)) expect(stored).toContain(await cidOfFile(body));
  await command('pin verify @harmed');
});
