import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { stateVersionKnown } from '#base/wire/cluster/configuration.ts';
import { releases, stateVersionFor } from '#base/wire/releases.ts';
import { createFeatureGate, type FeatureGateDeps } from '#fleet/operations/update/feature-gate.ts';

/** A member's version; with `<`, followed by its fallback. null: it has not been heard. */
type Members = Record<string, string | null>;

const settings = {
  /** The state version at the applied index, and in the newest configuration. */
  applied: 5,
  appended: 5,
  fallback: null as string | null,
  /** A member that only the leader's copy has. */
  newcomer: null as string | null,
  voters: ['a'],
  hasQuorum: true,
};

/** The gate of node `a`. */
function setUp(others: Members, given: Partial<typeof settings> = {}) {
  const members: Members = { a: null, ...others };
  const cluster = { ...settings, ...given, members, raises: [] as number[] };
  const node = {
    self: 'a',
    directory: {
      configuration: () => ({
        members: Object.keys(members).map((name) => ({ name, peerId: name })),
        voters: cluster.voters,
        stateVersion: cluster.appended,
      }),
      infoOf: (peer: string) => {
        const [version = null, fallback = null] = members[peer]?.split('<') ?? [];
        return { version, fallback };
      },
    },
    replica: {
      status: () => ({ leader: 'b' }),
      snapshotMeta: () => ({ configuration: { stateVersion: cluster.applied } }),
      read: async () => {
        if (cluster.newcomer !== null) members[cluster.newcomer] = null;
      },
      reconfigure: async ({ version }: { version: number }) => {
        if (!cluster.hasQuorum) throw new AgentError('no-quorum', 'no majority');
        cluster.raises.push(version);
      },
    },
    stores: {
      catalog: {
        appliedIndex: () => 1,
      },
    },
  } as unknown as FeatureGateDeps['node'];
  const onSettled = vi.fn();
  const gate = createFeatureGate({
    node,
    fallback: () => cluster.fallback,
    onSettled,
    onFailure: (text) => expect.fail(text),
  });
  onTestFinished(gate.stop);
  return { cluster, gate, onSettled };
}

test('the newest release of the table has the state version that this program knows', () => {
  expect(releases.map(stateVersionFor)[0]).toBe(stateVersionKnown);
});

test.each<[string, Members, Partial<typeof settings>, boolean]>([
  ['a lone node', {}, {}, true],
  ['this release and later ones', { b: '0.8.0-dev', c: '0.10.0', d: '1.0.0' }, {}, true],
  ['a member of 0.7', { b: '0.8.0', c: '0.7.9' }, {}, false],
  ['an unheard member', { b: null }, {}, false],
  ['an unheard member, and 0.8 in the log', { b: null }, { applied: 6 }, true],
  ['an uncommitted raise', { b: null }, { appended: 6 }, false],
  ['a member that went back by hand', { b: '0.7.0' }, { applied: 6 }, true],
  ['its own trial from 0.7', {}, { fallback: '0.7.0' }, false],
  ['a trial from 0.7', { b: '0.8.0<0.7.0' }, {}, false],
  ['a trial from 0.8', { b: '0.9.0<0.8.0' }, {}, true],
  ['a member that only the leader knows', { b: '0.8.0' }, { newcomer: 'c' }, false],
  ['no vote', { b: '0.8.0' }, { voters: ['b'] }, false],
])('with %s', async (_, members, given, isOpen) => {
  expect(await setUp(members, given).gate.has('awaited-writes')).toBe(isOpen);
});

test('concurrent callers raise the state version once, and the answer is final', async () => {
  const { cluster, gate } = setUp({ b: '0.8.0' });
  const answers = await Promise.all([gate.has('awaited-writes'), gate.has('removal-rotation')]);
  cluster.members.b = '0.7.0';
  answers.push(await gate.has('awaited-writes'));
  expect([answers, cluster.raises]).toEqual([[true, true, true], [6]]);
});

test('a feature stays shut until its entry is committed', async () => {
  const { cluster, gate } = setUp({ b: '0.8.0' }, { hasQuorum: false });
  expect(await gate.has('awaited-writes')).toBe(false);
  cluster.hasQuorum = true;
  expect(await gate.has('awaited-writes')).toBe(true);
});

test('an idle voter records each release once all run it, and reports the end of its trial', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { cluster, gate, onSettled } = setUp({ b: '0.6.0' }, { applied: 4, fallback: '0.7.0' });
  gate.start();
  await vi.advanceTimersByTimeAsync(5000);
  expect(cluster.raises).toEqual([]);
  cluster.members.b = '0.7.0';
  await vi.advanceTimersByTimeAsync(5000);
  expect([cluster.raises, onSettled.mock.calls.length]).toEqual([[5], 0]);
  cluster.fallback = null;
  cluster.members.b = '0.8.0';
  await vi.advanceTimersByTimeAsync(5000);
  expect([cluster.raises, onSettled.mock.calls.length]).toEqual([[5, 6], 1]);
});
