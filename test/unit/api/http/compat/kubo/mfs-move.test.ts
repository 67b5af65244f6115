import { text } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';
import { createEnginePlace } from '../../../../content/engine-fixture.ts';
import { useRpc } from './rpc.ts';

const place = await createEnginePlace();
afterAll(() => place.close());
const setUp = useRpc((await place.openHere('mfs')).engine);

test("unlike kubo's, mv removes its source if both parent folders have one name", async () => {
  const { files } = (await setUp()).ipfs;
  await files.write('/a/same/note', 'hello', { create: true, parents: true });
  await files.mkdir('/b/same', { parents: true });
  await files.mv('/a/same/note', '/b/same/note');
  expect(await text(files.read('/b/same/note'))).toBe('hello');
  await expect(files.stat('/a/same/note')).rejects.toThrow('does not exist');
});
