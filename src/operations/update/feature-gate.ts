/**
 * The one gate for the features of `wire/features.ts`. The cluster reaches a release when every
 * member runs it and none can be rolled back to an earlier one. A voter then records that in the
 * log by raising the state version, so a restart or an absent member changes nothing afterwards.
 */
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { isOlder } from '../../base/version-order.ts';
import { listOf } from '../../base/words.ts';
import type { Features } from '../../node/features.ts';
import type { Node } from '../../node/node.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';
import { stateVersionOf } from '../../wire/configuration.ts';
import {
  featureRefusal,
  type Release,
  recordedReleases,
  releaseOfFeature,
  stateVersionFor,
  supports,
} from '../../wire/features.ts';
import type { UpdateRecord } from './cluster-record.ts';
import { createUpdateRecordStore } from './record-store.ts';

const periodMs: Ms = 1000;
const raiseTimeoutMs: Ms = 5000;

export interface FeatureGateDeps {
  readonly node: Pick<Node, 'self' | 'directory' | 'replica' | 'stores'>;
  /** See `createFallback`. */
  readonly fallback: () => string | null;
  /** This node's trial has ended, which the other members must hear. */
  readonly onSettled: () => void;
  /** The store has small blocks as rows, which shows that the cluster once reached release 0.3. */
  readonly hasBlockRows: boolean;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface FeatureGate extends Features {
  start(): void;
  stop(): Promise<void>;
}

/** Why the cluster has not reached a release; null if it has. */
type Obstacle = string | null;

export function createFeatureGate(deps: FeatureGateDeps): FeatureGate {
  const { self, directory, replica, stores } = deps.node;
  const record = createUpdateRecordStore(deps.node);
  const raising = new Map<Release, Promise<Obstacle>>();
  let committedVersion = 1;
  let hasReachedUnrecorded = deps.hasBlockRows;
  let isOnTrial = deps.fallback() !== null;

  /** The directory's configuration may be uncommitted, so this reads the applied one. */
  function isRecorded(release: Release): boolean {
    const needed = Math.max(stateVersionFor(release), 2);
    if (committedVersion >= needed) return true;
    const applied = replica.snapshotMeta(stores.catalog.appliedIndex());
    if (applied !== null)
      committedVersion = Math.max(committedVersion, stateVersionOf(applied.configuration));
    return committedVersion >= needed;
  }

  const others = () =>
    directory
      .configuration()
      .members.filter(({ peerId }) => peerId !== self)
      .map(({ name, peerId }) => ({ name, ...directory.infoOf(peerId) }));

  function olderMember(release: Release): Obstacle {
    const lacks = (version: string | null): boolean =>
      version !== null && isOlder(version, release);
    if (lacks(deps.fallback())) return "this node's update can still be rolled back";
    const members = others();
    const older = members.find(({ version }) => lacks(version));
    if (older !== undefined) return `${older.name} runs ${older.version}`;
    const tried = members.find(({ fallback }) => lacks(fallback));
    return tried === undefined ? null : `the update of ${tried.name} can still be rolled back`;
  }

  function unknownMember(): Obstacle {
    if (!directory.isMember(self)) return 'this node does not know the members yet';
    const unheard = others().filter(({ version }) => version === null);
    if (unheard.length === 0) return null;
    return `the release of ${listOf(unheard.map(({ name }) => name))} is unknown`;
  }

  /** Before release 0.5, only its turn in the record shows that a member may be on trial. */
  function unreportedTrial({ turn }: UpdateRecord): Obstacle {
    const member = others().find(({ name }) => name === turn?.node);
    if (member === undefined || supports(member.version ?? '', 'fallback-reports')) return null;
    return `the update of ${member.name} can still be rolled back`;
  }

  const obstacleTo = (release: Release, updates: UpdateRecord): Obstacle =>
    olderMember(release) ?? unknownMember() ?? unreportedTrial(updates);

  /** Release 0.3 has no state version. Its features shut again if an older release returns. */
  async function observe(release: Release): Promise<Obstacle> {
    if (hasReachedUnrecorded) return olderMember(release);
    const obstacle = obstacleTo(release, await record.local());
    hasReachedUnrecorded ||= obstacle === null;
    return obstacle;
  }

  async function raise(release: Release): Promise<Obstacle> {
    // A raise is final, so the turn must not come from a stale copy.
    const updates = await record.latest();
    if (isRecorded(release)) return null;
    const obstacle = obstacleTo(release, updates);
    if (obstacle !== null) return obstacle;
    const version = stateVersionFor(release);
    await replica.reconfigure({ type: 'state', version }, raiseTimeoutMs);
    committedVersion = Math.max(committedVersion, version);
    return null;
  }

  /** With `mayRaise`, a release that the cluster has reached is recorded now. */
  async function reach(release: Release, mayRaise: boolean): Promise<Obstacle> {
    if (isRecorded(release)) return null;
    if (!recordedReleases.includes(release)) return observe(release);
    const obstacle =
      olderMember(release) ?? unknownMember() ?? unreportedTrial(await record.local());
    if (obstacle !== null) return obstacle;
    if (!mayRaise) return 'the log has not recorded that yet';
    const raised = raising.get(release) ?? raise(release).finally(() => raising.delete(release));
    raising.set(release, raised);
    return raised;
  }

  /** Only voters raise unasked, or every member of a large cluster would write the same entry. */
  async function hasReached(release: Release): Promise<boolean> {
    if (isRecorded(release)) return true;
    try {
      const isVoter = directory.configuration().voters.includes(self);
      return (await reach(release, isVoter && replica.status().leader !== null)) === null;
    } catch (thrown) {
      // The log takes no entry now. The next round tries again.
      if (thrown instanceof AgentError) return false;
      throw thrown;
    }
  }

  async function run(): Promise<undefined> {
    if (isOnTrial && deps.fallback() === null) {
      isOnTrial = false;
      deps.onSettled();
    }
    for (const release of recordedReleases) if (await hasReached(release)) return;
  }

  const loop = createReconcileLoop({
    name: 'raise-state-version',
    periodMs,
    run,
    sleeps: () => !isOnTrial && recordedReleases.every(isRecorded),
    onFailure: (error) => deps.onFailure('the state version was not raised', error),
  });
  return {
    start: loop.start,
    stop: loop.stop,
    has: (feature) => hasReached(releaseOfFeature(feature)),
    require: async (feature, ifUnknown = 'conflict') => {
      const mayPropose = directory.certificateOf(self)?.votes === true;
      const obstacle = await reach(releaseOfFeature(feature), mayPropose);
      if (obstacle === null) return;
      const refusal = featureRefusal(feature, obstacle);
      throw obstacle === unknownMember() ? new AgentError(ifUnknown, refusal.message) : refusal;
    },
  };
}
