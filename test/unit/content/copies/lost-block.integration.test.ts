/** A pin whose lost block nobody has is not hashed again at each attempt. */
import { Readable } from 'node:stream';
import { decode } from '@ipld/dag-pb';
import { afterAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { embeddedBlocks } from '../../../e2e/stored-blocks.ts';
import { createEnginePlace, whenAll } from '../engine-fixture.ts';

const place = await createEnginePlace();
afterAll(() => place.close());

/** The second file is lost. The first is rotten, so the store reports when it is read. */
async function damagedPin(name: string, backoffMsMax: number) {
  const { engine, dir, damage } = await place.openHere(name, { backoffMsMax });
  const entries = ['top/a', 'top/b'].map((path) => {
    return { path, content: Readable.from([Buffer.from(path)]) };
  });
  const { cid } = await engine.add(Readable.from(entries), () => undefined);
  const bytes = await engine.block({ cid, root: cid });
  const [first, second] = decode(bytes).Links.map(({ Hash }) => Hash);
  const readAfter: number[] = [];
  engine.onPinChange(({ attempts, state }) => {
    if (state === 'unavailable' && damage.length > 1) readAfter.push(attempts);
  });
  for (const file of [first, second])
    embeddedBlocks(dir).overwrite(present(file, 'a file'), 'rotten');
  await expect(engine.block({ cid: `${second}`, root: cid })).rejects.toThrow('no provider has');
  return { engine, cid, bytes, damage, readAfter };
}

test('only the tenth attempt reads the other blocks', async () => {
  const { engine, cid, readAfter } = await damagedPin('attempts', 50);
  await whenAll(engine, [cid], ({ attempts }) => attempts >= 10);
  expect(readAfter[0]).toBe(10);
});

test("an editor's request is answered without reading them", async () => {
  const { engine, cid, bytes, damage } = await damagedPin('prepared', 60_000);
  await engine.prepare({ cid, blocks: [{ cid, bytes }], lease: { name: 'home', index: 1 } });
  expect(damage).toHaveLength(1);
});
