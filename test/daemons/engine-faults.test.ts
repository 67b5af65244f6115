/** The engine kubo on a real kubo: other people's pins, outages, limits and a change of engine. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ContentEngine } from '#content/api.ts';
import { blockKey, parseCid } from '#content/ipld/cid-text.ts';
import type { KuboLink } from '#content/stores/kubo/kubo-link.ts';
import { bytesOf, nobodysCid, pinHere, pinStatus, readAll } from '../conformance/content.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { embeddedBlocks } from '../e2e/stored-blocks.ts';
import { serve } from '../http-server.ts';
import { turnLinksIntoLists } from '../unit/content/old-stores.ts';
import { createFaultProxy } from './fault-proxy.ts';
import type { ForeignKubo } from './foreign-daemons.ts';
import { type Lab, linkTo, pinName } from './kubo-engines.ts';
import { add, type KuboStore, openKuboStore, poll, stateOf, v1 } from './kubo-store.ts';

let lab: Lab;
let kubo: ForeignKubo;
let engine: Awaited<ReturnType<Lab['engine']>>;
/** An embedded engine without a kubo. */
let plain: ContentEngine;
let ipfsAdd: KuboStore['ipfsAdd'];

const soon = { timeoutMs: 30_000 };
const pins = () => kubo.ipfs('pin', 'ls', '--type', 'recursive', '--names');

beforeAll(async () => {
  ({ lab, kubo, engine, plain, ipfsAdd } = await openKuboStore('kubo'));
});
afterAll(() => lab.close());

test("a user's pins are neither replaced nor removed, and ours does not rely on them", async () => {
  const named = await ipfsAdd(1, 600_000, '--cid-version=1', '--pin-name=mine');
  const direct = await ipfsAdd(2, 10, '--cid-version=1', '--pin=false');
  const dropped = await ipfsAdd(3, 10, '--cid-version=1');
  await kubo.ipfs('pin', 'add', '--recursive=false', direct);
  const later = await add(engine, 4);
  await kubo.ipfs('pin', 'add', later);
  for (const cid of [named, direct, dropped]) await pinHere(engine, cid);
  await kubo.ipfs('pin', 'rm', dropped);
  await kubo.ipfs('repo', 'gc');
  expect(await engine.verify(dropped)).toMatchObject({ blocks: 1 });
  for (const cid of [named, direct, dropped, later]) await engine.unpin(cid);
  const left = await kubo.ipfs('pin', 'ls', '--names');
  for (const line of [`${named} recursive mine`, `${direct} direct`, `${later} recursive`])
    expect(left).toContain(line);
  expect(left).not.toContain(pinName);
  // A timer reports the verification, and would otherwise do so during a later test.
  await poll(() => lab.events).toContainEqual({ type: 'content-rehashed' });
});

test('a pin that vanished is restored, with its blocks from another member', async () => {
  const cid = await add(plain, 5, 2_200_000);
  await pinHere(engine, cid);
  engine.setKubo({ state: 'down', why: 'held back' });
  await kubo.ipfs('pin', 'rm', cid);
  await kubo.ipfs('repo', 'gc');
  engine.setKubo(linkTo(kubo.url));
  await poll(pins).toContain(`${cid} recursive ${pinName}`);
  expect(lab.events).toContainEqual({ type: 'content-pin-lost', cid });
});

test('while kubo is down its copies are unavailable and stay; reads use other members', async () => {
  const cid = await add(plain, 7);
  await pinHere(engine, cid);
  const reported = pinStatus(engine, cid, ({ state }) => state === 'unavailable');
  engine.setKubo({ state: 'down', why: 'kubo is stopped' });
  expect((await reported).lastError).toBe('unavailable: kubo is stopped');
  const down = { code: 'unavailable', message: 'kubo is stopped' };
  await expect(add(engine, 8)).rejects.toMatchObject(down);
  await expect(engine.verify(cid)).rejects.toMatchObject(down);
  await expect(engine.unpin(cid)).rejects.toMatchObject(down);
  expect(await engine.usage()).toMatchObject({ bytesFree: 0 });
  expect(await readAll(engine.cat(cid, '', soon))).toEqual(bytesOf(7, 1000));
  const back = pinStatus(engine, cid, ({ state }) => state !== 'unavailable');
  engine.setKubo(linkTo(kubo.url));
  expect(await back).toMatchObject({ state: 'pinned', attempts: 0 });
});

