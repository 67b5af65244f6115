/** Moves a name to a state that has a temporary pin, as release 0.4 does after a batch of edits. */
import { isDeepStrictEqual } from 'node:util';
import type { CidText } from '../../base/brand.ts';
import { showGiven } from '../../catalog/given-cid.ts';
import { holdTemporary } from '../../catalog/holds.ts';
import { type NameRecord, settingsDefault, writeName } from '../../catalog/names.ts';
import { pinPut } from '../../catalog/pin-request.ts';
import { commit, type Plan } from '../../node/replica/commit.ts';
import { localRead, plainWrite } from '../../pins/api.ts';
import { holdsOf, proposerOf } from '../../pins/changes.ts';
import { isUsersPin } from '../../pins/listing.ts';
import type { PlacedPin } from '../../pins/placement.ts';
import { requestIndexing } from '../../search/plan/rows.ts';
import type { NameDeps } from '../api.ts';
import { checkNewName, type Moved, type NameChange, readName } from '../changes.ts';
import { checkVersionCount, holdCommands } from '../edit/rules.ts';
import { beforeEdit } from '../edit/runs.ts';

/** A state that edits have made of `base`, and that has its copies. */
export interface EditedState {
  readonly cid: CidText;
  readonly base: NameRecord | null;
  readonly policy: PlacedPin;
  /** Whether the edits have replaced or removed something. */
  readonly hasLoss: boolean;
}

/** Whether search has any version of the name. One that was synced without it stays out. */
async function isIndexed(deps: NameDeps, old: NameRecord | null): Promise<boolean> {
  if (old === null || !deps.search().isEnabled) return deps.search().isEnabled;
  const cids = old.versions.map(({ cid }) => cid);
  return (await deps.query('names.indexing', { cids }, localRead)).value.some(
    (one) => one !== 'none',
  );
}

/** Resolves with null if the name is no longer as the edits found it, or the state has no pin. */
export function moveByEdit(
  deps: NameDeps,
  change: NameChange,
  { cid, base, policy, hasLoss }: EditedState,
): Promise<Omit<Moved, 'settings'> | null> {
  const { name } = change;
  const preconditionsOf = (record: NameRecord | null) =>
    record && [record.versions[0].version, record.settings.public, record.settings.follow];
  const propose = proposerOf(deps, { ...plainWrite, timeoutMs: change.timeoutMs });

  async function plan(): Promise<Plan<Omit<Moved, 'settings'> | null>> {
    const old = await readName(deps, change);
    const holds = await holdsOf(deps, cid, localRead);
    if (holds.pin === null || !isDeepStrictEqual(preconditionsOf(old), preconditionsOf(base)))
      return { commands: [], result: () => null };
    if (old === null) await checkNewName(deps);
    else checkVersionCount(name, old.versions.length, true);
    const put = pinPut(cid, { ...policy, name, labels: {}, expiresAtMs: null });
    const hold = isUsersPin(showGiven(holds.pin))
      ? holdCommands(name, holds, [put])
      : holdTemporary(holds, put, name);
    const older =
      old === null ? [] : beforeEdit(old.versions, { hasLoss, wallMs: deps.clusterWallMs() });
    const wantsIndex = await isIndexed(deps, old);
    // Within a run, the leader asks for one state at a time.
    const awaitsIndexing = wantsIndex && older[0]?.edit === 'passed';
    const newest = { cid, edit: 'last', ...(awaitsIndexing && { awaitsIndexing }) } as const;
    const value = { versions: [newest, ...older], settings: old?.settings ?? settingsDefault };
    const indexing = wantsIndex && !awaitsIndexing ? [requestIndexing(cid)] : [];
    return {
      commands: [...writeName(name, old, value), ...hold, ...indexing],
      result: (index) => ({ cid, version: index ?? 0, moved: true }),
    };
  }

  return commit(propose, plan, `name ${name}`);
}
