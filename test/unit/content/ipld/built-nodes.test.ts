/** An import fails, and stores no root, if the encoder of dag-pb writes something else than asked. */
import type { PBNode } from '@ipld/dag-pb';
import { expect, test, vi } from 'vitest';
import { importUnixfs } from '#content/ipld/unixfs-import.ts';
import { entriesOf } from '../../../conformance/content.ts';

const fault = vi.hoisted(() => ({ spoil: (node: PBNode): PBNode => node }));

vi.mock('@ipld/dag-pb', async (original) => {
  const real = await original<typeof import('@ipld/dag-pb')>();
  return { ...real, encode: (node: PBNode) => real.encode(fault.spoil(node)) };
});

const withByte =
  (at: number, byte: number) =>
  (node: PBNode): PBNode => ({ ...node, Data: node.Data?.with(at, byte) ?? new Uint8Array() });

test.each<[string, (node: PBNode) => PBNode]>([
  ['a lost link', (node) => ({ ...node, Links: node.Links.slice(1) })],
  ['links in another order', (node) => ({ ...node, Links: node.Links.toReversed() })],
  ['another type', withByte(1, 1)],
  ['another size of the node', withByte(3, 0x85)],
  ['another size of a child', withByte(-1, 9)],
  ['data that is cut off', withByte(-1, 0x80)],
])('%s fails the import', async (_, spoil) => {
  const put = vi.fn(async () => undefined);
  const add = () => importUnixfs(put, entriesOf({ f: Buffer.alloc(2 ** 20 + 1) }), () => undefined);
  fault.spoil = spoil;
  await expect(add()).rejects.toMatchObject({
    code: 'internal',
    message: expect.stringContaining('built wrongly'),
  });
  expect(put).toHaveBeenCalledTimes(2);
  fault.spoil = (node) => node;
  await expect(add()).resolves.toMatchObject({ bytes: 2 ** 20 + 1 });
});
