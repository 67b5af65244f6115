/** What a replica is told by others that only pull, and how long it believes them. */
import { describe, expect, test } from 'vitest';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import { formed } from '../../../scenario/cluster.ts';
import { candidateWith, head, logOf } from './one-core.ts';

describe('a leader known by hearsay', () => {
  test('is forgotten by two standbys that hear of it only from each other', () => {
    const ids = ['a', 'b', 'c', 'd', 'e'];
    const cluster = formed({ a: 'master', b: 'master', c: 'master', d: 'worker', e: 'worker' });
    for (const id of ids)
      cluster.step(cluster.node(id), { type: 'local', facts: { ...goodConditions, paused: true } });
    const change = { type: 'voters', voters: ['a', 'b', 'c'] };
    cluster.ask('a', { type: 'reconfigure', change });
    cluster.run(3000);
    expect(cluster.status('d')).toMatchObject({ state: 'learner', leader: 'a' });
    for (const id of ['a', 'b', 'c']) cluster.kill(id);
    cluster.run(25_000);
    expect([cluster.status('d').leader, cluster.status('e').leader]).toEqual([null, null]);
  });
});

describe('a member without a vote', () => {
  test('asks another one at once when the link to its source closes, however long it would wait', () => {
    const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
    const asked: string[] = [];
    cluster.onMessage = (from, to, { type }) => {
      if (from === 'd' && type === 'fetch') asked.push(to);
    };
    cluster.losing.set('answers', (_, to, { type }) => to === 'd' && type === 'fetch-reply');
    cluster.run(15_000);
    const { length } = asked;
    cluster.run(15_000, () => asked.length > length);
    cluster.losing.clear();
    cluster.kill(asked.at(-1) ?? '');
    cluster.propose('a', 'x');
    cluster.run(300);
    expect(cluster.node('d').catalog.map(({ text }) => text)).toEqual(['x']);
  });

  test('that waits at a standby asks a voter when the link to the leader closes', () => {
    const cluster = formed({ a: 'master', b: 'master', c: 'master', d: 'worker', e: 'leecher' });
    for (const id of ['a', 'b', 'c', 'd'])
      cluster.step(cluster.node(id), { type: 'local', facts: { ...goodConditions, paused: true } });
    cluster.ask('a', { type: 'reconfigure', change: { type: 'voters', voters: ['a', 'b', 'c'] } });
    cluster.run(3000);
    let source = '';
    cluster.onMessage = (from, to, { type }) => {
      if (from === 'e' && type === 'fetch') source = to;
    };
    cluster.run(30_000, () => source === 'd');
    expect(source).toBe('d');
    cluster.losing.set('the standby', (from, to) => from === 'd' && to === 'e');
    cluster.kill('a');
    cluster.run(400);
    expect(['b', 'c']).toContain(cluster.status('e').leader);
  });

  test('asks the leader, too, where nobody else that it knows answers', () => {
    const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
    cluster.losing.set(
      'answers of the others',
      (from, to, { type }) => from !== 'a' && to === 'd' && type === 'fetch-reply',
    );
    cluster.propose('a', 'x');
    cluster.run(60_000);
    expect(cluster.node('d').catalog.map(({ text }) => text)).toEqual(['x']);
  });

  test('that knows a later term than the others follows the leader, too', () => {
    const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
    cluster.kill('d');
    const { disk } = cluster.node('d');
    disk.hardState = { ...disk.hardState, term: 50 };
    cluster.start('d');
    cluster.run(20_000);
    const leader = cluster.leader()?.id;
    expect(leader).toBeDefined();
    expect(cluster.status('d')).toMatchObject({ state: 'learner', leader });
  });
});

test('a member that was away learns from the first heartbeat that it lacks entries', () => {
  const log = logOf(['a', 'b', 'c'], [[1, { voters: ['a', 'b', 'c'] }], [1]]);
  const one = candidateWith(log, []);
  const beat = { round: 1, leaseMs: 500, direct: true, serving: true, rttMs: null, rank: 3000 };
  one.hear('b', { type: 'heartbeat', ...head, term: 2, commit: 90, ...beat });
  expect(one.status()).toMatchObject({ leader: 'b', commitIndex: 0 });
  expect(one.staleMs()).toBeNull();
});

test('a thousand fetches in one turn get one page, and those of a non-member get none', () => {
  const log = logOf(['a', 'b', 'c'], [[1, { voters: ['a', 'b', 'c'] }], [1]]);
  const one = candidateWith(log, []);
  const fetches = (purpose: 'learn' | 'suffix') =>
    Array.from({ length: 1000 }, (_, id): Message => {
      const asker = { lastIndex: 0, lastTerm: 0, commit: 0 };
      return { type: 'fetch', ...head, term: 1, id, purpose, ...asker };
    });
  const answers = (from: string, purpose: 'learn' | 'suffix') =>
    one
      .hear(from, ...fetches(purpose))
      .messages.flatMap(({ message }) =>
        message.type === 'fetch-reply' ? [[message.id, message.code, message.entries.length]] : [],
      );
  expect(answers('b', 'suffix')).toEqual([[999, 'ok', 2]]);
  expect(answers('b', 'learn')).toEqual([]);
  expect(new Set(answers('z', 'suffix').map(([, ...told]) => told.join()))).toEqual(
    new Set(['not-member,0']),
  );
});
