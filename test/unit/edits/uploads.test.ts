/** The copies of large content, against holders that never store it. */
import { expect, test } from 'vitest';
import type { EditContext } from '../../../src/edits/api.ts';
import type { Copying, Gathering } from '../../../src/edits/copies.ts';
import { createUploads } from '../../../src/edits/uploads.ts';
import { notMade } from '../../../src/edits/waiting.ts';
import { immediately } from '../../../src/replication/machine/runtime.ts';

/** The holders advance until that time. */
function spreadUntil(advancesUntilMs: number) {
  let nowMs = 0;
  const calls: string[] = [];
  const context = {
    self: 'a',
    members: () => [{ peerId: 'a', name: 'a', role: 'master' }],
    isReachable: () => true,
    isDraining: () => false,
    copiesDefault: () => ({ min: 1, max: 1 }),
    query: () => immediately({ record: null, pin: null, tags: {} }),
    runtime: {
      nowMs: () => nowMs,
      call: (name: string) => {
        calls.push(name);
        return immediately({ takers: [], term: 1 });
      },
      sleep: (ms: number) => {
        nowMs += ms;
        return immediately(null);
      },
    },
  };
  const copying = {
    hasAdvanced: (_id: string, sinceMs: number) => sinceMs < advancesUntilMs,
    gather: ({ goesOn }: Gathering) => {
      const silence = notMade('a has not answered');
      const refusal = goesOn(silence) ? notMade('a has failed') : silence;
      return immediately({ refusal, isFinal: false });
    },
  };
  const uploads = createUploads(context as unknown as EditContext, copying as unknown as Copying);
  const upload = { id: 'u', name: 'home', cid: 'c', withinMs: 1200, isLeasedHere: true };
  expect(() => [...uploads.spread(upload)]).toThrow('a has failed');
  return { nowMs, renewals: calls.filter((name) => name === 'prepare').length };
}

test('a refusal names the cause, although the deadline has cut the last try short', () => {
  expect(spreadUntil(0)).toEqual({ nowMs: 1200, renewals: 0 });
});

test('an upload gets its time again while a copy advances, and its lease here is renewed', () => {
  expect(spreadUntil(3000)).toEqual({ nowMs: 4800, renewals: 3 });
});
