/**
 * Pins and unpins CIDs. A list of changes is planned on one read and committed as one log entry,
 * and a single change is a list of one.
 */

import { isDeepStrictEqual } from 'node:util';
import { present } from '#base/assert.ts';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import { isSameRule } from '#base/wire/files/pin-rule.ts';
import { plural } from '#base/words.ts';
import { usersPinsIn } from '#cluster/catalog/members/query-records.ts';
import type { Holds } from '#cluster/catalog/pins/holds.ts';
import { withKept } from '#cluster/catalog/pins/pin-request.ts';
import { commit, idempotencyOf, type Plan, type Propose } from '#cluster/replica/commit.ts';
import { isNameReference, versionReferenceOf } from '#content/ipld/name-reference.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import type { CatalogReader } from './api.ts';
import {
  latestRead,
  localRead,
  type PinDeps,
  plainWrite,
  type Reading,
  type WriteOptions,
} from './api.ts';
import {
  type Awaited,
  answerWithoutWait,
  awaitNamed,
  type Copied,
  isDemanded,
  uncounted,
  type Waiting,
} from './holder-wait.ts';
import { checkIndexing } from './indexing.ts';
import { unpinnedCidOf } from './name-pins.ts';
import { withNamePolicies } from './name-policies.ts';
import type { Fleet } from './placement.ts';
import { isDerived, markDerived, resolveCid, resolveTarget } from './references.ts';
import {
  type Change,
  endsPin,
  type Kept,
  keptFor,
  type Planned,
  planChange,
  wantedPinOf,
} from './rules.ts';
import { withTurns } from './turns.ts';

/**
 * Lists create no pins while both counts are exceeded. The cluster then works on content that
 * nobody has, and every failed copy takes memory on its node and on the leader.
 */
const backlogMax = { underReplicated: 20_000, failed: 15_000 };
/** How often one attempt reads a name that keeps moving. */
const readsMax = 20;

/** `cid` is a CID in any spelling or `@NAME`. One that is pinned may have a path. */
export type Asked = { readonly cid: string; readonly expectedVersion?: LogIndex | null } & (
  | { readonly action: 'pin'; readonly fields: PinFields }
  | { readonly action: 'unpin' }
);

export interface ChangeOptions extends WriteOptions, Waiting {
  /**
   * Each item stands alone, and a refusal is its result. Otherwise one refusal fails the call, and
   * of several items with one CID the first counts. Such a list is an import, and does not wait.
   */
  readonly isPartial?: boolean;
  /** Has the pins indexed for search. */
  readonly index?: boolean;
  /** What a repeat with the same key must ask again, if that is not the items. */
  readonly request?: object;
}

interface Outcome extends Kept, Partial<Copied> {
  readonly refusal: AgentError | null;
}

export interface Changed {
  /**
   * The log index of the entry, which is the new version of each pin in it; null if there is none.
   */
  readonly index: LogIndex | null;
  /** `cid` is as it was given, if that could not be read. */
  readonly results: readonly (Pick<Asked, 'action' | 'cid'> & Outcome)[];
}

/** A refusal concerns one item. Any other error fails the request. */
function asRefusal(thrown: unknown): AgentError {
  const codes = ['bad-request', 'not-found', 'conflict'];
  if (thrown instanceof AgentError && codes.includes(thrown.code)) return thrown;
  throw thrown;
}

export function orThrow<T>(outcome: T | AgentError): T {
  if (outcome instanceof AgentError) throw outcome;
  return outcome;
}

export const proposerOf =
  (deps: Pick<PinDeps, 'propose'>, options: WriteOptions, request: object = {}): Propose =>
  (command, attempt) => {
    const idempotency = idempotencyOf(options.idempotencyKey, request, attempt);
    return deps.propose(command, { idempotency, timeoutMs: options.timeoutMs });
  };

export async function holdsOf(deps: CatalogReader, cid: CidText, how: Reading): Promise<Holds> {
  const { value } = await deps.query('holds.get', { cids: [cid] }, how);
  return present(value[0], 'the holds of one CID');
}

/** The number that the guard against removing many pins compares with. */
export const pinCountOf = async (deps: CatalogReader, how = localRead): Promise<number> =>
  usersPinsIn((await deps.query('stats', {}, how)).value);

/** `ruled` are the requests and the pins that are to be judged. */
export async function fleetOf(
  deps: PinDeps,
  ruled: readonly ({ readonly on?: unknown } | null)[],
): Promise<Fleet> {
  const hasRule = ruled.some((one) => one?.on !== undefined);
  return { members: hasRule ? await deps.stores().taggedMembers() : [], usual: deps.copiesDefault };
}

