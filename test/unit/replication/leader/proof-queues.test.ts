/** How re-hashes are queued, repeated and forgotten, with each order answered by hand. */
import { describe, expect, test } from 'vitest';
import { AgentError, type ErrorCode } from '#base/error.ts';
import type { LeaderContext } from '#replication/leader/api.ts';
import { createNameProofs } from '#replication/leader/name-proofs.ts';
import { createProofs, peersToProve } from '#replication/leader/proofs.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import type { PinCopies } from '#replication/plan/pin-copies.ts';
import { pinRecord } from '../pin-catalog.ts';

const vouching = { type: 'vouching' };

/** One re-hash runs at a time, and one more may wait. `steps` has all that the leader does. */
function start() {
  const steps: string[] = [];
  const waiting: Generator[] = [];
  const node = { claim: vouching as object };
  function* waitFor(step: string) {
    steps.push(step);
    yield;
  }
  function advance(procedure: Generator, code?: ErrorCode) {
    const { done } = code ? procedure.throw(new AgentError(code, code)) : procedure.next();
    if (!done) waiting.push(procedure);
  }
  const context = {
    limits: { proofsRunning: 1, proofsQueued: 1 },
    cluster: () => ({ nodes: new Map([['a', node]]) }),
    observed: {
      beginRehash: () => ({ pass: () => steps.push('passed'), end: () => steps.push('ended') }),
      doubt: () => steps.push('doubted'),
      node: () => null,
    },
    runtime: {
      nowMs: () => 0,
      count: (name: string) => steps.push(name),
      call: (_name: string, { order }: { order: { cid: string } }) => waitFor(`order ${order.cid}`),
      sleep: () => waitFor('pause'),
      spawn: (_what: string, procedure: Generator) => advance(procedure),
      *all([only]: Procedure[]) {
        return [yield* attempt(only as Procedure)];
      },
    },
  } as unknown as LeaderContext;
  /** Ends the oldest order or pause, and returns the steps that follow from it. */
  function answer(code?: ErrorCode) {
    steps.length = 0;
    advance(waiting.shift() as Generator, code);
    return [...steps];
  }
  const proofs = createProofs(context, ([cid]) => steps.push(`told ${cid}`));
  const ask = (cid: string) => proofs.ask(pinRecord(cid, ['a']), ['a']);
  return { steps, node, answer, proofs, ask, names: createNameProofs(context) };
}

describe('the re-hashes of pins', () => {
  test('run in turn, and a full queue refuses further pins', () => {
    const { ask, answer, steps } = start();
    expect(['x', 'y', 'y', 'z'].map(ask)).toEqual([true, true, true, false]);
    expect(steps).toEqual(['order x']);
    expect(answer()).toEqual(['passed', 'challenges_passed', 'ended', 'told x', 'order y']);
  });

  test.each([
    ['damaged', ['doubted', 'challenges_failed']],
    ['unavailable', []],
  ] as const)('keep their slot for a pause after %s', (code, verdict) => {
    const { ask, answer } = start();
    ask('x');
    expect(answer(code)).toEqual([...verdict, 'ended', 'told x', 'pause']);
    expect(answer()).toEqual(['told x']);
  });

  test('are ordered again after a timeout, while the node is credible', () => {
    const { ask, answer, node } = start();
    ask('x');
    expect(answer('timeout')).toEqual(['order x']);
    node.claim = { type: 'none', cause: 'silent' };
    expect(answer('timeout')).toEqual(['ended', 'told x', 'pause']);
  });

  test('are only of allocated copies', () => {
    expect(() => start().proofs.ask(pinRecord('x', ['b']), ['a'])).toThrow('only allocated');
  });
});

describe('the re-hashes of names', () => {
  const position = { peer: 'a', cid: 'x', version: 7 };

  test('run one at a time', () => {
    const { names, steps } = start();
    for (const name of ['home', 'home', 'other']) names.ask(name, position);
    expect(steps).toEqual(['order x']);
  });

  test.each([
    [undefined, []],
    ['not-found', []],
    ['damaged', ['pause']],
  ] as const)('that end with %s are followed by %j', (code, steps) => {
    const { names, answer } = start();
    names.ask('home', position);
    expect(answer(code)).toEqual(steps);
  });

  test.each([
    [undefined, false],
    ['a', false],
    ['b', true],
  ])('after the proofs of %s are forgotten, one of a counts: %s', (peer, counts) => {
    const { names, answer } = start();
    names.ask('home', position);
    answer();
    names.forget(peer);
    expect(names.isProved('home', 'a', 7)).toBe(counts);
  });
});

describe('the copies that are re-hashed so that a stray copy can go', () => {
  const node = { role: 'worker', draining: false, claim: vouching };
  const overflowing = { type: 'unknown', cause: 'overflow' };

  function toProve(change: { node?: object; state?: object }, more: object = {}) {
    const copy = { peer: 'a', state: overflowing, ...change, node: { ...node, ...change.node } };
    const copies = {
      pin: pinRecord('x', ['a']),
      copies: [copy],
      verified: [],
      surplus: [],
      strays: [{}],
      ...more,
    };
    return peersToProve(copies as unknown as PinCopies, { reliesOn: null, paused: false });
  }

  test.each([
    ['has too many exceptions to vouch', {}, ['a']],
    ['is starting', { state: { ...overflowing, cause: 'starting' } }, ['a']],
    ['is behind', { state: { ...overflowing, cause: 'behind' } }, []],
    ['drains', { node: { draining: true } }, []],
    ['is a leecher', { node: { role: 'leecher' } }, []],
    ['is silent', { node: { claim: { type: 'none', cause: 'silent' } } }, []],
  ])('on a node that %s', (_, change, expected) => {
    expect(toProve(change)).toEqual(expected);
  });

  test('are none if no copy is spare', () => {
    expect(toProve({}, { strays: [] })).toEqual([]);
  });
});
