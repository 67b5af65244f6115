/** Which of the waiting edits share a state. */
import { expect, test } from 'vitest';
import { changesMax } from '#base/wire/files/edit-message.ts';
import type { AttributedEdit } from '#base/wire/files/edit-protocol.ts';
import { batchBytesMax } from '#files/names/edit/queue.ts';
import { keyed, put, startNode } from './test-node.ts';

const large = put('x', { blocks: [{ cid: 'x', bytes: new Uint8Array(batchBytesMax) }] });
const long = put('x', { changes: Array(changesMax).fill({ type: 'mkdir', path: 'x' }) });

test.each<[string, AttributedEdit[], number[]]>([
  ['edits with different keys or none', [put('x'), put('y'), keyed('z'), keyed('w', 'w')], [4]],
  ['a repeat of a key', [keyed('x'), put('y'), keyed('x')], [2, 1]],
  [
    'an edit that expects a version',
    [put('x'), put('y', { expectedVersion: 11 }), put('z')],
    [1, 2],
  ],
  ['too many bytes', [large, put('y')], [1, 1]],
  ['too many changes', [long, long, put('y')], [2, 1]],
])('the batches of %s', (_, edits, sizes) => {
  const node = startNode();
  expect(node.take(edits)()).toMatchObject(edits.map(() => ({ moved: true })));
  expect(node.sent('tree.apply').map((batch) => batch.edits.length)).toEqual(sizes);
});

test('a name has one batch at a time', () => {
  const node = startNode();
  node.hold('prepare');
  const replies = [...'xyz'].map((path) => node.take([put(path)]));
  node.release();
  expect(replies.map((reply) => reply())).toMatchObject([
    [{ cid: 'sx' }],
    [{ cid: 'sxyz' }],
    [{ cid: 'sxyz' }],
  ]);
});
