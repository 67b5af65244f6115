/** The copies of large content, against holders that never store it. */
import { expect, test } from 'vitest';
import type { EditContext } from '../../../src/edits/api.ts';
import type { Copying, Gathering } from '../../../src/edits/copies.ts';
import { createUploads } from '../../../src/edits/uploads.ts';
import { notMade } from '../../../src/edits/waiting.ts';
import { immediately } from '../../../src/replication/machine/runtime.ts';

test('a refusal names the cause, although the deadline has cut the last try short', () => {
  let nowMs = 0;
  const context = {
    self: 'a',
    members: () => [{ peerId: 'a', name: 'a', role: 'master' }],
    isReachable: () => true,
    isDraining: () => false,
    copiesDefault: () => ({ min: 1, max: 1 }),
    query: () => immediately({ record: null, pin: null, tags: {} }),
    runtime: {
      nowMs: () => nowMs,
      call: () => immediately({ takers: [], term: 1 }),
      sleep: (ms: number) => {
        nowMs += ms;
        return immediately(null);
      },
    },
  };
  const copying = {
    gather: ({ goesOn }: Gathering) => {
      const silence = notMade('a has not answered');
      const refusal = goesOn(silence) ? notMade('a has failed') : silence;
      return immediately({ refusal, isFinal: false });
    },
  };
  const uploads = createUploads(context as unknown as EditContext, copying as unknown as Copying);
  const spreading = uploads.spread({ id: 'u', name: 'home', cid: 'c', withinMs: 1200 });
  expect(() => [...spreading]).toThrow('a has failed');
  expect(nowMs).toBe(1200);
});
