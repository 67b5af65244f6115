/** How a forwarder passes edits to an editor, and what it does if the editor fails. */
import { describe, expect, test } from 'vitest';
import { notMade, unknownOutcome } from '#files/names/edit/queue.ts';
import { failing, made, put, startNode, type TestNode, type World } from './test-node.ts';

const startForwarder = (world: Partial<World> = {}) => startNode({ holders: 'bc', ...world });
const editorsOf = (node: TestNode) => node.sent('take').map(({ to }) => to);

test.each<[string, Partial<World>, string]>([
  ['the first holder', {}, 'by b'],
  ['the leader, if it is a holder', { leader: 'c' }, 'by c'],
  ['no holder that is unreachable', { unreachable: 'b' }, 'by c'],
  ['this node, if it reaches no holder', { unreachable: 'bc' }, 'sx'],
  ['this node, if it is the first holder', { holders: 'ab' }, 'sx'],
])('the editor is %s', (_, world, cid) => {
  expect(startForwarder(world).edit(put('x'))()).toMatchObject({ cid });
});

test('an acknowledgement waits until this node has applied the edit', () => {
  const node = startForwarder();
  node.hold('catalog.catchUp');
  expect(node.edit(put('x'))()).toEqual(made('by b', 10));
  node.answers.take = () => ({ outcomes: [made('new', 11)] });
  const outcome = node.edit(put('y'));
  expect(outcome()).toBeUndefined();
  node.release();
  expect(outcome()).toEqual(made('new', 11));
});

test("the editor's refusal is final, and needs no entry", () => {
  const node = startForwarder();
  const refusal = notMade('x is missing', 'not-found');
  node.answers.take = () => ({ outcomes: [refusal] });
  expect(node.edit(put('x'))()).toEqual(refusal);
  expect(node.entries()).toEqual([]);
});

test('an edit that comes back is forwarded to the current holders, under a new ticket', () => {
  const node = startForwarder();
  node.answers.take = ({ to }) => {
    Object.assign(node.world, { holders: 'c', committedIndex: 20 });
    return { outcomes: [to === 'b' ? null : made('by c')] };
  };
  expect(node.edit(put('x'))()).toEqual(made('by c'));
  expect(node.sent('take').map(({ request }) => request.ticket)).toEqual([
    { id: 'a/1/1', since: 10 },
    { id: 'a/1/2', since: 20 },
  ]);
  expect(node.entries()).toEqual([]);
});

describe.each<[string, (node: TestNode) => unknown]>([
  ['fails', failing('timeout')],
  ['leaves out an edit', () => [made('partial')]],
  ['does not know an outcome', () => [made('partial'), unknownOutcome('no answer')]],
  [
    'becomes unreachable',
    (node) => {
      node.world.unreachable = 'b';
      node.hold('take', () => editorsOf(node).at(-1) === 'b');
    },
  ],
])('if the editor %s,', (_, answerOf) => {
  function passTwo(propose: TestNode['answers']['propose']) {
    const node = startForwarder();
    node.answers.propose = propose;
    node.answers.take = ({ to }) => ({
      outcomes: to === 'b' ? (answerOf(node) as []) : [made('by c')],
    });
    node.hold('query');
    const replies = [node.edit(put('x')), node.edit(put('y'))];
    node.release();
    node.pass(200);
    return { node, outcomes: replies.map((reply) => reply()) };
  }

  test('only the edits that the log does not have go to the next holder', () => {
    const value = { made: [{ ...made('by b'), places: [1] }], isSettled: true };
    const { node, outcomes } = passTwo(() => ({ ok: true, index: 12, version: null, value }));
    expect(outcomes).toEqual([made('by c'), made('by b')]);
    expect(node.entries()).toEqual([[{ type: 'edit.settle', id: 'a/1/1', since: 10 }]]);
    expect(node.sent('take')[1]?.request.edits).toMatchObject([{ edit: put('x') }]);
  });

  test.each<[string, TestNode['answers']['propose']]>([
    ['gives no answer', failing('no-quorum')],
    ['refuses to settle', () => ({ ok: false, index: 12, code: 'conflict', detail: '' })],
  ])('and the log %s, no edit is forwarded again', (_, propose) => {
    const { node, outcomes } = passTwo(propose);
    expect(outcomes).toMatchObject([{ code: 'outcome-unknown' }, { code: 'outcome-unknown' }]);
    expect(editorsOf(node)).toEqual(['b']);
  });
});

test.each([
  ['b', 'c', ['b', 'c']],
  ['b', null, ['b']],
  ['d', 'c', ['b']],
])('while b is silent and the lead goes from %s to %s, the editors are %j', (from, to, editors) => {
  const node = startForwarder({ leader: from });
  const value = { made: [], isSettled: true };
  node.answers.propose = () => ({ ok: true, index: 12, version: null, value });
  node.hold('take', () => editorsOf(node).at(-1) === 'b');
  node.edit(put('x'));
  node.world.leader = to;
  node.pass(200);
  expect(editorsOf(node)).toEqual(editors);
  expect(node.entries()).toHaveLength(editors.length - 1);
});

test('an edit that was forwarded is not refused when it times out', () => {
  const node = startForwarder();
  node.hold('take');
  const outcome = node.edit(put('x'), 1000);
  node.pass(2000);
  node.release();
  expect(outcome()).toEqual(made('by b', 10));
});

test('an edit that comes back too late is refused with the name of its editor', () => {
  const node = startForwarder();
  node.answers.take = failing('timeout');
  node.hold('take');
  const outcome = node.edit(put('x'), 1000);
  node.pass(1000);
  node.release();
  expect(outcome()).toEqual(notMade('node-b, which applies the edits of home, has not answered'));
  expect(editorsOf(node)).toEqual(['b']);
});

test('an edit that times out before it has an editor is not forwarded', () => {
  const node = startForwarder();
  node.hold('query');
  const outcome = node.edit(put('x'), 1000);
  node.pass(1000);
  node.release();
  expect(outcome()).toMatchObject({ code: 'timeout' });
  expect(editorsOf(node)).toEqual([]);
});

test('an edit is refused if the catalog cannot be read', () => {
  const node = startForwarder();
  node.answers.query = failing('damaged');
  expect(node.edit(put('x'))()).toMatchObject({ code: 'damaged' });
});
