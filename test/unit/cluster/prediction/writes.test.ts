/** Whether writes get their copies without a member. */
import { expect, test } from 'vitest';
import { objectionsToStop } from '#cluster/prediction/objections.ts';
import type { Demand, Store } from '#cluster/prediction/writes.ts';
import { factsOf } from './given-facts.ts';

const usual: Demand = { name: null, min: 2 };

/** The objections to the stop of `b`. */
function ask(states: Record<string, Store['state']>, demands = [usual], voters = [...'abc']) {
  const stores = Object.entries(states).map(([peer, state]) => {
    return { peer, name: peer, tags: {}, state };
  });
  const question = { peer: 'b', isMember: true, facts: factsOf(voters), copies: { held: [] } };
  return objectionsToStop({ ...question, writes: { stores, demands }, nameOf: String });
}

const three = { a: 'takes', b: 'takes', c: 'takes' } as const;

test.each<[string, Parameters<typeof ask>, string[]]>([
  ['one of three stores', [three], []],
  ['one of two, beside a witness', [{ a: 'takes', b: 'takes' }], ['writes']],
  ['one of two that drains', [{ a: 'takes', b: 'draining' }], ['writes']],
  ['the witness', [{ a: 'takes', c: 'down' }], []],
  ['one of three, beside a full one', [{ ...three, c: 'full' }], ['writes']],
  ['the full one', [{ ...three, b: 'full' }], []],
  ['one of three, while a store is down', [{ ...three, c: 'down' }], ['writes-waiting']],
  ['one of two, if one copy is enough', [{ a: 'takes', b: 'takes' }, [{ ...usual, min: 1 }]], []],
  ['one of three, with a name that needs all', [three, [{ name: 'db', min: 3 }]], ['writes']],
  ['a store outside the rule of a name', [three, [{ name: 'db', min: 1, on: ['a'] }]], []],
  ['one of two voters', [{ a: 'takes', b: 'takes' }, [usual], ['a', 'b']], ['quorum']],
])('the stop of %s', (_, given, codes) => {
  expect(ask(...given).map(({ code }) => code)).toEqual(codes);
});

test('the objection says which write fails, and why', () => {
  expect(ask({ ...three, c: 'full' })[0]?.detail).toBe(
    'writes would fail without it: new content needs 2 copies, and only a can take one (c is full)',
  );
});
