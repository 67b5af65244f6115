/** Who gets onto the content port, and what becomes of a member that misbehaves there. */
import { once } from 'node:events';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  createFrameReader,
  decodeEntries,
  encodeEntries,
  frameTypes,
  wantKinds,
} from '#content/transfer/tls/frames.ts';
import { bytesOf, entriesOf, readAll } from '../../../../conformance/content.ts';
import { rawBlock } from '../../dag-blocks.ts';
import { createEnginePlace, type EngineFixture, type Open } from '../../engine-fixture.ts';
import { frame, scriptedPeer } from './scripted-peer.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const content = bytesOf(1, 100_000);
const add = async ({ engine }: Open, bytes = content) =>
  (await engine.add(entriesOf({ f: bytes }), () => undefined)).cid;
const cat = ({ engine }: Open, cid: string) => readAll(engine.cat(cid, '', { timeoutMs: 10_000 }));
const patience = { timeout: 10_000 };

test('a member with another network key is refused', async () => {
  const node = await place.openHere('a');
  const peer = await scriptedPeer('ab'.repeat(32));
  node.engine.setProviders([peer.provider]);
  await expect(peer.dial(node)).rejects.toThrow();
  await vi.waitFor(
    () => expect(node.refused).toMatchObject([{ code: 'handshake-failed' }]),
    patience,
  );
});

test("a peer that shows a member's public key without the private one is refused", async () => {
  const node = await place.openHere('a');
  const peer = await scriptedPeer();
  node.engine.setProviders([peer.provider]);
  await Promise.allSettled([peer.dial(node, await generateKeyPair('Ed25519'))]);
  await vi.waitFor(
    () => expect(node.refused).toMatchObject([{ code: 'handshake-failed' }]),
    patience,
  );
});

test('a peer that is no member gets no block', async () => {
  const node = await place.openHere('a');
  await add(node, Buffer.from('secret'));
  const peer = await scriptedPeer();
  const { socket, closed } = await peer.dial(node);
  const received: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => received.push(chunk)).resume();
  socket.write(frame(frameTypes.wants, encodeEntries([{ code: 1, cid: rawBlock('secret').cid }])));
  await closed;
  expect(received).toEqual([]);
  expect(node.refused).toMatchObject([{ code: 'not-a-member', peer: peer.provider.peerId }]);
});

test('a member is served until it is revoked, and is then disconnected', async () => {
  const node = await place.openHere('a');
  await add(node, Buffer.from('shared'));
  const peer = await scriptedPeer();
  node.engine.setProviders([peer.provider]);
  const { socket, closed } = await peer.dial(node);
  socket.write(frame(frameTypes.wants, encodeEntries([{ code: 1, cid: rawBlock('shared').cid }])));
  expect(`${await once(socket.resume(), 'data')}`).toMatch(/shared$/);
  node.engine.setProviders([]);
  await closed;
});

test.each([
  ['a wrong block', (entry: Buffer) => frame(frameTypes.block, entry, Buffer.from('wrong'))],
  ['an endless block', () => Buffer.from('04ffffffff', 'hex')],
  ['a malformed frame', () => frame(frameTypes.presences, Buffer.from('01', 'hex'))],
])('a member that sends %s is dropped, and another one is asked', async (_, answer) => {
  const source = await place.openHere('source');
  const reader = await place.openHere('reader');
  const cid = await add(source);
  const other = await add(source, Buffer.from('other'));
  const peer = await scriptedPeer();
  source.engine.setProviders([reader.engine.provider()]);
  reader.engine.setProviders([peer.provider]);
  const { socket, closed } = await peer.dial(reader);
  const frames = createFrameReader();
  const greeted = Promise.withResolvers<void>();
  socket.on('data', (chunk: Buffer) => {
    for (const { type, body } of frames.push(chunk)) {
      if (type === frameTypes.presences) greeted.resolve();
      for (const want of type === frameTypes.wants ? decodeEntries(body) : []) {
        const entry = encodeEntries([{ code: 1, cid: want.cid }]);
        if (`${want.cid}` !== cid) continue;
        if (wantKinds[want.code] === 'have') socket.write(frame(frameTypes.presences, entry));
        if (wantKinds[want.code] !== 'block') continue;
        reader.engine.setProviders([peer.provider, source.engine.provider()]);
        // Reading other content connects the reader to the source.
        void cat(reader, other).then(() => socket.write(answer(entry)));
      }
    }
  });
  socket
    .resume()
    .write(frame(frameTypes.wants, encodeEntries([{ code: 0, cid: rawBlock('x').cid }])));
  await greeted.promise;
  expect((await cat(reader, cid)).equals(content)).toBe(true);
  await closed;
});
