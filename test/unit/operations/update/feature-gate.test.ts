import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '../../../../src/base/error.ts';
import {
  createFeatureGate,
  type FeatureGateDeps,
} from '../../../../src/operations/update/feature-gate.ts';
import { stateVersionKnown } from '../../../../src/wire/configuration.ts';
import { type Feature, recordedReleases, stateVersionFor } from '../../../../src/wire/features.ts';

/** A member's version; with `<`, followed by its fallback. null: it has not been heard. */
type Members = Record<string, string | null>;

const settings = {
  /** The state version at the applied index, and in the newest configuration. */
  applied: 1,
  appended: 1,
  fallback: null as string | null,
  /** Whose turn it is to update, in this node's copy and in the leader's. */
  turn: null as string | null,
  latestTurn: null as string | null,
  voters: ['a'],
  hasBlockRows: false,
  hasQuorum: true,
};

/** The gate of node `a`. */
function setUp(others: Members, given: Partial<typeof settings> = {}) {
  const members: Members = { a: null, ...others };
  const cluster = { ...settings, ...given, members, raises: [] as number[] };
  const turn = () => cluster.turn && { node: cluster.turn, release: 'r', untilMs: 1 };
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
      isMember: (peer: string) => peer in members,
      certificateOf: () => ({ votes: true }),
    },
    replica: {
      status: () => ({ leader: 'b' }),
      snapshotMeta: () => ({ configuration: { stateVersion: cluster.applied } }),
      read: async () => {
        cluster.turn ??= cluster.latestTurn;
      },
      reconfigure: async ({ version }: { version: number }) => {
        if (!cluster.hasQuorum) throw new AgentError('no-quorum', 'no majority');
        cluster.raises.push(version);
      },
    },
    stores: {
      catalog: {
        appliedIndex: () => 1,
        query: async () => ({ value: { value: { turn: turn() } } }),
      },
    },
  } as unknown as FeatureGateDeps['node'];
  const onSettled = vi.fn();
  const gate = createFeatureGate({
    node,
    fallback: () => cluster.fallback,
    onSettled,
    hasBlockRows: cluster.hasBlockRows,
    onFailure: (text) => expect.fail(text),
  });
  onTestFinished(gate.stop);
  return { cluster, gate, onSettled };
}

const oneOfEach: Feature[] = ['names', 'shares', 'edit-entries'];

test('the newest release of the table has the state version that this program knows', () => {
  expect(recordedReleases.map(stateVersionFor)[0]).toBe(stateVersionKnown);
});

test.each<[string, Members, Partial<typeof settings>, number, string | null]>([
  ['a lone node', {}, {}, 3, null],
  ['this release and later ones', { b: '0.5.0-dev', c: '0.10.0', d: '1.0.0' }, {}, 3, null],
  ['a member of 0.4', { b: '0.5.0', c: '0.4.9' }, {}, 2, 'c runs 0.4.9'],
  ['a member of 0.3', { b: '0.3.0' }, {}, 1, 'b runs 0.3.0'],
  ['a member of 0.1', { b: '0.1.0' }, {}, 0, 'b runs 0.1.0'],
  ['an unheard member', { b: null }, {}, 0, 'the release of b is unknown'],
  ['an unheard member, and rows', { b: null }, { hasBlockRows: true }, 1, 'b is unknown'],
  ['an older member, and rows', { b: '0.1.0' }, { hasBlockRows: true }, 0, 'b runs'],
  ['an unheard member, and 0.4 in the log', { b: null }, { applied: 2 }, 2, 'b is unknown'],
  ['an unheard member, and 0.5 in the log', { b: null }, { applied: 3 }, 3, null],
  ['an uncommitted raise', { b: null }, { appended: 3 }, 0, 'b is unknown'],
  ['a member that went back by hand', { b: '0.3.0' }, { applied: 3 }, 3, null],
  ['its own trial from 0.4', {}, { fallback: '0.4.0', turn: 'a' }, 2, "this node's update"],
  ['its own trial from 0.1', {}, { fallback: '0.1.0', hasBlockRows: true }, 0, 'rolled back'],
  ['a trial from 0.3', { b: '0.5.0<0.3.0' }, {}, 1, 'the update of b can still be rolled back'],
  ['a trial from 0.4', { b: '0.5.0<0.4.0' }, { turn: 'b' }, 2, 'the update of b'],
  ['a trial from 0.5', { b: '0.6.0<0.5.0' }, { turn: 'b' }, 3, null],
  ['the turn of a member of 0.4', { b: '0.4.0' }, { turn: 'b' }, 0, 'b runs 0.4.0'],
  ['a turn that only the leader knows', { b: '0.4.0' }, { latestTurn: 'b' }, 1, 'b runs'],
  ['the turn of a removed member', { b: '0.4.0' }, { turn: 'c' }, 2, 'b runs 0.4.0'],
])('with %s', async (_, members, given, open, obstacle) => {
  const { gate } = setUp(members, given);
  const answers: boolean[] = [];
  for (const feature of oneOfEach) answers.push(await gate.has(feature));
  expect(answers).toEqual(oneOfEach.map((_feature, at) => at < open));
  const refusal = await gate.require('edit-entries').catch((error: AgentError) => error);
  const expected = { code: 'conflict', message: expect.stringContaining(obstacle ?? '') };
  expect(refusal).toEqual(obstacle === null ? undefined : expect.objectContaining(expected));
});

test.each([
  [{ b: null }, 'unavailable'],
  [{ b: null, c: '0.6.0' }, 'conflict'],
])('with the members %j, a caller that can wait gets %s', async (members, code) => {
  await expect(setUp(members).gate.require('locks', 'unavailable')).rejects.toMatchObject({ code });
});

test('concurrent callers raise the state version once, and the answer is final', async () => {
  const { cluster, gate } = setUp({ b: '0.5.0' });
  const answers = await Promise.all([gate.has('edit-entries'), gate.has('edit-entries')]);
  cluster.members.b = '0.3.0';
  answers.push(await gate.has('edit-entries'), await gate.has('shares'));
  expect([answers, cluster.raises]).toEqual([[true, true, true, true], [3]]);
});

test('a feature stays shut until its entry is committed', async () => {
  const { cluster, gate } = setUp({ b: '0.5.0' }, { hasQuorum: false });
  expect(await gate.has('shares')).toBe(false);
  await expect(gate.require('shares')).rejects.toMatchObject({ code: 'no-quorum' });
  cluster.hasQuorum = true;
  expect(await gate.has('shares')).toBe(true);
});

test('a member that is no voter raises the state version only for a request', async () => {
  const { cluster, gate } = setUp({ b: '0.4.0' }, { voters: ['b'] });
  expect(await gate.has('shares')).toBe(false);
  await gate.require('shares');
  expect(cluster.raises).toEqual([2]);
});

test('a turn delays the features of 0.3 only until they are first used', async () => {
  const { cluster, gate } = setUp({ b: '0.3.0' });
  expect(await gate.has('names')).toBe(true);
  cluster.turn = 'b';
  expect(await gate.has('names')).toBe(true);
});

test('an idle voter records each release, and reports the end of its trial', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { cluster, gate, onSettled } = setUp({ b: '0.5.0' }, { fallback: '0.4.0' });
  gate.start();
  await vi.advanceTimersByTimeAsync(5000);
  expect([cluster.raises, onSettled.mock.calls.length]).toEqual([[2], 0]);
  cluster.fallback = null;
  await vi.advanceTimersByTimeAsync(5000);
  expect([cluster.raises, onSettled.mock.calls.length]).toEqual([[2, 3], 1]);
});
