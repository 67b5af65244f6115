/** When an editor grants a turn, and whom a node asks for one. */
import { describe, expect, test } from 'vitest';
import { failing, made, put, startNode, type TestNode } from './test-node.ts';

const serve = (node: TestNode, id: string, isOver = false, name = 'home') =>
  node.ask('serveTurn', { name, id, isOver });

describe('an editor', () => {
  test('commits no edit until the turn is over', () => {
    const node = startNode();
    expect(serve(node, 'one')()).toEqual({ forMs: 3000 });
    const outcomes = node.take([put('x')]);
    node.pass(1000);
    expect(node.entries()).toEqual([]);
    serve(node, 'one', true);
    node.pass(10);
    expect(outcomes()).toEqual([made('sx')]);
  });

  test("is not held up by another name's turn", () => {
    const node = startNode();
    serve(node, 'one', false, 'other');
    expect(node.take([put('x')])()).toEqual([made('sx')]);
  });

  test('grants a turn while a batch waits for its holders, and plans that batch anew', () => {
    const node = startNode();
    node.hold('prepare');
    const outcomes = node.take([put('x')]);
    expect(serve(node, 'one')()).toEqual({ forMs: 3000 });
    node.release();
    node.pass(2900);
    expect(node.entries()).toEqual([]);
    node.pass(200);
    expect(outcomes()).toEqual([made('sx')]);
  });

  test('lets requests share a turn, and lets the edits go before a late one', () => {
    const node = startNode();
    serve(node, 'one');
    const outcomes = node.take([put('x')]);
    node.pass(1000);
    expect(serve(node, 'two')()).toEqual({ forMs: 2000 });
    serve(node, 'one', true);
    node.pass(1000);
    const late = serve(node, 'three');
    expect([late(), outcomes()]).toEqual([undefined, undefined]);
    node.pass(1020);
    expect([Object(late()).forMs, outcomes()]).toEqual([3000, [made('sx')]]);
  });

  test('gives no turn to a request that has ended while it waited', () => {
    const node = startNode();
    serve(node, 'one');
    node.pass(2000);
    const late = serve(node, 'two');
    for (const id of ['two', 'one']) serve(node, id, true);
    node.pass(10);
    expect([late(), node.take([put('x')])()]).toEqual([{ forMs: 0 }, [made('sx')]]);
  });

  test('names the turn to an edit that runs out of time', () => {
    const node = startNode();
    serve(node, 'one');
    const outcomes = node.take([put('x')], [1000]);
    node.pass(4000);
    expect(outcomes()).toMatchObject([{ code: 'overloaded' }]);
    expect(node.sent('tree.apply')).toEqual([]);
    expect(node.sent('catalog.catchUp')).toEqual([]);
  });

  test('catches up after a turn, even if its own last entry is recent', () => {
    const node = startNode();
    node.take([put('x')]);
    node.world.appliedIndex = node.world.committedIndex;
    const catchUps = node.sent('catalog.catchUp').length;
    serve(node, 'one');
    node.take([put('y')]);
    node.hold('tree.apply');
    serve(node, 'one', true);
    node.pass(10);
    expect(node.sent('catalog.catchUp')).toHaveLength(catchUps + 1);
  });
});

describe('a node that changes a name', () => {
  const turn = { name: 'home', id: '1' };
  const askedOf = (node: TestNode) =>
    node.sent('turn').map(({ to, request }) => (request.isOver ? `end ${to}` : to));

  test('waits only for the editor, asks again once the turn has run out, and ends it', () => {
    const node = startNode({ holders: 'bc', leader: 'c' });
    node.hold('turn', () => node.sent('turn').at(-1)?.to === 'b');
    expect(node.ask('takeTurn', turn)()).toBeNull();
    node.pass(2900);
    node.ask('takeTurn', turn);
    expect(askedOf(node).sort()).toEqual(['b', 'c']);
    node.pass(100);
    node.ask('takeTurn', turn);
    node.post({ type: 'turn-ended', ...turn });
    expect(askedOf(node).sort()).toEqual(['b', 'b', 'c', 'c', 'end b', 'end c']);
  });

  test('goes on if the editor does not know the request', () => {
    const node = startNode({ holders: 'b' });
    node.answers.turn = failing('bad-request');
    expect(node.ask('takeTurn', turn)()).toBeNull();
    node.post({ type: 'turn-ended', ...turn });
    expect(node.failures).toEqual([]);
  });
});
