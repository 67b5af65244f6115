/** Keeps the content and the states of edits under temporary pins, as release 0.4 does. */
import type { CID } from 'multiformats/cid';
import { present } from '../../base/assert.ts';
import type { CidText, LogIndex } from '../../base/brand.ts';
import type { Holds } from '../../catalog/holds.ts';
import { pinPut, replacing } from '../../catalog/pin-request.ts';
import { cidText, parseCid } from '../../content/formats/cid-text.ts';
import { type Linked, linkedOf } from '../../content/formats/tree-edit/folder-blocks.ts';
import { commit, type Plan } from '../../node/replica/commit.ts';
import { temporaryMs } from '../../pins/adds.ts';
import { localRead, plainWrite } from '../../pins/api.ts';
import { holdsOf, proposerOf } from '../../pins/changes.ts';
import { waitForHolders } from '../../pins/holder-wait.ts';
import { blockLoader } from '../../pins/references.ts';
import type { PlanAdd, StoredRoot } from '../../replication/add.ts';
import { featureRefusal } from '../../wire/features.ts';
import { temporaryName } from '../../wire/pin-kind.ts';
import type { NameDeps } from '../api.ts';
import { addOptionsOf, type StagingStore, type StagingTarget } from '../edit-content.ts';

/** A pin that this request has made. */
export interface TemporaryPin {
  readonly cid: CidText;
  readonly version: LogIndex;
}

export interface Pinned {
  readonly cid: CidText;
  readonly min: number;
  /** null if the content had a pin already. */
  readonly made: TemporaryPin | null;
}

async function planTemporary(
  deps: NameDeps,
  target: StagingTarget,
  root: Pick<StoredRoot, 'cid' | 'commands'> & Partial<StoredRoot>,
): Promise<Plan<Pinned>> {
  const { cid, commands, bytes = null, blocks = null } = root;
  const { pin }: Holds = await holdsOf(deps, cid, localRead);
  if (pin !== null) return { commands: [], result: () => ({ cid, min: pin.min, made: null }) };
  const expiresAtMs = deps.clusterWallMs() + temporaryMs;
  const request = { ...target.policy, name: temporaryName, expiresAtMs };
  const put = pinPut(cid, request, { bytes, blocks, expectedVersion: 0 });
  return {
    commands: [target.current === null ? put : replacing(put, target.current), ...commands],
    result: (index) => ({ cid, min: put.min, made: { cid, version: present(index, 'an entry') } }),
  };
}

export const temporaryPlanOf =
  (deps: NameDeps, target: StagingTarget): PlanAdd<Pinned> =>
  ([root]) =>
    planTemporary(deps, target, root);

/** A pin that has changed since belongs to someone else. If the removal fails, the pin expires. */
export async function removeTemporary(deps: NameDeps, made: TemporaryPin | null): Promise<void> {
  if (made === null) return;
  const command = { type: 'pin.rm', cid: made.cid, expectedVersion: made.version } as const;
  await proposerOf(deps, plainWrite)(command, 1).catch(() => undefined);
}

export function createPinStaging(deps: NameDeps, signal: AbortSignal): StagingStore {
  const made: (TemporaryPin | null)[] = [];

  async function awaitCopies(pinned: Pinned, root: CID): Promise<Linked> {
    made.push(pinned.made);
    const linked = await linkedOf(root, blockLoader(deps, root));
    await waitForHolders(deps, pinned, { bytes: linked.size, signal });
    return linked;
  }

  return {
    upload: async (target, entries) => {
      const { result } = await deps.add(
        entries,
        addOptionsOf(target),
        temporaryPlanOf(deps, target),
      );
      return awaitCopies(result, parseCid(result.cid, 'cid'));
    },
    link: async (target, root) => {
      const plan = () => planTemporary(deps, target, { cid: cidText(root), commands: [] });
      return awaitCopies(await commit(proposerOf(deps, plainWrite), plan), root);
    },
    store: () => Promise.reject(featureRefusal('s3')),
    end: () => Promise.all(made.map((pin) => removeTemporary(deps, pin))),
  };
}