test('a migrated copy waits for a kubo that starts, and never counts as failed', async () => {
  const own = await lab.kubo('migrant');
  const old = await lab.engine('migrant', 'kubo', linkTo(own.url));
  const cid = await add(old, 21, 2_500_000);
  await old.stop();
  turnLinksIntoLists(join(lab.base, 'migrant/kubo'));
  const node = await lab.engine('migrant', 'kubo', { state: 'starting', why: 'kubo is starting' });
  expect(await node.pinsOf([cid])).toMatchObject([{ state: 'queued', attempts: 0 }]);
  node.setKubo(linkTo(own.url));
  await poll(() => node.pinsOf([cid])).toMatchObject([{ state: 'pinned', attempts: 0 }]);
  await node.stop();
  await own.end();
});

test('replies of kubo that are cut off are errors, and no copy counts as lost', async () => {
  const cid = await add(engine, 9);
  const proxy = await serve(async ({ url = '' }, response) => {
    const answer = await fetchAsOwner(`${kubo.url}${url}`, { method: 'POST' });
    const body = Buffer.from(await answer.arrayBuffer());
    response.statusCode = answer.status;
    if (!/pin\/ls|block\/get/.test(url)) response.end(body);
    else response.write(body.subarray(0, body.length / 2), () => response.destroy());
  });
  lab.events.length = 0;
  engine.setKubo(linkTo(proxy.url));
  await expect(engine.verify(cid)).rejects.toMatchObject({ code: 'unavailable' });
  await poll(() => JSON.stringify(lab.events)).toContain('pin/ls');
  expect(new Set((await engine.pins()).map(({ state }) => state))).toEqual(new Set(['pinned']));
  expect(new Set(lab.events.map(({ type }) => type))).toEqual(new Set(['content-failure']));
  engine.setKubo(linkTo(kubo.url));
  await proxy.close();
  await engine.verify(cid);
});

test("a node without a kubo pins what only another member's kubo has", async () => {
  const cid = v1(await ipfsAdd(10, 900_000));
  expect(await pinHere(plain, cid)).toMatchObject({ blocks: 5 });
  expect(await stateOf(engine, cid)).toBeUndefined();
});

test("a pin is fetched from the IPFS network through a member's kubo; a read is not", async () => {
  const stranger = await lab.kubo('stranger');
  const cid = v1(await stranger.ipfs('add', '-Q', join(lab.base, 'file-1'), '-s', 'size-99999'));
  await kubo.ipfs(
    'swarm',
    'connect',
    `/ip4/127.0.0.1/tcp/${stranger.swarm}/p2p/${stranger.peerId}`,
  );
  engine.setKubo(linkTo(kubo.url, true));
  await expect(readAll(plain.cat(cid, '', soon))).rejects.toMatchObject({ code: 'unavailable' });
  await pinHere(plain, cid);
  expect((await readAll(plain.cat(cid, '', soon))).equals(bytesOf(1, 600_000))).toBe(true);
  await stranger.end();
  engine.setKubo(linkTo(kubo.url));
});

test("the blocks of a large DAG are read from a local kubo's files", async () => {
  const cid = v1(await ipfsAdd(31, 3_000_000));
  const proxy = await createFaultProxy(kubo.url);
  engine.setKubo(linkTo(proxy.url));
  expect((await pinHere(engine, cid)).blocks).toBe(13);
  const read = proxy.asked.filter(({ path }) => path.includes('block/get'));
  const keyOf = (text = '') => blockKey(parseCid(text, 'cid'));
  const keys = new Set(read.map(({ path }) => keyOf(/arg=(\w+)/.exec(path)?.[1])));
  expect(keys).toEqual(new Set([keyOf(cid)]));
  engine.setKubo(linkTo(kubo.url));
  await proxy.close();
});

test('kubo fetches a large DAG from its peers itself, and the proofs agree', async () => {
  const peer = await lab.kubo('peer');
  await kubo.ipfs('swarm', 'connect', `/ip4/127.0.0.1/tcp/${peer.swarm}/p2p/${peer.peerId}`);
  const file = join(lab.base, 'large');
  writeFileSync(file, bytesOf(15, 1_500_000));
  const cid = v1(await peer.ipfs('add', '-Q', '-w', file));
  const proxy = await createFaultProxy(kubo.url);
  // The files of another kubo prove nothing, although they hold the same blocks.
  engine.setKubo({ ...linkTo(proxy.url, true), folder: peer.folder } as KuboLink);
  const status = await pinHere(engine, cid);
  expect(status.blocks).toBe(8);
  // Every block is read from kubo and hashed, and the agent writes none but the root.
  expect(proxy.asked.filter(({ path }) => path.includes('dag/import')).length).toBeLessThan(2);
  const read = proxy.asked.filter(({ path }) => path.includes('block/get'));
  expect(
    new Set(
      read.map(({ path }) => parseCid(/arg=(\w+)/.exec(path)?.[1] ?? '', 'cid')).map(blockKey),
    ).size,
  ).toBe(8);
  engine.setKubo(linkTo(kubo.url));
  await Promise.all([proxy.close(), peer.end()]);
  expect(await pinHere(plain, cid)).toMatchObject({ blocks: 8, bytesDone: status.bytesDone });
  for (let i = 0; i < 8; i++)
    expect(await engine.prove(cid, i, 'nonce')).toBe(await plain.prove(cid, i, 'nonce'));
});

