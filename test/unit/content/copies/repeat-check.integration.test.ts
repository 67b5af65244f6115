/** Damage on the disk to a block that was read often enough to be checked by its GMAC. */
import { readFileSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { afterAll, expect, test, vi } from 'vitest';
import { blockKey, matchesKey, parseCid } from '#content/ipld/cid-text.ts';
import { blockFileOf } from '#content/stores/embedded/block-files.ts';
import { bytesOf } from '../../../conformance/content.ts';
import { createEnginePlace, meet, type Open } from '../engine-fixture.ts';

vi.mock('#content/ipld/cid-text.ts', { spy: true });

const place = await createEnginePlace();
afterAll(() => place.close());
const bytes = Buffer.from(bytesOf(1, 2 ** 20));

function add({ engine }: Open): Promise<{ cid: string }> {
  const entry = { path: 'file', content: Readable.from([Buffer.from(bytes)]) };
  return engine.add(Readable.from([entry]), () => undefined);
}

test.each([
  ['a flipped bit', () => Buffer.from(bytes).fill(bytes.readUInt8(500_000) ^ 1, 500_000, 500_001)],
  ['a lost end', () => bytes.subarray(0, -1)],
])('%s is noticed, and only the right bytes are served', async (name, damaged) => {
  const node = await place.openHere(name);
  const { cid } = await add(node);
  const file = blockFileOf(node.dir, blockKey(parseCid(cid, 'cid')));
  const read = (timeoutMs = 10_000) => node.engine.block({ cid, root: cid }, { timeoutMs });
  await read();
  await read();
  vi.mocked(matchesKey).mockClear();
  expect(bytes.equals(await read())).toBe(true);
  expect(matchesKey).not.toHaveBeenCalled();

  writeFileSync(file, damaged());
  await expect(read(50)).rejects.toMatchObject({ code: 'unavailable' });
  expect(matchesKey).toHaveBeenCalled();
  const detail = expect.stringContaining(`${file} does not match its hash`);
  expect(node.damage).toEqual([{ what: 'block', detail }]);

  const peer = await place.openHere(`peer after ${name}`);
  await add(peer);
  meet(node, peer);
  expect(bytes.equals(await read())).toBe(true);
  await expect.poll(() => bytes.equals(readFileSync(file))).toBe(true);
});
