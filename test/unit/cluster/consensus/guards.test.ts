/** The guards on term, order and durability, each in the one situation that needs it. */
import { describe, expect, test } from 'vitest';
import { decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { certificateOf } from '../../../scenario/cluster.ts';
import { type DrivenCore, drivenCore } from './driven-core.ts';
import { grantOf, head, logOf } from './one-core.ts';

const voters = ['a', 'b', 'c'];
/** A log of three voters: their configuration in term 1, then one entry for each given term. */
const logWith = (...terms: number[]) =>
  logOf(voters, [[1, { voters }], ...terms.map((term) => [term] as const)]);

function append(term: number, log: Entry[], prevIndex: number, commit = 0) {
  const prev = log[prevIndex - 1];
  const entries = log.slice(prevIndex);
  return {
    type: 'append',
    term,
    prevIndex,
    prevTerm: prev?.term,
    prevHash: prev?.hash,
    entries,
    commit,
  };
}

const heartbeat = (term: number, commit = 0) => ({
  type: 'heartbeat',
  term,
  commit,
  round: 1,
  leaseMs: 500,
  direct: true,
  serving: true,
  rttMs: null,
  rank: 3000,
});
const heartbeatReply = (term: number, round: number) => ({
  type: 'heartbeat-reply',
  term,
  round,
  match: 0,
  received: 9,
  applied: 0,
  cannotLead: null,
  stalled: false,
});
const appendReply = (term: number, match: number) => ({
  type: 'append-reply',
  term,
  ok: true,
  match,
  refused: 0,
  hint: 0,
});
const voteRequest = (term: number, lastTerm: number, lastIndex: number) => ({
  type: 'vote',
  term,
  lastTerm,
  lastIndex,
  rank: 3000,
  transfer: null,
});

/** `a` has won the pre-vote for term 2; its own vote is not durable yet. */
function candidate(): DrivenCore {
  const a = drivenCore(logWith());
  a.runNextTimer();
  const round = a.sent('pre-vote')[0]?.round;
  for (const from of ['b', 'c'])
    a.hear(from, { ...grantOf(logWith()), type: 'pre-vote-reply', term: 1, round });
  expect(a.status()).toMatchObject({ state: 'candidate', term: 2 });
  return a;
}

/** `a` leads term 2; its first entry, at index 2, is not durable yet. */
function elected(): DrivenCore {
  const a = candidate();
  a.fsync();
  a.hear('b', grantOf(logWith()));
  expect(a.status().state).toBe('leader');
  return a;
}

function serving(): DrivenCore {
  const a = elected();
  a.fsync();
  a.hear('b', appendReply(2, 2));
  a.step({ type: 'applied', index: 2, results: [] });
  return a;
}

const lastRound = (a: DrivenCore) => a.sent('heartbeat').at(-1)?.round ?? 0;
const read = (a: DrivenCore, ref: number) => a.step({ type: 'read', ref, deadlineMs: 60_000 });
const answered = (a: DrivenCore) => a.all('reads').map(({ ref }) => ref);

describe('a leader', () => {
  test('does not commit by an append reply of an older term', () => {
    const a = elected();
    a.fsync();
    a.hear('b', appendReply(1, 2));
    expect(a.status().commitIndex).toBe(0);
    a.hear('b', appendReply(2, 2));
    expect(a.status().commitIndex).toBe(2);
  });

  test('counts its own copy only once it is durable', () => {
    const a = elected();
    a.hear('b', appendReply(2, 2));
    expect(a.status().commitIndex).toBe(0);
    a.fsync();
    expect(a.status().commitIndex).toBe(2);
  });

  test('confirms a read only by a round of its term that began after the read', () => {
    const a = serving();
    const before = lastRound(a);
    read(a, 1);
    a.hear('b', heartbeatReply(2, before));
    a.hear('b', heartbeatReply(1, lastRound(a)));
    a.hear('b', heartbeatReply(2, lastRound(a) + 1));
    expect(answered(a)).toEqual([]);
    const first = lastRound(a);
    read(a, 2);
    a.hear('b', heartbeatReply(2, first));
    expect(answered(a)).toEqual([1]);
    a.hear('b', heartbeatReply(2, lastRound(a)));
    expect(answered(a)).toEqual([1, 2]);
  });

  test('answers no read before its own first entry is committed and applied', () => {
    const a = elected();
    a.fsync();
    read(a, 1);
    a.hear('b', heartbeatReply(2, lastRound(a)));
    a.hear('b', appendReply(2, 2));
    a.hear('b', heartbeatReply(2, lastRound(a)));
    expect(answered(a)).toEqual([]);
    a.step({ type: 'applied', index: 2, results: [] });
    expect(a.all('reads')).toEqual([{ ref: 1, outcome: { type: 'ready', index: 2 } }]);
  });
});

describe('a change of members', () => {
  test('starts only once the one before it is committed', () => {
    const a = serving();
    for (const [ref, id] of ['d', 'e'].entries()) {
      const change = { type: 'admit', member: certificateOf(id, 'leecher') } as const;
      a.step({ type: 'reconfigure', ref, change, deadlineMs: 60_000 });
    }
    a.fsync();
    expect(a.status().lastIndex).toBe(3);
    a.hear('b', appendReply(2, 3));
    expect(a.status().lastIndex).toBe(4);
  });

  test('leaves the joint configuration only once that is committed', () => {
    const a = serving();
    const joined = () => a.status().configuration.outgoing !== null;
    for (const from of ['b', 'c']) a.hear(from, heartbeatReply(2, lastRound(a)));
    a.step({ type: 'propose', ref: 1, data: new Uint8Array(1), deadlineMs: 60_000 });
    const change = { type: 'forget', peerId: 'c' } as const;
    a.step({ type: 'reconfigure', ref: 2, change, deadlineMs: 60_000 });
    a.fsync();
    a.hear('b', appendReply(2, 3));
    expect([a.status().commitIndex, joined()]).toEqual([3, true]);
    a.hear('b', appendReply(2, 4));
    expect(joined()).toBe(false);
  });
});

describe('a candidate', () => {
  test('acts only once the longest promise of its voters has ended, not the last', () => {
    const a = candidate();
    a.hear('b', { ...grantOf(logWith()), promiseMs: 400 });
    a.hear('c', { ...grantOf(logWith()), promiseMs: 0 });
    a.fsync();
    a.fsync();
    a.hear('c', appendReply(2, 2));
    a.step({ type: 'applied', index: 2, results: [] });
    const electedMs = a.nowMs();
    for (;;) {
      a.hear('c', heartbeatReply(2, lastRound(a)));
      if (a.status().acting || a.nowMs() > electedMs + 1000) break;
      a.runNextTimer();
    }
    expect(a.status().acting).toBe(true);
    expect(a.nowMs() - electedMs).toBeGreaterThanOrEqual(400);
  });

  test('counts its own vote only once it is durable', () => {
    const a = candidate();
    a.hear('b', grantOf(logWith()));
    expect(a.status().state).toBe('candidate');
    a.fsync();
    expect(a.status().state).toBe('leader');
  });

  test('does not count a vote for an earlier term', () => {
    const a = candidate();
    a.fsync();
    a.hear('b', { ...grantOf(logWith()), term: 1, asked: 1 });
    expect(a.status().state).toBe('candidate');
  });
});

describe('a voter', () => {
  const codes = (a: DrivenCore) => a.sent('vote-reply').map(({ code }) => code);

  test('stores its vote before it answers, and gives only one in a term', () => {
    const a = drivenCore(logWith(), { term: 2 });
    a.hear('b', voteRequest(2, 1, 1));
    expect(codes(a)).toEqual([]);
    expect(a.all('persist').at(-1)?.hardState).toMatchObject({ term: 2, vote: 'b' });
    a.fsync();
    a.hear('c', voteRequest(2, 1, 1));
    expect(codes(a)).toEqual(['granted', 'voted']);
  });

  test('refuses an earlier term and a shorter log', () => {
    const a = drivenCore(logWith(1), { term: 3 });
    a.hear('b', voteRequest(2, 1, 2));
    a.hear('b', voteRequest(3, 1, 1));
    expect(codes(a)).toEqual(['stale-term', 'log']);
  });

  test('takes over only when the leader of the current term asks', () => {
    const a = drivenCore(logWith());
    a.hear('b', append(3, logWith(), 1));
    a.hear('b', { type: 'timeout-now', term: 2 });
    expect(a.status()).toMatchObject({ state: 'follower', term: 3 });
  });
});

describe('a follower', () => {
  test('acknowledges and applies entries only once they are durable', () => {
    const a = drivenCore(logWith(), { leaseMsLongest: 500 });
    a.hear('b', append(1, logWith(1), 1, 2));
    a.hear('b', heartbeat(1, 2));
    expect(a.sent('append-reply')).toEqual([]);
    expect(a.sent('heartbeat-reply')).toMatchObject([{ match: 1 }]);
    expect(a.all('apply')).toHaveLength(1);
    a.fsync();
    expect(a.sent('append-reply')).toMatchObject([{ ok: true, match: 2 }]);
    expect(a.all('apply')).toHaveLength(2);
  });

  test('refuses the leader of an earlier term', () => {
    const a = drivenCore(logWith(), { term: 2 });
    a.hear('b', append(1, logWith(1), 1, 2));
    expect(a.status()).toMatchObject({ leader: null, lastIndex: 1, commitIndex: 0 });
  });

  test('promises a lease only once the term and the lease length are durable', () => {
    const a = drivenCore(logWith());
    a.hear('b', heartbeat(2));
    expect(a.sent('heartbeat-reply')).toEqual([]);
    a.fsync();
    expect(a.sent('heartbeat-reply')).toHaveLength(1);
  });

  test('does not take a replaced entry for durable', () => {
    const a = drivenCore(logWith(1), { term: 2 });
    a.hear('b', append(2, logWith(2), 1));
    expect(a.sent('append-reply')).toEqual([]);
  });

  test('does not take an entry for durable by the write of the one that it replaced', () => {
    const a = drivenCore(logWith());
    a.hear('b', append(2, logWith(2, 2), 1));
    const replaced = a.all('persist').at(-1)?.id;
    a.hear('c', append(3, logWith(3), 1, 2));
    a.fsync(replaced);
    expect(a.all('apply').map(({ index }) => index)).not.toContain(2);
    a.fsync();
    expect(a.all('apply').at(-1)).toMatchObject({ index: 2, term: 3 });
  });

  test.each([
    [['c'], 'refused'],
    [['b', 'c'], 'unknown'],
  ])('that sent a proposal to %j takes the refusal of the last as %s', (leaders, type) => {
    const a = drivenCore(logWith());
    a.step({ type: 'propose', ref: 1, data: new Uint8Array(1), deadlineMs: 60_000 });
    for (const [at, leader] of leaders.entries()) a.hear(leader, heartbeat(2 + at));
    const sent = a.sent('propose');
    expect(sent).toHaveLength(leaders.length);
    const refusal = { status: 'refused', code: 'overloaded', detail: '', index: 0, term: 0 };
    const answers = [{ ...refusal, id: sent[0]?.items[0]?.id, result: new Uint8Array() }];
    a.hear('c', { type: 'propose-reply', term: 1 + leaders.length, answers });
    expect(a.all('outcomes')).toMatchObject([{ ref: 1, outcome: { type } }]);
  });

  test('commits only entries that the current leader has confirmed', () => {
    const a = drivenCore(logWith());
    a.hear('b', append(1, logWith(1), 1));
    a.hear('c', heartbeat(2, 2));
    expect(a.status().commitIndex).toBe(0);
    a.hear('c', append(2, logWith(), 1, 2));
    expect(a.status().commitIndex).toBe(1);
  });

  test('refuses entries after a conflict, and never replaces a committed one', () => {
    const a = drivenCore(logWith(1), { term: 2 });
    a.hear('b', append(2, logWith(2, 2), 2));
    expect(a.sent('append-reply')).toMatchObject([{ ok: false, refused: 2 }]);
    a.hear('b', append(2, logWith(1), 2, 2));
    a.hear('b', append(2, logWith(2), 1, 2));
    expect(a.status().cannotLeadReason).toBe('corrupt');
  });

  test('executes an order only once the fence is durable, and none below it', () => {
    const a = drivenCore(logWith(), { term: 2 });
    a.step({ type: 'order', ref: 1, epoch: head.epoch, term: 2 });
    a.step({ type: 'order', ref: 2, epoch: head.epoch, term: 1 });
    expect(a.all('orders')).toMatchObject([{ ref: 2, execute: false }]);
    a.fsync();
    expect(a.all('orders')[1]).toMatchObject({ ref: 1, execute: true });
  });
});

describe('a snapshot', () => {
  function receive(a: DrivenCore, log: Entry[]): void {
    const { index, term, hash } = log.at(-1) as Entry;
    const configuration = decodeConfiguration((log[0] as Entry).data);
    const cluster = { clusterId: head.cluster, epoch: head.epoch };
    const meta = { ...cluster, index, term, hash, configuration, configurationIndex: 1 };
    a.step({ type: 'snapshot-received', from: 'b', meta, ref: 'file', requestId: 1 });
  }

  test('keeps the acknowledged entries that follow it', () => {
    const a = drivenCore(logWith(1, 1, 1));
    receive(a, logWith(1));
    expect(a.status()).toMatchObject({ commitIndex: 2, lastIndex: 4 });
  });

  test('counts as applied only once it is durable, and an older one is ignored', () => {
    const a = drivenCore(logWith());
    a.hear('b', heartbeat(2));
    const earlier = a.all('persist').at(-1)?.id;
    receive(a, logWith(1, 1));
    a.fsync(earlier);
    expect(a.status().appliedIndex).toBe(0);
    a.fsync();
    receive(a, logWith(1));
    expect(a.status()).toMatchObject({ appliedIndex: 3, commitIndex: 3, lastIndex: 3 });
  });
});
