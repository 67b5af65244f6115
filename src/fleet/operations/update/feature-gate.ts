/**
 * The one gate for the features of `base/wire/releases.ts`. The cluster reaches a release when
 * every member runs it and none can be rolled back to an earlier one. A voter then records that in
 * the log by raising the state version, so a restart or an absent member changes nothing
 * afterwards.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { isOlder } from '#base/version-order.ts';
import { stateVersionOf } from '#base/wire/cluster/configuration.ts';
import { type Release, releaseOfFeature, releases, stateVersionFor } from '#base/wire/releases.ts';
import type { Features } from '#cluster/node/feature-check.ts';
import type { Node } from '#cluster/node/node.ts';

const periodMs: Ms = 1000;
const raiseTimeoutMs: Ms = 5000;

export interface FeatureGateDeps {
  readonly node: Pick<Node, 'self' | 'directory' | 'replica' | 'stores'>;
  /** See `createFallback`. */
  readonly fallback: () => string | null;
  /** This node's trial has ended, which the other members must hear. */
  readonly onSettled: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface FeatureGate extends Features {
  start(): void;
  stop(): Promise<void>;
}

export function createFeatureGate(deps: FeatureGateDeps): FeatureGate {
  const { self, directory, replica, stores } = deps.node;
  const raising = new Map<Release, Promise<boolean>>();
  let committedVersion = 1;
  let isOnTrial = deps.fallback() !== null;

  /** The directory's configuration may be uncommitted, so this reads the applied one. */
  function isRecorded(release: Release): boolean {
    const needed = stateVersionFor(release);
    if (committedVersion >= needed) return true;
    const applied = replica.snapshotMeta(stores.catalog.appliedIndex());
    if (applied !== null)
      committedVersion = Math.max(committedVersion, stateVersionOf(applied.configuration));
    return committedVersion >= needed;
  }

  function isRunByAll(release: Release): boolean {
    const lacks = (version: string | null): boolean =>
      version !== null && isOlder(version, release);
    const others = directory
      .configuration()
      .members.flatMap(({ peerId }) => (peerId === self ? [] : directory.infoOf(peerId)));
    return (
      !lacks(deps.fallback()) &&
      others.every((one) => one.version !== null && !lacks(one.version) && !lacks(one.fallback))
    );
  }

  async function raise(release: Release): Promise<boolean> {
    // A raise is final, so the members must not come from a stale copy.
    await replica.read(raiseTimeoutMs);
    if (isRecorded(release)) return true;
    if (!isRunByAll(release)) return false;
    const version = stateVersionFor(release);
    await replica.reconfigure({ type: 'state', version }, raiseTimeoutMs);
    committedVersion = Math.max(committedVersion, version);
    return true;
  }

  /** Only voters raise, or every member of a large cluster would write the same entry. */
  async function hasReached(release: Release): Promise<boolean> {
    if (isRecorded(release)) return true;
    const isVoter = directory.configuration().voters.includes(self);
    if (!isVoter || replica.status().leader === null || !isRunByAll(release)) return false;
    const raised = raising.getOrInsertComputed(release, () =>
      raise(release).finally(() => raising.delete(release)),
    );
    return raised.catch((thrown: unknown) => {
      // The log takes no entry now. The next round tries again.
      if (thrown instanceof AgentError) return false;
      throw thrown;
    });
  }

  async function run(): Promise<undefined> {
    if (isOnTrial && deps.fallback() === null) {
      isOnTrial = false;
      deps.onSettled();
    }
    for (const release of releases) if (await hasReached(release)) return;
  }

  const loop = createReconcileLoop({
    name: 'raise-state-version',
    periodMs,
    run,
    sleeps: () => !isOnTrial && releases.every(isRecorded),
    onFailure: (error) => deps.onFailure('the state version was not raised', error),
  });
  return {
    start: loop.start,
    stop: loop.stop,
    has: (feature) => hasReached(releaseOfFeature(feature)),
  };
}