/** A pin that a name or a share keeps after its removal is no longer public as a pin. */
async function withMarksEnded(
  deps: PinDeps,
  changes: readonly Change[],
  planned: Planned[],
): Promise<Planned[]> {
  const all: Planned[] = [];
  for (const [at, one] of planned.entries()) {
    const { command, holds } = one;
    const isKept =
      changes[at]?.action === 'unpin' &&
      !(command instanceof AgentError) &&
      command.type !== 'pin.rm';
    const unmarks =
      isKept && (await deps.query('public.unmarks', { cids: [holds.cid] }, localRead));
    all.push(unmarks ? { ...one, further: unmarks.value } : one);
  }
  return all;
}

/**
 * A pin, node or tag may be newer than this node's catalog. So a plan that ends or refuses anything
 * rests on a read that has seen every earlier write.
 */
export async function planChanges(
  deps: PinDeps,
  changes: readonly Change[],
  { timeoutMs, confirmMany }: WriteOptions,
): Promise<Planned[]> {
  const isEnding = changes.some(endsPin);
  const wanted = changes.flatMap((change) => (change.action === 'pin' ? change.wanted : []));

  async function planOn(how: Reading): Promise<Planned[]> {
    const { value } = await deps.query('holds.get', { cids: changes.map(({ cid }) => cid) }, how);
    const fleet = await fleetOf(deps, [...wanted, ...value.map(({ pin }) => pin)]);
    const pinCount = isEnding && !confirmMany ? await pinCountOf(deps) : null;
    const facts = { ...fleet, pinCount, wallMs: Date.now() };
    const planned = changes.map((change, at): Planned => {
      const holds = present(value[at], 'the holds of a change');
      try {
        return { holds, command: planChange(change, holds, facts) };
      } catch (thrown) {
        return { holds, command: asRefusal(thrown) };
      }
    });
    return withMarksEnded(deps, changes, await withNamePolicies(deps, changes, planned));
  }

  const local = isEnding ? null : await planOn(localRead);
  const stands = local?.every(({ command }) => !(command instanceof AgentError));
  return local !== null && stands ? local : planOn(latestRead(timeoutMs));
}

/**
 * The rules may refuse today what they allowed when a request first came. For such a repeat, this
 * gives a command to propose in its place: the catalog answers with the first result, and would
 * refuse the command itself. Otherwise it gives null.
 */
export async function repeatCommand(
  deps: PinDeps,
  { key: given, attempt }: { readonly key: string | null; readonly attempt: number },
  cid: CidText,
): Promise<SimpleCommand | null> {
  const key = idempotencyOf(given, {}, attempt)?.key;
  if (key === undefined || !(await deps.query('idempotency.has', { key }, localRead)).value)
    return null;
  return { type: 'pin.rm', cid, expectedVersion: Number.MAX_SAFE_INTEGER };
}

/** The name, if the text is `@NAME` without a version or a path. */
function wholeNameOf(text: string): string | undefined {
  const reference = versionReferenceOf(text);
  return reference?.path === '' && reference.version === undefined ? reference.name : undefined;
}

/** Resolves each item's CID and checks its fields. */
async function changesOf(
  deps: PinDeps,
  items: readonly Asked[],
  { timeoutMs }: WriteOptions,
): Promise<(Change | AgentError)[]> {
  // A write must not act on a version that a name has left.
  let how = latestRead(timeoutMs);

  async function changeOf(asked: Asked): Promise<Change> {
    const { expectedVersion } = asked;
    const ofName = wholeNameOf(asked.cid);
    if (asked.action === 'unpin') {
      const given = await resolveCid(deps, asked.cid, how);
      const cid = ofName === undefined ? given : await unpinnedCidOf(deps, ofName, given);
      return { action: 'unpin', cid, expectedVersion, ...(cid === given && { ofName }) };
    }
    const target = await resolveTarget(deps, asked.cid, how);
    const wanted = wantedPinOf(asked.fields, 'body', deps.clusterWallMs);
    const origin = { ofName, isDerived: isDerived(asked.cid) };
    return { action: 'pin', ...target, wanted, expectedVersion, ...origin };
  }

  const changes: (Change | AgentError)[] = [];
  for (const asked of items) {
    const change = await changeOf(asked).catch(asRefusal);
    changes.push(change);
    // This node has now applied every earlier write.
    if (isNameReference(asked.cid) && !(change instanceof AgentError)) how = localRead;
  }
  return changes;
}

