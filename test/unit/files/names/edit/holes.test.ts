/** When the editor lets a state inherit damaged files. */
import { expect, test } from 'vitest';
import { copyOf, made, put, startNode, type World } from './test-node.ts';

function damagedNode(world: Partial<World> = {}) {
  const node = startNode(world);
  node.answers['tree.holes'] = () => ['lost'];
  node.answers.prepare = ({ request }) =>
    copyOf('unavailable', { attempts: 2, lacksOnlyHoles: request.holes?.includes('lost') });
  function edit(path: string) {
    const outcomes = node.take([put(path)]);
    node.pass(100);
    return outcomes()?.[0];
  }
  return { node, edit };
}

test('one search serves later edits, whose entries name the holders with holes', () => {
  const { node, edit } = damagedNode();
  expect([edit('x'), edit('y')]).toEqual([made('sx'), made('sxy', 12)]);
  expect(node.sent('tree.holes')).toHaveLength(1);
  for (const fields of [{ withHoles: ['a', 'b'], failing: [] }, { bytes: null }])
    expect(node.entries()[1]).toContainEqual(expect.objectContaining(fields));
});

test('what an edit writes is never a hole', () => {
  expect(damagedNode().edit('lost')).toMatchObject({ code: 'unavailable' });
});

test('the holes end once a holder has a state whole', () => {
  const { node, edit } = damagedNode();
  edit('x');
  node.answers.prepare = () => copyOf('pinned');
  for (const path of ['y', 'z']) edit(path);
  expect(node.sent('prepare').at(-1)?.request).not.toHaveProperty('holes');
});
