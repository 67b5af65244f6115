/** Moves, changes and removes names: reads what their rules need, and commits the result. */

import { isDeepStrictEqual } from 'node:util';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { corsRows } from '#base/wire/files/cors-rules.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import { limitFenceAt } from '#cluster/catalog/index/limit-fences.ts';
import { fenceOfAll } from '#cluster/catalog/names/edit-rows.ts';
import { undoPointsOf } from '#cluster/catalog/names/name-undo.ts';
import { noName } from '#cluster/catalog/names/name-versions.ts';
import {
  type Follow,
  furtherDomainsOf,
  type NamePolicy,
  type NameRecord,
  type NameSettings,
  type NameVersion,
  policyOf,
  settingsDefault,
  writeDomains,
  writeName,
} from '#cluster/catalog/names/names.ts';
import { belongsToHolders, type Holds } from '#cluster/catalog/pins/holds.ts';
import { copiesOf, type PinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { commit, type Plan } from '#cluster/replica/commit.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';
import type { AddedItem } from '#content/api.ts';
import type { PlanAdd } from '#replication/add.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { placementBeforeUpload } from '../pins/adds.ts';
import { type CatalogWriter, latestRead, localRead, plainWrite } from '../pins/api.ts';
import { fleetOf, holdsOf, pinCountOf, proposerOf } from '../pins/changes.ts';
import {
  type Awaited,
  answerWithoutWait,
  awaitNamed,
  awaitStored,
  type Copied,
  hasCopiesToAwait,
  isDemanded,
  uncounted,
  type Waiting,
} from '../pins/holder-wait.ts';
import { pinNow } from '../pins/listing.ts';
import { forgetNamePin } from '../pins/name-pins.ts';
import { placementOf } from '../pins/placement.ts';
import {
  cidOfVersion,
  isDerived,
  markDerived,
  pathIn,
  pinTargetOf,
  resolveTarget,
} from '../pins/references.ts';
import { newPin, type PinTarget, supersedes, wantedPinOf } from '../pins/rules.ts';
import { withTurns } from '../pins/turns.ts';
import { type Allowed, guardStored } from '../publish/secret-guard.ts';
import type { NameDeps, PolicyDeps } from './api.ts';
import type { WantedPolicy } from './bucket-policy.ts';
import {
  checkNameCount,
  checkVersion,
  checkVersionCount,
  passNamesFence,
  versionsMax,
} from './edit/rules.ts';
import { checkQuotaOfVersion } from './quota.ts';
import * as rules from './rules.ts';
import { asUnmoved, holdVersion, type PinCommands, planStaging } from './staging.ts';
import { listedIndexOf, type RollbackTarget, rollbackTargetOf } from './survivors.ts';

export interface NameChange {
  readonly name: string;
  readonly timeoutMs: Ms;
  /** The version that the name must have; 0 if it must not exist. */
  readonly expectedVersion?: LogIndex | null;
  /** The attempts before edits must wait for this change. @default 1 */
  readonly freeAttempts?: number;
  /** Set for a move to this CID or reference. All such moves write the holds of one pin. */
  readonly movesTo?: string | undefined;
  readonly allowSecret?: Allowed;
}

export type WantedCopies = Pick<PinFields, 'min' | 'max' | 'on' | 'everywhere'>;

export interface Move extends NameChange, Waiting {
  readonly settings?: rules.WantedSettings;
  /** Changes the copies and the rule of this version and all later ones. */
  readonly copies?: WantedCopies;
  /**
   * The domain of this node's public gateway. A change of `public` or `domain` is checked against
   * it.
   */
  readonly gatewayDomain?: string | null;
  /** Set if the request has an idempotency key. */
  readonly keyed?: rules.KeyedRequest | null;
  /** Set if the move comes from a followed name. Returns the new `follow` setting. */
  readonly follow?: (old: NameRecord | null) => Follow;
  readonly isRollback?: boolean;
  readonly restoresIndex?: LogIndex | undefined;
  /** Set if the caller has found the CID by a path. */
  readonly isDerived?: boolean;
  /** Set once the new version has got its copies (staging.ts). */
  readonly isStaged?: boolean;
  /** Set if the move decides whether the name's later versions are indexed. */
  readonly isIndexed?: boolean;
  /** The path or the pin's name by which the user knows the new version. */
  readonly knownAs?: string;
  /** Called with the name's record when the move is planned. Throws to refuse the move. */
  readonly check?: (old: NameRecord | null) => void;
}

/** A CID or `@NAME[/path]`; or one of the name's versions, by default the previous one. */
export type Destination = { readonly cid: string } | { readonly version: LogIndex | undefined };

export interface Moved extends Pick<NameVersion, 'cid' | 'version'>, Partial<Copied> {
  readonly settings: NameSettings;
  /** False if the name pointed to this CID already. */
  readonly moved: boolean;
  /** What a public name's new version hides, or was not checked for. */
  readonly notes?: readonly string[];
}

export const readName = async (deps: CatalogWriter, { name, timeoutMs }: NameChange) =>
  (await deps.query('names.get', { name }, latestRead(timeoutMs))).value;

/**
 * A follower learns the result of a change before it applies it, and its gateway would serve the
 * old state meanwhile. The change is committed even if this read fails.
 */
async function afterLocalApply<T>(deps: CatalogWriter, change: NameChange, result: T): Promise<T> {
  await Promise.allSettled([readName(deps, change)]);
  return result;
}

/**
 * Commits the commands that `plan` returns, and waits until this node has applied them. `others`
 * are the further names whose rows they write.
 */
export async function changeName<T>(
  deps: CatalogWriter,
  change: NameChange,
  plan: (old: NameRecord | null) => Promise<Plan<T>>,
  others: readonly string[] = [],
): Promise<T> {
  const { name, timeoutMs, freeAttempts, movesTo } = change;
  const propose = proposerOf(deps, { ...plainWrite, timeoutMs });
  const contest = { names: [name, ...others], freeAttempts };
  const result = await withTurns(deps, contest, (beforeAttempt) => {
    const attempt = async (): Promise<Plan<T>> => {
      await beforeAttempt();
      return plan(await readName(deps, change));
    };
    if (movesTo === undefined) return commit(propose, attempt, `name ${name}`);
    const queued = { node: deps, subject: `the names of ${movesTo}`, timeoutMs };
    return commitInOrder(queued, propose, attempt);
  });
  return afterLocalApply(deps, change, result);
}

/** Resolves with the commands that keep the name's creation within the limit. */
export async function checkNewName(deps: CatalogWriter): Promise<SimpleCommand[]> {
  const { value: fence } = await deps.query('index.get', limitFenceAt('names'), localRead);
  const { value: names } = await deps.query('names.count', {}, localRead);
  checkNameCount(names);
  return passNamesFence(fence, names);
}

/** The pin of the name's current version. */
export const currentPinOf = async (
  deps: CatalogWriter,
  old: NameRecord | null,
): Promise<PinRecord | null> => old && (await holdsOf(deps, old.versions[0].cid, localRead)).pin;

/** The copies and the rule of the name's next version. */
export async function policyOfName(deps: PolicyDeps, old: NameRecord | null): Promise<NamePolicy> {
  const pin = old?.settings.copies === undefined ? await currentPinOf(deps, old) : null;
  return policyOf(old, pin, deps.copiesDefault);
}

/** An empty rule is left out, so that a pin which exists keeps its own. */
export const ruleOf = ({ on }: NamePolicy): Rule | undefined => (on.length > 0 ? on : undefined);

async function checkedSettings(deps: CatalogWriter, move: Move, old: NameRecord | null) {
  const { name, gatewayDomain = null } = move;
  const before = old?.settings ?? settingsDefault;
  const after = rules.nameSettingsOf(name, old, { ...move.settings, follow: move.follow?.(old) });
  for (const { id, host, as } of rules.newAddressesOf(name, { before, after }, gatewayDomain)) {
    const { value: owner } = await deps.query('names.find', { id }, localRead);
    if (owner !== null && owner.name !== name)
      throw new AgentError('conflict', `${host} is the ${as} of the name ${owner.name}`);
  }
  return after;
}

/** The commands for the rows of further domains. `after` is null if the name is removed. */
async function planDomains(
  deps: CatalogWriter,
  name: string,
  old: NameRecord | null,
  after: NameSettings | null,
): Promise<SimpleCommand[]> {
  const wanted = after === null ? [] : furtherDomainsOf(after);
  const domains = [...new Set([...(old?.settings.furtherDomains?.from ?? []), ...wanted])];
  if (domains.length === 0) return [];
  const { value: rows } = await deps.query('names.domainRows', { domains }, localRead);
  return writeDomains(name, wanted, rows);
}

const leaseFenceOf = async (deps: NameDeps, name: string): Promise<LogIndex> =>
  (await deps.query('edits.base', { name }, localRead)).value.fence.leases;

/** What was public before the move is not judged again. */
async function guardVersion(
  deps: NameDeps,
  { knownAs, allowSecret }: Move,
  old: NameRecord | null,
  { cid, pin, names }: Holds,
): Promise<string[]> {
  const base = old?.settings.public ? old.versions[0].cid : undefined;
  if (base === cid) return [];
  const path = knownAs || (names.length === 0 ? pin?.name : undefined);
  return guardStored(deps, { cid, base, ...(path && { path }) }, allowSecret);
}

/** `pinCommands` pin the new version if it has no pin. */
async function planMove(
  deps: NameDeps,
  move: Move,
  old: NameRecord | null,
  pinCommands: PinCommands,
): Promise<Plan<Moved>> {
  const { name, keyed = null, isRollback, restoresIndex } = move;
  const [{ cid, min, max, on = [] }] = pinCommands;
  move.check?.(old);
  const checked = await checkedSettings(deps, move, old);
  const { quotaBytes = null } = checked;
  // A rollback must always be able to undo a mistake.
  if (!isRollback) await checkQuotaOfVersion(deps, { name, cid, quotaBytes }, old);
  const holds = await holdsOf(deps, cid, localRead);
  const notes = checked.public ? await guardVersion(deps, move, old, holds) : [];
  const { noIndex, ...others } = checked;
  const settings: NameSettings = {
    ...others,
    ...(!(move.isIndexed ?? !noIndex) && { noIndex: true }),
    copies: { min, max, on },
    ...(old === null && { sinceIndex: await leaseFenceOf(deps, name) }),
  };
  const hold = holdVersion(name, holds, pinCommands, move.isStaged === true);
  const isFollowing = move.follow !== undefined;
  const wanted = { name, cid, settings, keyed, isFollowing, isRollback, restoresIndex };
  const domains = await planDomains(deps, name, old, settings);
  const isSameCid = old?.versions[0].cid === cid;
  const marks = move.isDerived && !isSameCid ? await markDerived(deps, cid) : [];
  const commands = rules.moveCommands(old, wanted, [...hold, ...domains, ...marks]);
  if (isSameCid)
    return { commands, result: () => ({ ...old.versions[0], settings, moved: false, notes }) };
  if (old === null) commands.push(...(await checkNewName(deps)));
  else {
    const points = undoPointsOf(old.versions, settings, Number.NEGATIVE_INFINITY);
    const count = old.versions.length - points.size;
    if (count >= versionsMax.unverified)
      checkVersionCount(name, count, supersedes(await pinNow(deps, cid)));
  }
  return {
    commands,
    result: (index) => ({ cid, version: index ?? 0, settings, moved: true, notes }),
  };
}

/** What a plain rollback has found out before it plans. */
interface Rescue {
  /** The version for which that holds. */
  readonly version: LogIndex;
  readonly target: RollbackTarget;
}

/** Asks outside the plan, which would otherwise lose every race with the edits of a busy name. */
async function rescueOf(deps: NameDeps, move: Move): Promise<Rescue | null> {
  const record = await readName(deps, move);
  if (record === null || (move.keyed && rules.versionMadeBy(record, move.keyed))) return null;
  const target = await rollbackTargetOf(deps, record, move.timeoutMs);
  return target && { version: record.versions[0].version, target };
}

async function destinationOf(
  deps: NameDeps,
  name: string,
  to: Destination,
  old: NameRecord | null,
): Promise<PinTarget> {
  // A second read could find a later state, and a change of settings would look like a move.
  if ('cid' in to && to.cid === `@${name}` && old !== null) return pinTargetOf(old.versions[0].cid);
  if ('cid' in to) return resolveTarget(deps, to.cid, localRead);
  if (old === null) throw noName(name);
  return pinTargetOf(await cidOfVersion(deps, old, to.version));
}

/** A name that is made for a user's own pin begins with the copies and the rule of that pin. */
async function firstPolicyOf(deps: NameDeps, { cid }: PinTarget): Promise<NamePolicy> {
  const holds = await holdsOf(deps, cid, localRead);
  const isUsers = holds.names.length === 0 && !belongsToHolders(holds);
  return policyOf(null, isUsers ? holds.pin : null, deps.copiesDefault);
}

/** The policy with the changes that the request asks for. Throws `bad-request` or `conflict`. */
async function changedPolicyOf(
  deps: NameDeps,
  policy: NamePolicy,
  request: WantedCopies = {},
): Promise<NamePolicy> {
  if (Object.values(request).every((value) => value === undefined)) return policy;
  const wanted = wantedPinOf(request, 'body', deps.clusterWallMs);
  const placed = placementOf(wanted, policy, await fleetOf(deps, [wanted, policy]));
  return { ...copiesOf(placed, policy), on: placed.on ?? policy.on };
}

/** The command that pins `target` as the name's next version. */
async function versionPutOf(
  deps: NameDeps,
  { name, copies }: Move,
  old: NameRecord | null,
  target: PinTarget,
): Promise<PinPut> {
  const before = await (old === null ? firstPolicyOf(deps, target) : policyOfName(deps, old));
  const policy = await changedPolicyOf(deps, before, copies);
  return newPin(target, { name, on: ruleOf(policy) }, policy);
}

const indexingOf = (deps: NameDeps, cid: CidText): SimpleCommand[] =>
  deps.search().isEnabled ? [requestIndexing(cid)] : [];

/** A sync's wish not to be indexed lasts until the name is indexed on request. */
async function wantsIndex(deps: NameDeps, old: NameRecord | null): Promise<boolean> {
  if (!old?.settings.noIndex) return true;
  const cids = [old.versions[0].cid];
  return (await deps.query('names.indexing', { cids }, localRead)).value[0] !== 'none';
}

/** Whether a move to this CID brings back a state that has had its copies. */
async function isReturn(deps: NameDeps, name: string, old: NameRecord | null, cid: CidText) {
  if (old?.versions.some((one) => one.cid === cid)) return true;
  if (listedIndexOf(deps, name, cid) !== undefined) return true;
  return (await holdsOf(deps, cid, localRead)).pin?.kind === 'state';
}

interface Staged {
  readonly copied: Copied;
  /** Set if the CID has a pin now. The move goes there, even if its reference has moved on. */
  readonly target?: PinTarget;
}

/** Pins the CID of a move and waits for its copies. Settings and rollbacks give null. */
async function stageMove(deps: NameDeps, move: Move, to: Destination): Promise<Staged | null> {
  const { name, keyed = null, expectedVersion = null } = move;
  if (!('cid' in to) || move.wait === false || move.follow !== undefined) return null;
  if (to.cid === `@${name}` && !isDemanded(move)) return null;
  const known = await readName(deps, move);
  const made = known && keyed && rules.versionMadeBy(known, keyed);
  // The first request has waited, unless its content was missing.
  if (made) return { copied: (await answerWithoutWait(deps, made.cid, move)) ?? uncounted };
  checkVersion(name, known, expectedVersion);
  const target = await destinationOf(deps, name, to, known);
  if (!isDemanded(move) && (await isReturn(deps, name, known, target.cid))) return null;
  const answer = await answerWithoutWait(deps, target.cid, move);
  if (answer !== null) return { copied: answer };
  const awaited = await changeName(deps, { ...move, movesTo: to.cid }, async (old) => {
    checkVersion(name, old, expectedVersion);
    const put = await versionPutOf(deps, move, old, target);
    // A move that would be refused gets no copies.
    await planMove(deps, move, old, [put]);
    const marks = move.isDerived || isDerived(to.cid) ? await markDerived(deps, put.cid) : [];
    const staging = await planStaging(deps, { name, old }, [put, ...marks]);
    return { commands: staging.commands, result: () => staging.awaited };
  });
  return { copied: await awaitNamed(deps, awaited, move).catch(asUnmoved(name)), target };
}

/** The name moves once the new version has its copies, if a member has its content. */
export async function moveName(deps: NameDeps, given: Move, to: Destination): Promise<Moved> {
  const move = 'cid' in to ? { ...given, knownAs: pathIn(to.cid) } : given;
  const { name, keyed = null, expectedVersion = null } = move;
  const rescue = 'cid' in to || to.version !== undefined ? null : await rescueOf(deps, move);
  const staged = await stageMove(deps, move, to);
  const change = { ...move, movesTo: 'cid' in to ? to.cid : undefined };
  const moved = await changeName(deps, change, async (old): Promise<Plan<Moved>> => {
    const repeated = old && keyed && rules.versionMadeBy(old, keyed);
    if (old && repeated)
      return { commands: [], result: () => ({ ...repeated, settings: old.settings, moved: true }) };
    checkVersion(name, old, expectedVersion);
    if (rescue !== null) checkVersion(name, old, rescue.version);
    const target = rescue
      ? pinTargetOf(rescue.target.cid)
      : (staged?.target ?? (await destinationOf(deps, name, to, old)));
    const put = await versionPutOf(deps, move, old, target);
    const isKept = old?.versions.some(({ cid }) => cid === target.cid);
    const how = {
      isRollback: 'version' in to,
      restoresIndex: rescue?.target.index ?? listedIndexOf(deps, name, target.cid),
      isDerived: move.isDerived || ('cid' in to ? isDerived(to.cid) : !isKept),
      isStaged: staged?.target !== undefined,
    };
    const indexing = (await wantsIndex(deps, old)) ? indexingOf(deps, target.cid) : [];
    return planMove(deps, { ...move, ...how }, old, [put, ...indexing]);
  });
  return { ...moved, ...staged?.copied };
}

export interface VersionUpload {
  /** The CAR may leave out the blocks of the current version. */
  readonly car: AsyncIterable<Uint8Array>;
  /** `min` and `max` default to the name's. If given, they become the name's new setting. */
  readonly min: number | undefined;
  readonly max: number | undefined;
  /** @default as the name's last sync has asked */
  readonly index: boolean | undefined;
  /** The size of the whole version, with what the CAR leaves out. */
  readonly bytes: number | undefined;
}

/**
 * Stores a CAR as the next version of a name, which moves once that has its copies. If there are
 * none to wait for, one log entry pins the version and moves the name.
 */
export async function addVersion(
  deps: NameDeps,
  given: Move,
  { car, min, max, index: asked, bytes }: VersionUpload,
): Promise<Moved> {
  const { name, expectedVersion = null } = given;
  const wanted = wantedPinOf({ min, max }, 'query', deps.clusterWallMs);
  // The move checks these again. Here they save an upload that would be refused.
  const known = await readName(deps, given);
  checkVersion(name, known, expectedVersion);
  const index = asked ?? (await wantsIndex(deps, known));
  const move = { ...given, isIndexed: index };
  await checkedSettings(deps, move, known);
  if (known === null) await checkNewName(deps);
  const policyFor = async (record: NameRecord | null) => {
    const own = await policyOfName(deps, record);
    return { name, ...copiesOf(wanted, own), on: ruleOf(own) };
  };
  const own = await policyOfName(deps, known);
  await placementBeforeUpload(deps, wanted, { ...own, on: ruleOf(own) });
  const how = {
    ...(await policyFor(known)),
    bytesTotal: bytes ?? null,
    idempotencyKey: null,
    replaces: (await currentPinOf(deps, known))?.cid,
    staysHere: true,
    noIndex: !index,
  };

  async function putOf(old: NameRecord | null, root: AddedItem): Promise<PinPut> {
    checkVersion(name, old, expectedVersion);
    const { cid, given = cid, blocks } = root;
    const policy = await policyFor(old);
    const put = newPin({ cid, spelling: given }, { ...policy, expiresAtMs: null }, policy);
    return { ...put, bytes: root.bytes, blocks };
  }
  const indexing = (cid: CidText): SimpleCommand[] => (index ? indexingOf(deps, cid) : []);

  const planVersion: PlanAdd<Moved | Awaited> = async ([root, ...others]) => {
    if (others.length > 0)
      throw new AgentError('bad-request', 'the CAR has several roots, but a version is one CID');
    const old = await readName(deps, move);
    const put = await putOf(old, root);
    const atOnce = await planMove(deps, move, old, [put, ...root.commands, ...indexing(put.cid)]);
    if (!(await hasCopiesToAwait(deps, put, move))) return atOnce;
    const staging = await planStaging(deps, { name, old }, [put, ...root.commands]);
    return { commands: staging.commands, result: () => staging.awaited };
  };
  const { item, result } = await withTurns(deps, { names: [name] }, (beforeAttempt) =>
    deps.addCar(car, how, async (...given) => {
      await beforeAttempt();
      return planVersion(...given);
    }),
  );
  if ('moved' in result)
    return afterLocalApply(deps, move, { ...result, verified: move.wait === false ? null : 1 });
  const stored = { ...result, isSmall: item.blocks === 1 };
  const copied = await awaitStored(deps, stored, move).catch(asUnmoved(name));
  const moved = await changeName(deps, move, async (old) => {
    const put = await putOf(old, item);
    return planMove(deps, { ...move, isStaged: true }, old, [put, ...indexing(put.cid)]);
  });
  return { ...moved, ...copied };
}

/** Resolves with the current version. */
export function changeSettings(
  deps: CatalogWriter,
  change: NameChange,
  changed: (old: NameSettings, record: NameRecord) => NameSettings | Promise<NameSettings>,
): Promise<NameVersion> {
  return changeName(deps, change, async (old) => {
    if (old === null) throw noName(change.name);
    const { name, versions } = old;
    const settings = await changed(old.settings, old);
    const isSame = isDeepStrictEqual(settings, old.settings);
    return {
      commands: isSame ? [] : writeName(name, old, { versions, settings }),
      result: () => versions[0],
    };
  });
}

/** null deletes the policy. The same checks apply as for any other change of `public`. */
export const setBucketPolicy = (
  deps: CatalogWriter,
  change: NameChange & Pick<Move, 'gatewayDomain'>,
  bucketPolicy: WantedPolicy | null,
): Promise<NameVersion> =>
  changeSettings(deps, change, (_, old) =>
    checkedSettings(deps, { ...change, settings: { bucketPolicy } }, old),
  );

export const unfollow = (deps: NameDeps, change: NameChange): Promise<NameVersion> =>
  changeSettings(deps, change, (old) => ({ ...old, follow: null }));

/** The commands that release all versions but `kept`. If that is empty, they remove the name. */
export async function planVersionRelease(
  deps: CatalogWriter,
  old: NameRecord,
  { kept, confirmMany }: { readonly kept: readonly NameVersion[]; readonly confirmMany: boolean },
): Promise<SimpleCommand[]> {
  const cids = rules.droppedCids(old, kept);
  const { value: dropped } = await deps.query('holds.get', { cids }, localRead);
  const ofPins = confirmMany ? undefined : await pinCountOf(deps);
  return rules.releaseCommands(old, kept, { dropped, ofPins });
}

export interface Removed {
  readonly name: string;
  readonly index: LogIndex;
  readonly unpinned: CidText[];
  /** The name's last version. */
  readonly cid: CidText;
  /** The IPNS name whose key went with it, or null. */
  readonly ipns: string | null;
}

export function removeName(
  deps: CatalogWriter,
  change: NameChange & { readonly confirmMany: boolean },
): Promise<Removed> {
  const { name, expectedVersion = null, confirmMany } = change;
  return changeName(deps, change, async (old) => {
    checkVersion(name, old, expectedVersion);
    if (old === null) throw noName(name);
    const commands = await planVersionRelease(deps, old, { kept: [], confirmMany });
    commands.push(...(await planDomains(deps, name, old, null)));
    commands.push(...(await forgetNamePin(deps, name)));
    // A version that is public as a pin would go on serving the name's files.
    const cids = rules.droppedCids(old, []);
    const { value: held } = await deps.query('holds.get', { cids }, localRead);
    const own = held.flatMap(({ cid, names }) => (names.length > 1 ? [] : cid));
    commands.push(...(await deps.query('public.unmarks', { cids: own }, localRead)).value);
    const { value: cors } = await deps.query('index.get', corsRows.at(name), localRead);
    if (cors !== null) commands.push(corsRows.remove(name, cors.version));
    // A missing row has no version, so only the fence ends the holders' leases.
    commands.push(fenceOfAll);
    const unpinned = commands.flatMap((one) => (one.type === 'pin.rm' ? [one.cid] : []));
    const last = { cid: old.versions[0].cid, ipns: old.settings.ipns?.id ?? null };
    return { commands, result: (index) => ({ name, index: index ?? 0, unpinned, ...last }) };
  });
}
