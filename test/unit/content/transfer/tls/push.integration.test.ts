/** Blocks that a member sends to the other holders while it adds content. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  createFrameReader,
  encodeEntries,
  encodeNumber,
  frameTypes,
} from '#content/transfer/tls/frames.ts';
import { smallFileAdd } from '#content/transfer/transport.ts';
import { bytesOf, entriesOf, readAll } from '../../../../conformance/content.ts';
import { rawBlock } from '../../dag-blocks.ts';
import {
  createEnginePlace,
  distinctBlocks,
  type EngineFixture,
  meet,
  type Open,
  whenAll,
} from '../../engine-fixture.ts';
import { frame, scriptedPeer } from './scripted-peer.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const ignore = () => undefined;
const patience = { timeout: 10_000 };
const cat = ({ engine }: Open, cid: string) => readAll(engine.cat(cid, '', { timeoutMs: 10_000 }));
const limited = { storeBytesMax: 1e8 };
/** Includes the blocks that are not flushed yet. */
const bytesIn = async ({ engine }: Open) =>
  limited.storeBytesMax - (await engine.usage()).bytesFree;
const pushFrame = (add: number, { cid, bytes }: ReturnType<typeof rawBlock>) =>
  frame(frameTypes.push, encodeNumber(add), encodeEntries([{ code: 0, cid }]), bytes);

async function pin({ engine }: Open, cid: string) {
  const pinned = whenAll(engine, [cid], ({ state }) => state === 'pinned');
  await engine.pin(cid);
  await pinned;
}

/** Connects a scripted member, and waits until the node has answered it. */
async function connectedPeer(node: Open) {
  const peer = await scriptedPeer();
  node.engine.setProviders([peer.provider]);
  const { socket, closed } = await peer.dial(node);
  const frames = createFrameReader();
  const answered = () =>
    new Promise<void>((resolve) => {
      socket.on('data', function onData(chunk: Buffer) {
        if (!frames.push(chunk).some(({ type }) => type === frameTypes.presences)) return;
        socket.off('data', onData).pause();
        resolve();
      });
      socket.resume();
      socket.write(frame(frameTypes.wants, encodeEntries([{ code: 0, cid: rawBlock('x').cid }])));
    });
  await answered();
  return { peerId: peer.provider.peerId, socket, closed, answered };
}

test('a holder has blocks before the add ends, and pins them without the source', async () => {
  const source = await place.openHere('source');
  const holder = await place.openHere('holder', limited);
  meet(source, holder);
  // Reading connects the two.
  await cat(holder, (await source.engine.add(entriesOf({ a: bytesOf(9, 10) }), ignore)).cid);
  const content = bytesOf(1, 3 * 2 ** 20);
  async function* halves() {
    yield content.subarray(0, 2 * 2 ** 20);
    await vi.waitFor(async () => expect(await bytesIn(holder)).toBeGreaterThan(0), patience);
    yield content.subarray(2 * 2 ** 20);
  }
  async function* entries() {
    yield { path: 'file', content: halves() };
  }
  const copyTo = [holder.engine.provider().peerId];
  const { cid } = await source.engine.add(entries(), ignore, undefined, copyTo);
  await vi.waitFor(
    async () => expect(await bytesIn(holder)).toBeGreaterThan(content.length),
    patience,
  );
  expect(await holder.engine.pinsOf([cid])).toEqual([]);
  await source.stop();
  await pin(holder, cid);
  await holder.stop();
  expect((await cat(await place.openHere('holder'), cid)).equals(content)).toBe(true);
});

test('a pushed small file is stored only once it is pinned', async () => {
  const node = await place.openHere('node', limited);
  const { socket, answered } = await connectedPeer(node);
  const file = rawBlock('a small file');
  socket.write(pushFrame(smallFileAdd, file));
  await answered();
  expect(await bytesIn(node)).toBe(0);
  await pin(node, `${file.cid}`);
  await node.stop();
  expect(`${await cat(await place.openHere('node'), `${file.cid}`)}`).toBe('a small file');
});

test.each([smallFileAdd, 7])(
  'a member that pushes a wrong block of add %i is dropped',
  async (add) => {
    const node = await place.openHere('node', limited);
    const { socket, closed } = await connectedPeer(node);
    socket.resume().write(pushFrame(add, { ...rawBlock('right'), bytes: Buffer.from('wrong') }));
    await closed;
    expect(await bytesIn(node)).toBe(0);
  },
);

test('pushed blocks survive a collection, but not one after a restart', async () => {
  const node = await place.openHere('node', limited);
  const { socket } = await connectedPeer(node);
  socket.write(pushFrame(7, rawBlock('one of many')));
  await vi.waitFor(async () => expect(await bytesIn(node)).toBe(11), patience);
  // Any add flushes the store.
  await node.engine.add(entriesOf({ empty: new Uint8Array() }), ignore);
  await node.engine.collectGarbage([]);
  expect(await bytesIn(node)).toBe(11);
  await node.stop();
  const restarted = await place.openHere('node', limited);
  await restarted.engine.collectGarbage([]);
  expect(await bytesIn(restarted)).toBe(0);
});

test('a holder that reads nothing does not hold up the add, and is sent only a part', async () => {
  const node = await place.openHere('node', limited);
  const { peerId, socket, answered } = await connectedPeer(node);
  async function* entries() {
    yield { path: 'file', content: distinctBlocks(48) };
  }
  expect(await node.engine.add(entries(), ignore, undefined, [peerId])).toMatchObject({
    blocks: 49,
  });
  await answered();
  expect(socket.bytesRead).toBeGreaterThan(2 ** 20);
  expect(socket.bytesRead).toBeLessThan(24 * 2 ** 20);
});
