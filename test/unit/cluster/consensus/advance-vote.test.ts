import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Consensus, HardState, Ready } from '#cluster/consensus/api.ts';
import { createConsensus } from '#cluster/consensus/consensus.ts';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { certificateOf } from '../../../scenario/cluster.ts';
import { head, logOf } from './one-core.ts';

const voters = ['a', 'b', 'c'];
const log = logOf(voters, [[1, { voters }]]);
const fresh: HardState = { term: 1, vote: 'a', leaseMsLongest: 0, fence: 0 };

/** The voter `c`, which follows `a` in term 1. */
function start(hardState: HardState, entries: readonly Entry[] = log): Consensus {
  return createConsensus({
    id: 'c',
    certificate: certificateOf('c', 'master'),
    clusterId: 'c',
    epoch: 'e',
    timing: defaultTiming,
    prng: createPrng(1),
    bootstrap: false,
    restored: { hardState, snapshot: null, entries, appliedIndex: 0 },
    now: { monoMs: 0, skippedMs: 0 },
  });
}

function hear(core: Consensus, from: string, message: Message): Ready {
  core.step({ monoMs: 1, skippedMs: 0 }, { type: 'message', from, message, certificate: null });
  return core.ready();
}

const end = { lastTerm: 1, lastIndex: 1, rank: 3000 };
const consent = { leader: 'a', term: 1 };
const askOf = (term: number): Message => ({
  type: 'pre-vote',
  ...head,
  ...end,
  term,
  round: 1,
  consent,
});
const append: Message = {
  type: 'append',
  ...head,
  term: 1,
  commit: 1,
  entries: [],
  prevIndex: 1,
  prevTerm: 1,
  prevHash: log[0]?.hash ?? '',
};
const pledged = { ...fresh, term: 2, vote: 'b', before: { term: 1, vote: 'a' } };

test('an advance vote is sent once it is durable, and the voter keeps following its leader', () => {
  const core = start(fresh);
  hear(core, 'a', append);
  const asked = hear(core, 'b', askOf(2));
  expect(asked.persist).toMatchObject([{ hardState: pledged }]);
  expect(asked.messages).toEqual([]);
  core.step({ monoMs: 2, skippedMs: 0 }, { type: 'persisted', id: asked.persist[0]?.id ?? 0 });
  const reply = { type: 'pre-vote-reply', granted: true, pledged: true, asked: 2, term: 1 };
  expect(core.ready().messages).toMatchObject([{ to: 'b', message: reply }]);
  expect(core.status({ monoMs: 2, skippedMs: 0 })).toMatchObject({ leader: 'a', term: 1 });
  // Nobody else gets it, and asking again writes nothing.
  expect(hear(core, 'a', askOf(2)).messages).toMatchObject([{ message: { granted: true } }]);
  expect(hear(core, 'b', askOf(2))).toMatchObject({ persist: [], messages: [{ message: reply }] });
});

test('a voter in a later term than the consenting leader casts no advance vote', () => {
  const asked = hear(start({ ...fresh, term: 2, vote: 'a' }), 'b', askOf(3));
  expect(asked.persist).toEqual([]);
  expect(asked.messages).toMatchObject([
    { to: 'b', message: { type: 'pre-vote-reply', asked: 3 } },
  ]);
  expect(asked.messages[0]?.message).not.toHaveProperty('pledged');
});

test('following the new leader needs no write, but a vote against the old one does', () => {
  const heard = hear(start(pledged), 'b', { ...append, term: 2 });
  expect(heard.persist).toEqual([]);
  expect(heard.messages).toMatchObject([{ message: { type: 'append-reply', ok: true, term: 2 } }]);
  const vote: Message = { type: 'vote', ...head, ...end, term: 2, transfer: null };
  const voted = hear(start(pledged), 'b', vote);
  expect(voted.persist.map(({ hardState }) => hardState)).toEqual([
    { ...fresh, term: 2, vote: 'b' },
  ]);
  expect(voted.messages).toEqual([]);
  expect(hear(start(pledged), 'a', vote).persist).toMatchObject([{ hardState: { vote: 'b' } }]);
});

test("after a restart the term is the log's, if the log has reached the advance vote's", () => {
  const termOf = (core: Consensus) => core.status({ monoMs: 0, skippedMs: 0 }).term;
  expect(termOf(start(pledged))).toBe(1);
  expect(termOf(start(pledged, logOf(voters, [[1, { voters }], [2]])))).toBe(2);
});
