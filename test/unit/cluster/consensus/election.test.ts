/** What may happen to a candidate while its ballot is open. */
import { describe, expect, test } from 'vitest';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { formed } from '../../../scenario/cluster.ts';
import { candidateWith, grantOf, head, logOf, type SingleNode } from './one-core.ts';

describe('an open ballot', () => {
  test('is counted by the voters that it was opened with, whatever the log learns', () => {
    const five = ['a', 'b', 'c', 'd', 'e'];
    const few = ['a', 'b', 'c'];
    const first = [1, { voters: five }] as const;
    const own = logOf(five, [first]);
    const { hear, waitUntil, status } = candidateWith(own, ['b', 'c']);
    expect(status()).toMatchObject({ state: 'candidate', term: 2 });
    hear('b', grantOf(own));
    // c, d and e elected c in the same term; it made a, b and c the voters, and d lost sight of it.
    const fetch = waitUntil(defaultTiming.electionMsMax).messages.find(
      ({ message }) => message.type === 'fetch',
    );
    if (fetch?.message.type !== 'fetch') throw new Error('a asks nobody for what it missed');
    const joint = [2, { voters: few, outgoing: five }] as const;
    const entries = logOf(five, [first, joint, [2, { voters: few }]]).slice(1);
    hear(fetch.to, {
      type: 'fetch-reply',
      ...head,
      term: 2,
      id: fetch.message.id,
      purpose: 'learn',
      code: 'ok',
      leader: null,
      commit: 3,
      entries,
      prevIndex: 1,
      prevTerm: 1,
      prevHash: own[0]?.hash ?? '',
    });
    expect(status()).toMatchObject({ lastIndex: 3, configuration: { voters: few } });
    hear('e', { ...grantOf(own), granted: false, code: 'voted' } as ReturnType<typeof grantOf>);
    expect(status()).toMatchObject({ state: 'candidate', term: 2, leader: null });
  });

  test.each([450, 580])('stays open until disks that take %i ms have answered', (diskMs) => {
    const pace = { diskMs: 1 };
    const cluster = formed({ a: 'master', b: 'worker', c: 'worker' }, pace);
    pace.diskMs = diskMs;
    cluster.kill('a');
    cluster.run(20_000);
    expect(cluster.acting()).toHaveLength(1);
  });
});

describe('the silence of a leader', () => {
  const { heartbeatMs, electionMsMin, electionMsMax } = defaultTiming;
  const three = ['a', 'b', 'c'];
  const log = logOf(three, [[1, { voters: three }]]);
  const ofB = { ...head, term: 2, commit: 1 };
  const prev = { prevIndex: 1, prevTerm: 1, prevHash: log[0]?.hash ?? '' };
  const beatMs = 1000;

  /** `a` follows `b`, of which it hears one heartbeat and, so much later, one append. */
  function following(appendAfterMs: number): SingleNode {
    const a = candidateWith(log, []);
    a.waitUntil(beatMs);
    a.hear('b', {
      type: 'heartbeat',
      ...ofB,
      round: 1,
      leaseMs: defaultTiming.leaseMs,
      direct: true,
      serving: true,
      rttMs: null,
      rank: 3000,
    });
    a.waitUntil(beatMs + appendAfterMs);
    a.hear('b', { type: 'append', ...ofB, ...prev, entries: [] });
    return a;
  }

  test('counts from its last heartbeat, as the promise does, whatever it wrote since', () => {
    const a = following(heartbeatMs - 1);
    a.waitUntil(beatMs + electionMsMin - 1);
    expect(a.status()).toMatchObject({ state: 'follower', leader: 'b' });
    a.waitUntil(beatMs + electionMsMax);
    expect(a.status()).toMatchObject({ state: 'candidate', leader: null });
  });

  test('counts from an append where heartbeats are overdue, as on a thin line', () => {
    const lateMs = 3 * heartbeatMs;
    const a = following(lateMs);
    a.waitUntil(beatMs + lateMs + electionMsMin - 1);
    expect(a.status()).toMatchObject({ state: 'follower', leader: 'b' });
    a.waitUntil(beatMs + lateMs + electionMsMax);
    expect(a.status()).toMatchObject({ state: 'candidate', leader: null });
  });

  test.each([
    [20, 3],
    [heartbeatMs, 2],
  ])('a grant that follows a veto %i ms into the pre-vote leads to term %i', (lateMs, term) => {
    const a = following(0);
    const askedMs = beatMs + electionMsMax;
    const sent = a.waitUntil(askedMs).messages.map(({ message }) => message);
    const asked = sent.find((message) => message.type === 'pre-vote');
    if (asked === undefined) throw new Error('a does not campaign');
    a.waitUntil(askedMs + lateMs);
    const toRival = a.hear('c', asked).messages.filter(({ to }) => to === 'c');
    expect(toRival).toMatchObject([
      { message: { code: 'veto' } },
      { message: { type: 'pre-vote' } },
    ]);
    const grant = { ...grantOf(log), type: 'pre-vote-reply', asked: 3, round: asked.round };
    a.hear('c', grant as ReturnType<typeof grantOf>);
    expect(a.status().term).toBe(term);
  });
});
