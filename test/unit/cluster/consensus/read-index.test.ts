/** Linearizable reads: confirmed by a round, answered where they were asked. */
import { describe, expect, test } from 'vitest';
import { formed } from '../../../scenario/cluster.ts';

const roles = { a: 'master', b: 'worker', c: 'worker', l: 'leecher' } as const;

describe('reads', () => {
  test('on any node see what was acknowledged before', () => {
    const cluster = formed(roles);
    const wrote = cluster.propose('b', 'x');
    cluster.run(50);
    const outcome = cluster.node('b').outcomes.get(wrote);
    const written = outcome?.type === 'applied' ? outcome.index : -1;
    for (const id of Object.keys(roles)) {
      const ref = cluster.ask(id, { type: 'read' });
      cluster.run(100);
      expect(cluster.node(id).reads.get(ref)).toEqual({ type: 'ready', index: written });
      expect(cluster.status(id).appliedIndex).toBeGreaterThanOrEqual(written);
    }
  });

  test('thousands at once share few rounds and every one is answered once', () => {
    const cluster = formed(roles);
    const core = cluster.node('l').core;
    const before = cluster.messages;
    for (let ref = 1; ref <= 8000; ref += 1)
      core?.step(cluster.now(cluster.node('l')), {
        type: 'read',
        ref,
        deadlineMs: cluster.nowMs + 2000,
      });
    cluster.drain(cluster.node('l'));
    cluster.run(90);
    expect(cluster.node('l').reads.size).toBe(8000);
    expect(cluster.messages - before).toBeLessThan(60);
  });

  test('a leader that is cut off answers none', () => {
    const cluster = formed(roles);
    cluster.isolate('a', false);
    const ref = cluster.ask('a', { type: 'read' }, 3000);
    cluster.run(4000);
    expect(cluster.node('a').reads.get(ref)).toMatchObject({ type: 'refused', code: 'no-quorum' });
  });

  test('asked under one leader they are answered by the next', () => {
    const cluster = formed(roles);
    cluster.kill('a');
    const ref = cluster.ask('c', { type: 'read' }, 3000);
    cluster.run(200);
    expect(cluster.node('c').reads.get(ref)).toMatchObject({ type: 'ready' });
  });

  test('wait until a received snapshot is in the catalog', () => {
    const cluster = formed(roles, { trailing: 2 });
    cluster.isolate('c', false);
    for (let i = 0; i < 10; i += 1) {
      cluster.propose('a', `${i}`);
      cluster.run(20);
    }
    for (const node of cluster.nodes.values())
      cluster.step(node, { type: 'compact', index: node.disk.applied });
    cluster.node('c').stuck = [];
    cluster.rejoin('c');
    const ref = cluster.ask('c', { type: 'read' }, 60_000);
    cluster.run(3000);
    expect(cluster.status('c').commitIndex).toBe(cluster.status('a').commitIndex);
    expect(cluster.node('c').reads.get(ref)).toBeUndefined();
    expect(cluster.node('c').catalog).toEqual([]);
    cluster.releaseDisk('c');
    cluster.run(1000);
    expect(cluster.node('c').reads.get(ref)).toMatchObject({ type: 'ready' });
    expect(cluster.node('c').catalog).toEqual(cluster.node('a').catalog);
  });
});

describe('reads that never pause', () => {
  const four = { a: 'master', b: 'worker', c: 'worker', d: 'worker' } as const;

  test('do not put off the replacement of a dead voter', () => {
    const cluster = formed(four, { timing: { voterGraceMs: 1000 } });
    cluster.kill('c');
    for (let i = 0; i < 800; i += 1) {
      cluster.ask('a', { type: 'read' });
      cluster.run(5);
    }
    expect(cluster.status('a').configuration).toMatchObject({
      voters: ['a', 'b', 'd'],
      outgoing: null,
    });
  });

  test('do not put off that of one whose store has failed and that goes on answering', () => {
    const cluster = formed(four, { timing: { voterGraceMs: 1000 } });
    cluster.step(cluster.node('c'), { type: 'store-failed', detail: '' });
    cluster.run(900);
    expect(cluster.status('a').configuration.voters).toEqual(['a', 'b', 'c']);
    cluster.run(2000);
    const { voters, outgoing } = cluster.status('a').configuration;
    expect([voters, outgoing]).toEqual([['a', 'b', 'd'], null]);
  });

  test('do not make a far voter a dead one', () => {
    const cluster = formed(four, { linkMs: 0.2, timing: { voterGraceMs: 1000 } });
    cluster.slow.set('a>c', 150);
    cluster.slow.set('c>a', 150);
    for (let i = 0; i < 6000; i += 1) {
      cluster.ask('a', { type: 'read' });
      cluster.run(0.3);
    }
    const far = cluster.status('a').progress.find(({ peer }) => peer === 'c');
    expect(cluster.nowMs - (far?.lastAckMs ?? 0)).toBeLessThan(200);
    expect(cluster.status('a').configuration.voters).toEqual(['a', 'b', 'c']);
  });
});