test("if kubo's peers lack a DAG, it comes from the members", async () => {
  const cid = await add(plain, 16, 1_500_000);
  engine.setKubo(linkTo(kubo.url, true));
  expect(await pinHere(engine, cid)).toMatchObject({ blocks: 3, attempts: 0 });
  engine.setKubo(linkTo(kubo.url));
});

test("content beyond kubo's StorageMax is refused, unless kubo has it already", async () => {
  const there = v1(await ipfsAdd(11, 3_000_000));
  const large = await add(plain, 12, 3_000_000);
  const size = Number(/RepoSize:\s+(\d+)/.exec(await kubo.ipfs('repo', 'stat', '-s'))?.[1]);
  await kubo.ipfs('config', 'Datastore.StorageMax', `${size + 1_000_000}B`);
  await poll(async () => (await engine.usage()).bytesFree).toBeLessThan(2_000_000);
  const failed = pinStatus(engine, large, ({ state }) => state === 'failed');
  engine.pin(large);
  expect((await failed).lastError).toMatch(
    new RegExp(`^disk-full: 30\\d{5} bytes do not fit: .*StorageMax is ${size + 1_000_000}$`),
  );
  await engine.unpin(large);
  await expect(add(engine, 18, 3_000_000)).rejects.toThrow('Datastore.StorageMax');
  await pinHere(engine, there);
  await kubo.ipfs('config', 'Datastore.StorageMax', '10GB');
});

test('a change of engine moves the copies, also after an interruption, and back', async () => {
  const own = await lab.kubo('mover');
  const stored = embeddedBlocks(join(lab.base, 'mover')).keys;
  const first = await lab.engine('mover', 'embedded', null);
  const cids = [await add(first, 13, 2_500_000), await add(first, 14)];
  const dead = pinStatus(first, nobodysCid(1), ({ state }) => state === 'unavailable');
  first.pin(nobodysCid(1));
  await dead;
  await first.stop();
  // The migration makes the pins of such a store unfinished, and no attempt runs in an old store.
  turnLinksIntoLists(join(lab.base, 'mover'));
  const moved = () => lab.events.filter(({ type }) => type === 'content-engine-changed');

  // This kubo takes the blocks but never confirms a pin, so no old copy may be freed.
  const refusing = await serve(async (request, response) => {
    const { url = '', headers } = request;
    if (url.includes('pin/add')) return void response.destroy();
    const body = await readAll(request);
    const type = { 'content-type': headers['content-type'] ?? 'text/plain' };
    const answer = await fetch(`${own.url}${url}`, { method: 'POST', headers: type, body });
    response.writeHead(answer.status).end(Buffer.from(await answer.arrayBuffer()));
  });
  const broken = await lab.engine('mover', 'kubo', linkTo(refusing.url));
  await poll(async () => (await broken.pinsOf(cids))[0]?.lastError).toContain('pin/add');
  await broken.stop();
  await refusing.close();
  expect(stored()).toHaveLength(5);

  const second = await lab.engine('mover', 'kubo', linkTo(own.url));
  await poll(moved).toEqual([{ type: 'content-engine-changed', copies: 2 }]);
  expect(stored()).toEqual([]);
  for (const cid of cids) expect(await own.ipfs('pin', 'ls', '--names', cid)).toContain(pinName);
  await second.stop();

  const third = await lab.engine('mover', 'embedded', linkTo(own.url));
  await poll(moved).toHaveLength(2);
  expect(await own.ipfs('pin', 'ls', '--names')).not.toContain(pinName);
  await own.end();
  expect(await readAll(third.cat(cids[1] ?? '', '', soon))).toEqual(bytesOf(14, 1000));
  expect(await third.verify(cids[0] ?? '')).toMatchObject({ blocks: 4 });
});
