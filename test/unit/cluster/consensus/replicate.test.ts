/** Replication between real cores: what is lost, restarted or late is caught up with. */
import { describe, expect, test } from 'vitest';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import { formed } from '../../../scenario/cluster.ts';
import { candidateWith, grantOf, head, logOf } from './one-core.ts';

const three = { a: 'master', b: 'worker', c: 'worker' } as const;

describe('replication', () => {
  test('a restarted follower learns the last commit of a quiet cluster', () => {
    const cluster = formed(three);
    cluster.propose('a', 'x');
    // Right after its acknowledgement left, before the commit index comes back.
    cluster.run(10, () => cluster.node('b').disk.entries.at(-1)?.term === 2);
    cluster.run(3, () => cluster.node('b').disk.entries.length === cluster.status('a').lastIndex);
    cluster.kill('b');
    cluster.run(200);
    cluster.start('b');
    cluster.run(1000);
    expect(cluster.status('b').appliedIndex).toBe(cluster.status('a').commitIndex);
  });

  test('a follower answers a lone entry, and not its commit notice', () => {
    let replies = 0;
    const cluster = formed(three, {
      drop: (from, _, { type }) => {
        if (from === 'b' && type === 'append-reply') replies += 1;
        return false;
      },
    });
    cluster.run(1000);
    replies = 0;
    cluster.propose('a', 'x');
    cluster.run(1000);
    expect(replies).toBe(1);
    expect(cluster.node('b').catalog).toEqual(cluster.node('a').catalog);
  });

  test('a run of edits needs commit notices only at its ends, unlike other entries', () => {
    function noticesFor(text: string): number {
      let notices = 0;
      const cluster = formed(three, {
        drop: (_, to, message) => {
          if (to === 'b' && message.type === 'append' && message.entries.length === 0) notices += 1;
          return false;
        },
      });
      cluster.run(1000);
      notices = 0;
      for (let at = 0; at < 20; at++) {
        cluster.propose('a', `${text} ${at}`);
        cluster.run(30);
      }
      cluster.run(150);
      expect(cluster.node('b').catalog).toEqual(cluster.node('a').catalog);
      return notices;
    }
    expect(noticesFor('edit.claim')).toBe(2);
    expect(noticesFor('pin.put')).toBe(20);
  });

  describe('in a run of edits', () => {
    /** `c` misses the first entry, so that the majority is made without it. */
    function runWith(roles: Parameters<typeof formed>[0]) {
      const appends = { b: 0, c: 0 };
      let isCutOff = false;
      const cluster = formed(roles, {
        drop: (from, to, { type }) => {
          if (type === 'append' && (to === 'b' || to === 'c')) appends[to] += 1;
          return isCutOff && from === 'c' && type === 'append-reply';
        },
      });
      cluster.run(1000);
      Object.assign(appends, { b: 0, c: 0 });
      for (let at = 0; at < 100; at++) {
        isCutOff = at === 0;
        cluster.propose('a', `edit.claim ${at}`);
        cluster.run(10);
      }
      return { cluster, appends };
    }

    test('the follower that the majority does not need gets groups, and all entries', () => {
      const { cluster, appends } = runWith(three);
      expect(appends.b + appends.c).toBeLessThan(130);
      cluster.run(150);
      for (const name of 'bc')
        expect(cluster.node(name).catalog).toEqual(cluster.node('a').catalog);
    });

    test('the follower that would lead next gets each entry at once', () => {
      expect(runWith({ ...three, c: 'master' }).appends.c).toBeGreaterThanOrEqual(100);
    });

    test.each(['b', 'c'])('the loss of %s delays a commit by less than 30 ms', (lost) => {
      const { cluster } = runWith(three);
      cluster.kill(lost);
      for (let at = 0; at < 5; at++) {
        cluster.propose('a', 'edit.claim');
        cluster.run(30);
        expect(cluster.status('a').commitIndex).toBe(cluster.status('a').lastIndex);
      }
    });
  });

  test('a lost append is sent again', () => {
    let lost = 0;
    let losing = false;
    const cluster = formed(three, {
      drop: (_, to, message) => {
        const entries = message.type === 'append' && to === 'b' && message.entries.length > 0;
        if (!entries || !losing || lost >= 3) return false;
        lost += 1;
        return true;
      },
    });
    losing = true;
    for (let i = 0; i < 20; i += 1) {
      cluster.propose('a', `${i}`);
      cluster.run(5);
    }
    cluster.run(1500);
    expect(lost).toBe(3);
    expect(cluster.node('b').catalog).toEqual(cluster.node('a').catalog);
  });

  test('a follower that lags behind the cut log gets a snapshot', () => {
    const cluster = formed(three, { trailing: 5 });
    cluster.kill('c');
    for (let i = 0; i < 50; i += 1) {
      cluster.propose('a', `${i}`);
      cluster.run(20);
      for (const id of ['a', 'b']) {
        const index = cluster.node(id).disk.applied;
        cluster.step(cluster.node(id), { type: 'compact', index });
      }
    }
    expect(cluster.status('a').firstIndex).toBeGreaterThan(30);
    cluster.start('c');
    cluster.run(3000);
    expect(cluster.node('c').catalog).toEqual(cluster.node('a').catalog);
    expect(cluster.node('c').disk.snapshot?.configuration.voters).toEqual(['a', 'b', 'c']);
  });

  test('a snapshot that takes long to install is not replaced by the next one', () => {
    const cluster = formed(three, { trailing: 5 });
    cluster.kill('c');
    const write = (count: number): void => {
      for (let i = 0; i < count; i += 1) cluster.propose('a', `${i}`);
      cluster.run(100);
      for (const id of ['a', 'b'])
        cluster.step(cluster.node(id), { type: 'compact', index: cluster.node(id).disk.applied });
    };
    write(100);
    const first = cluster.node('a').disk.applied;
    const behind = cluster.node('c');
    cluster.start('c');
    cluster.run(2000, () => cluster.status('c').commitIndex >= first);
    behind.stuck = [];
    for (let i = 0; i < 20; i += 1) {
      write(20);
      cluster.run(1000);
    }
    cluster.releaseDisk('c');
    expect(behind.disk.snapshot?.index).toBe(first);
    // Nor does it need another one because of what was written meanwhile, and still is.
    for (let i = 0; i < 20; i += 1) {
      write(20);
      cluster.run(100);
    }
    expect(behind.disk.snapshot?.index).toBe(first);
    expect(cluster.status('c').appliedIndex).toBe(cluster.status('a').commitIndex);
  });

  test('a follower that has cut entries which it had confirmed gets them again', () => {
    const voters = ['a', 'b', 'c'];
    const log = logOf(voters, [[1, { voters }], [1], [1]]);
    const { hear, waitUntil, status } = candidateWith(log, ['b']);
    hear('b', grantOf(log));
    expect(status()).toMatchObject({ state: 'leader', term: 2 });
    const answer = { type: 'append-reply', ...head, term: 2 } as const;
    hear('b', { ...answer, ok: true, match: 3, refused: 0, hint: 0 });
    // b became a candidate of this very term, took another entry 3 for its own, and follows again.
    const tried: number[] = [];
    function answerAll({ messages }: ReturnType<typeof hear>): void {
      for (const { to, message } of messages) {
        if (to !== 'b') continue;
        if (message.type === 'heartbeat') answerAll(hear('b', heartbeatAnswer(message.round)));
        if (message.type !== 'append') continue;
        const { prevIndex: refused } = message;
        tried.push(refused);
        if (refused > 2) answerAll(hear('b', { ...answer, ok: false, match: 1, refused, hint: 2 }));
      }
    }
    for (let ms = 1000; ms < 3000; ms += 100) answerAll(waitUntil(ms));
    expect(Math.min(...tried)).toBe(2);
  });
});

const heartbeatAnswer = (round: number): Message => ({
  type: 'heartbeat-reply',
  ...head,
  term: 2,
  round,
  match: 1,
  received: 1,
  applied: 1,
  cannotLead: null,
  stalled: false,
});