/** Throws `overloaded` if the list would add to a backlog of pins that cannot be fetched. */
function checkBacklog(deps: PinDeps, planned: readonly Planned[]): void {
  const { underReplicated = 0, failed = 0 } = deps.replication() ?? {};
  if (underReplicated <= backlogMax.underReplicated || failed <= backlogMax.failed) return;
  const makesPin = ({ holds, command }: Planned): boolean =>
    holds.pin === null && !(command instanceof AgentError) && command.type === 'pin.put';
  if (!planned.some(makesPin)) return;
  throw new AgentError(
    'overloaded',
    `${plural(underReplicated, 'pin lacks', 'pins lack')} copies and ` +
      `${plural(failed, 'copy', 'copies')} cannot be fetched; make their ` +
      'content available or remove those pins (`pin ls --state under-replicated`), then try again',
  );
}

/** A request for a name is the same one after the name has moved. */
function requestOf(items: readonly Asked[], changes: readonly Change[]): object {
  const [asked] = items;
  if (asked === undefined || items.length > 1) return items;
  const { expectedVersion = null } = asked;
  const cid = isNameReference(asked.cid) ? asked.cid : changes[0]?.cid;
  if (asked.action === 'unpin') return { type: 'pin.rm', cid, expectedVersion };
  return { pin: cid, wanted: asked.fields, expected: expectedVersion };
}

/** The items of a request as of one read. */
interface Resolved {
  readonly changes: readonly Change[];
  /** Keep the derived CIDs off the IPFS network. */
  readonly marks: readonly SimpleCommand[];
  /** `outcomeOf` gives a change's refusal, or the names that keep its pin. */
  resultsOf(outcomeOf: (change: Change) => Outcome): Changed['results'];
}

async function resolveItems(
  deps: PinDeps,
  items: readonly Asked[],
  options: ChangeOptions,
): Promise<Resolved> {
  const { isPartial = false } = options;
  const checked = await changesOf(deps, items, options);
  if (!isPartial) checked.forEach(orThrow);
  const valid = checked.flatMap((change) => (change instanceof AgentError ? [] : change));
  const firstOf = new Map(valid.toReversed().map((change) => [change.cid, change]));
  const changes = valid.filter((change) => firstOf.get(change.cid) === change);

  const resultsOf: Resolved['resultsOf'] = (outcomeOf) =>
    items.map(({ action, cid: given }, at) => {
      const change = present(checked[at], 'the change of an item');
      if (change instanceof AgentError) return { action, cid: given, refusal: change };
      const { cid } = change;
      if (firstOf.get(cid) === change || !isPartial) return { action, cid, ...outcomeOf(change) };
      const refusal = new AgentError('bad-request', `${cid} is in this batch already`);
      return { action, cid: given, refusal };
    });

  const marks: SimpleCommand[] = [];
  for (const change of changes)
    if (change.action === 'pin' && change.isDerived)
      marks.push(...(await markDerived(deps, change.cid)));
  return { changes, marks, resultsOf };
}

/** Whether a change that was given as `@NAME` no longer concerns that name's current version. */
async function isOvertaken(deps: PinDeps, changes: readonly Change[]): Promise<boolean> {
  for (const { ofName: name, cid } of changes) {
    if (name === undefined) continue;
    const { value: record } = await deps.query('names.get', { name }, localRead);
    if (record?.versions[0].cid !== cid) return true;
  }
  return false;
}

/** Whether the request changes a pin that was wanted before it, and so is about its settings. */
function isSetting({ holds: { pin }, command }: Planned, { index }: Changed): boolean {
  if (pin === null || command instanceof AgentError || command.type !== 'pin.put') return false;
  if (pin.kind === 'state') return true;
  // A repeat of the request that made the pin has that request's entry.
  if (pinKindOf(pin) === 'upload' || pin.createdIndex === index) return false;
  const after = withKept(command, pin);
  // A repeat of a request with a relative expiry has a later one.
  const isExpiryKept = (after.expiresAtMs === null) === (pin.expiresAtMs === null);
  const fields = ['name', 'min', 'max', 'labels'] as const;
  const isSame = fields.every((field) => isDeepStrictEqual(after[field], pin[field]));
  return !isSame || !isExpiryKept || !isSameRule(pin.on, after.on);
}

async function copiesOfChange(
  deps: PinDeps,
  planned: Planned,
  changed: Changed,
  options: ChangeOptions,
): Promise<Copied> {
  const { holds, command } = planned;
  if (command instanceof AgentError || command.type !== 'pin.put') return uncounted;
  const isForSearch = options.index === true && holds.pin !== null;
  if (!isDemanded(options) && (isForSearch || isSetting(planned, changed))) return uncounted;
  const { cid, min, on } = holds.pin === null ? command : withKept(command, holds.pin);
  const answer = await answerWithoutWait(deps, cid, options);
  return answer ?? awaitNamed(deps, { cid, min, on }, options);
}

