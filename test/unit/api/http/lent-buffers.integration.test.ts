/** Downloads from a real content thread, which reuses the buffers of the blocks that were sent. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { bytesOf } from '../../../conformance/content.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { useGateways } from './gateway/public/gateway.ts';

const gatewayOf = useGateways();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.open('lender');
const blocksEach = 12;

async function setUp() {
  const { agent, gateway, publish } = gatewayOf();
  const blocks: Uint8Array[] = [];
  agent.reads.block = async (where) => {
    const block = await engine.block(where, { timeoutMs: 1000 });
    if (block.length >= 2 ** 20) blocks.push(block);
    return block;
  };
  const port = await gateway.listen();
  async function download(seed: number) {
    const bytes = bytesOf(seed, blocksEach * 2 ** 20);
    const entry = { path: 'file', content: Readable.from([Buffer.from(bytes)]) };
    const { cid } = await engine.add(Readable.from([entry]), () => undefined);
    await publish(`file-${seed}`, cid);
    const asked = get(`http://127.0.0.1:${port}/ipfs/${cid}?filename=a.zip`, { agent: false });
    const [response] = (await once(asked, 'response')) as [IncomingMessage];
    return { bytes, response };
  }
  return { agent, blocks, download };
}

test('buffers go back once they are sent, and a stalled download keeps its own', async () => {
  const { blocks, download } = await setUp();
  const stalled = await download(1);
  for (const { bytes, response } of [await download(2), await download(3), stalled])
    expect((await buffer(response)).equals(bytes)).toBe(true);
  // A buffer that has moved to another thread is empty here.
  await expect
    .poll(() => blocks.map(({ length }) => length))
    .toEqual(Array(3 * blocksEach).fill(0));
});

test('a block that is missing after the first cuts the download', async () => {
  const { agent, download } = await setUp();
  const { block } = agent.reads;
  let left = 5;
  agent.reads.block = (where) =>
    left-- > 0 ? block(where) : Promise.reject(new AgentError('unavailable', 'nobody has it'));
  await expect(buffer((await download(4)).response)).rejects.toThrow('aborted');
});
