/**
 * A certified leecher that lies: it deposes nobody, answers for nobody and writes into no log. And a
 * voter that does: elections go on.
 */
import { expect, test } from 'vitest';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import { makeEntry } from '#base/wire/cluster/entry.ts';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const head = { v: 1, cluster: 'c'.repeat(32), epoch: 'e'.repeat(32) };
const termMax = 2 ** 48 - 1;

function lie(cluster: Cluster, to: string, message: Message, from = 'l'): void {
  const { certificate } = cluster.node(from);
  cluster.step(cluster.node(to), { type: 'message', from, certificate, message });
  cluster.run(100);
}

const vote = { asked: 1, granted: false, code: 'stale-term', rank: 0, promiseMs: 0 } as const;
const logEnd = { lastIndex: 0, lastTerm: 0 };
const laterTerms: Message[] = [
  {
    ...head,
    type: 'heartbeat-reply',
    term: termMax,
    round: 1,
    match: 0,
    received: 0,
    applied: 0,
    cannotLead: null,
    stalled: false,
  },
  { ...head, type: 'append-reply', term: termMax, ok: false, match: 0, refused: 0, hint: 0 },
  { ...head, ...vote, ...logEnd, type: 'vote-reply', term: termMax },
  { ...head, ...vote, ...logEnd, type: 'pre-vote-reply', term: termMax, round: 1 },
];

test.each(laterTerms)('a later term in its $type ends no lead', (message) => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', l: 'leecher' });
  const { term } = cluster.status('a');
  for (const to of ['a', 'b']) lie(cluster, to, message);
  cluster.run(2000);
  for (const id of ['a', 'b', 'c', 'l']) expect(cluster.status(id).term).toBe(term);
  expect(cluster.leader()?.id).toBe('a');
});

const nothing = new Uint8Array();
const farEntry = (cluster: Cluster): Message => {
  const { term, lastIndex } = cluster.status('c');
  const { hash: prevHash = '', term: prevTerm = 0 } = cluster.node('c').disk.entries.at(-1) ?? {};
  const input = { previousHash: prevHash, epoch: head.epoch, index: lastIndex + 1, term: termMax };
  const entries = [makeEntry({ ...input, kind: 'empty', data: nothing })];
  const place = { prevIndex: lastIndex, prevTerm, prevHash, commit: 0 };
  return { ...head, type: 'append', term: term + 1, ...place, entries };
};
const ofVoters: ((cluster: Cluster) => Message)[] = [
  ...laterTerms.map((message) => () => message),
  () => ({ ...head, ...logEnd, type: 'vote', term: termMax, rank: 0, transfer: null }),
  () => ({ ...head, ...logEnd, type: 'pre-vote', term: termMax, round: 1, rank: 0, consent: null }),
  farEntry,
];

test.each(ofVoters)('no voter can use up the terms: elections go on (%#)', (made) => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const message = made(cluster);
  for (const to of ['a', 'c']) lie(cluster, to, message, 'b');
  cluster.kill('a');
  cluster.run(10_000);
  const leader = cluster.leader();
  expect(leader).not.toBeNull();
  expect(cluster.status(leader?.id ?? '').term).toBeLessThan(100);
  const refusals = cluster.node('c').facts.filter(({ type }) => type === 'refused-message');
  expect(refusals).toMatchObject([{ from: 'b', code: 'impossible-term' }]);
});

test('voters that were pushed to different terms agree on one leader again', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const reply = { type: 'append-reply', ok: false, match: 0, refused: 0, hint: 0 } as const;
  const { certificate } = cluster.node('a');
  for (const [to, term] of [
    ['b', 1e6] as const,
    ['b', 2e6] as const,
    ['c', 1e6] as const,
    ['c', 3e6] as const,
    ['c', 4e6] as const,
  ])
    cluster.step(cluster.node(to), {
      type: 'message',
      from: 'a',
      certificate,
      message: { ...head, ...reply, term },
    });
  cluster.run(20_000);
  const leader = cluster.leader()?.id ?? '';
  for (const id of ['a', 'b', 'c']) expect(cluster.status(id)).toMatchObject({ leader });
});

test('a new member believes the terms of its cluster, however far somebody has pushed them', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  for (let term = 1_000_000; term <= 3_000_000; term += 1_000_000) {
    const to = cluster.leader()?.id ?? '';
    const from = to === 'b' ? 'c' : 'b';
    const refusal = { ok: false, match: 0, refused: 0, hint: 0 } as const;
    lie(cluster, to, { ...head, ...refusal, type: 'append-reply', term }, from);
    cluster.run(5000);
  }
  const { certificate: member } = cluster.add('n', 'worker');
  cluster.start('n');
  const leader = cluster.leader()?.id ?? '';
  cluster.ask(leader, { type: 'reconfigure', change: { type: 'admit', member } });
  cluster.run(5000);
  expect(cluster.status('n')).toMatchObject({ leader, term: cluster.status(leader).term });
  expect(cluster.status(leader).term).toBeGreaterThan(3_000_000);
});

test('repeated messages with a slightly later term rarely depose a leader', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', l: 'leecher' });
  const before = cluster.status('a').term;
  for (let i = 0; i < 200; i++) {
    const id = cluster.leader()?.id ?? 'a';
    const term = cluster.status(id).term + 1;
    const refusal = { ok: false, match: 0, refused: 0, hint: 0 } as const;
    lie(cluster, id, { ...head, ...refusal, type: 'append-reply', term });
  }
  cluster.run(2000);
  expect(cluster.leader()).not.toBeNull();
  // Each of the three gives way once in an hour, and elects anew.
  expect(cluster.status('a').term - before).toBeLessThanOrEqual(12);
});

test('it acknowledges no write in the leader’s place', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', l: 'leecher' });
  const asked: number[] = [];
  cluster.losing.set('proposals', (from, _, message) => {
    if (from !== 'b' || message.type !== 'propose') return false;
    asked.push(...message.items.map(({ id }) => id));
    return true;
  });
  const ref = cluster.propose('b', 'x');
  cluster.run(100);
  const { term } = cluster.status('b');
  const applied = { status: 'applied', index: 9, term, result: new Uint8Array(1) } as const;
  const answers = asked.map((id) => ({ id, ...applied, code: '', detail: '' }));
  expect(answers.length).toBeGreaterThan(0);
  lie(cluster, 'b', { ...head, type: 'propose-reply', term, answers });
  expect(cluster.node('b').outcomes.get(ref)).toBeUndefined();
});

test('a voter that acknowledges what was never written does not stop the leader', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const { term } = cluster.status('a');
  const { certificate } = cluster.node('b');
  cluster.kill('b');
  cluster.run(100);
  cluster.start('b');
  const reply = { ...head, type: 'append-reply', term, ok: true, refused: 0, hint: 0 } as const;
  const message: Message = { ...reply, match: 1e9 };
  cluster.step(cluster.node('a'), { type: 'message', from: 'b', certificate, message });
  const ref = cluster.propose('a', 'x');
  cluster.run(3000);
  expect(cluster.node('a').outcomes.get(ref)?.type).toBe('applied');
  expect(cluster.status('b').appliedIndex).toBe(cluster.status('a').appliedIndex);
});