/** A pin is answered once it has its copies, if a member has its content. */
export async function changePins(
  deps: PinDeps,
  items: readonly Asked[],
  options: ChangeOptions,
): Promise<Changed> {
  const { isPartial = false, index: isIndexed = false, idempotencyKey: key } = options;
  let resolved = await resolveItems(deps, items, options);
  let committed: readonly Planned[] = [];
  const names = resolved.changes.flatMap(({ ofName }) => ofName ?? []);
  if (isIndexed) checkIndexing(deps);
  const request = options.request ?? requestOf(items, resolved.changes);
  // A list may fill its entry, and a repeat counts its commands. So its marks are written before
  // it, and again after it, because the leader removes a mark that has no pin.
  const isList = isPartial || resolved.changes.length > 1;
  const markList = (): Promise<void> =>
    commit(proposerOf(deps, { ...plainWrite, timeoutMs: options.timeoutMs }), async () => ({
      commands: isList ? resolved.marks : [],
      result: () => undefined,
    }));

  /** An edit releases the state that `@NAME` stood for, so each attempt resolves it anew. */
  async function planCurrent(attempt: number, beforeAttempt: () => Promise<void>) {
    for (let reads = 1; reads <= readsMax; reads++) {
      await beforeAttempt();
      if (names.length > 0 && (attempt > 1 || reads > 1)) {
        resolved = await resolveItems(deps, items, options);
        await markList();
      }
      const { changes } = resolved;
      const planned = changes.length === 0 ? [] : await planChanges(deps, changes, options);
      if (!(await isOvertaken(deps, changes))) return planned;
    }
    throw new AgentError('overloaded', `too many changes of name ${names[0]} at once; try again`);
  }

  async function plan(attempt: number, beforeAttempt: () => Promise<void>): Promise<Plan<Changed>> {
    const planned = await planCurrent(attempt, beforeAttempt);
    committed = planned;
    const { changes, marks, resultsOf } = resolved;
    if (isPartial) checkBacklog(deps, planned);
    const byCid = new Map(planned.map((one) => [one.holds.cid, one]));
    const own = planned.flatMap(({ command }) => (command instanceof AgentError ? [] : command));
    const refused = planned.find(({ command }) => command instanceof AgentError);
    const repeat = refused && (await repeatCommand(deps, { key, attempt }, refused.holds.cid));
    if (refused && !repeat && !isPartial) throw refused.command;
    const further = planned.flatMap(({ further = [] }) => further);
    const indexing = isIndexed ? changes.map(({ cid }) => requestIndexing(cid)) : [];

    function result(index: LogIndex | null, value: unknown): Changed {
      // For a repeat, the entry is that of the first request.
      const { versions = index === null ? [] : [index] } = Object(value) as {
        versions?: unknown[];
      };
      const isWhole = !isPartial || versions.length === changes.length + further.length;
      if (!isWhole && versions.length < own.length)
        throw new AgentError(
          'conflict',
          `this batch was committed as entry ${index} without some of its items, which the ` +
            'rules would allow now; send those with another Idempotency-Key',
        );
      const results = resultsOf(({ action, cid }) => {
        const { holds, command } = present(byCid.get(cid), 'the plan of a change');
        if (command instanceof AgentError && !isWhole) return { refusal: command };
        return { refusal: null, ...(action === 'unpin' && keptFor(holds)) };
      });
      return { index, results };
    }

    const isConditional = changes.some(({ expectedVersion = null }) => expectedVersion !== null);
    return {
      commands: repeat ? [repeat] : [...own, ...further, ...indexing, ...(isList ? [] : marks)],
      isConditional,
      result,
    };
  }

  await markList();
  const changed = await withTurns(deps, { names }, (beforeAttempt) =>
    commit(proposerOf(deps, options, request), (attempt) => plan(attempt, beforeAttempt)),
  );
  await markList();
  if (isPartial) return changed;
  const waits = committed.map(
    async (one) => [one.holds.cid, await copiesOfChange(deps, one, changed, options)] as const,
  );
  const copied = new Map(await Promise.all(waits));
  const results = changed.results.map((one) =>
    one.action === 'pin' ? { ...one, ...copied.get(one.cid) } : one,
  );
  return { ...changed, results };
}

/** Waits until the pin has its copies, since it may need blocks that only the old one keeps. */
export async function unpinReplaced(
  deps: PinDeps,
  { old, next }: { readonly old: CidText; readonly next: Awaited },
  options: WriteOptions & { readonly waitMs: Ms; readonly signal: AbortSignal },
): Promise<void> {
  if (next.cid === old) return;
  const { waitMs, signal } = options;
  await awaitNamed(deps, next, { waitMs, signal });
  await changePins(deps, [{ action: 'unpin', cid: old }], { ...options, idempotencyKey: null });
}
