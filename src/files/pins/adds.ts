/**
 * Stores content on this node, pins it under the same rules as a pin by CID, and waits for its
 * copies.
 */

import { present } from '#base/assert.ts';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { AddEntry, AddedItem, CarSource } from '#content/api.ts';
import type { AddOptions, PlanAdd, StoredRoot } from '#replication/add.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { dateAgain, keepNames } from './added-names.ts';
import { type PinDeps, plainWrite } from './api.ts';
import { fleetOf, orThrow, planChanges, repeatCommand } from './changes.ts';
import { awaitStored, type Copied, type Waiting } from './holder-wait.ts';
import { awaitRehashed } from './known-content.ts';
import { catchUpWithLeader } from './listing.ts';
import { type PlacedPin, placementOf, type RulePolicy, type RuleRequest } from './placement.ts';
import {
  type FieldPlace,
  type PinChange,
  type Planned,
  planChange,
  type WantedPin,
  wantedPinOf,
} from './rules.ts';

export const temporaryMs: Ms = 86_400_000;

export type Content = { readonly entries: AsyncIterable<AddEntry> } | { readonly car: CarSource };

export interface Upload
  extends Waiting,
    Partial<Pick<AddOptions, 'bytesTotal' | 'profile' | 'replaces'>> {
  /** Nothing is stored without a pin, so with null the content gets one that lasts a day. */
  readonly fields: PinFields | null;
  readonly place: FieldPlace;
  /** Has the content indexed, if this node indexes. */
  readonly index: boolean;
  readonly idempotencyKey?: string | null;
}

/** `verified` is that of the root with the fewest copies. */
export interface Added extends Copied {
  readonly task: string;
  /** The first root. */
  readonly item: AddedItem;
  /** Every root that was pinned. An existing pin keeps the copies that the request left out. */
  readonly roots: readonly (Copies & { readonly cid: CidText })[];
  /** The log index of the entry, which is also the version of the pins. */
  readonly index: LogIndex;
  /** The name that the first root's pin had before, if that was another one. */
  readonly renamedFrom: string | undefined;
}

/** Refuses a request that no nodes can meet before its content is read. */
export async function placementBeforeUpload(
  deps: PinDeps,
  request: RuleRequest,
  inherited: PlacedPin | null,
): Promise<RulePolicy> {
  const judge = async (): Promise<RulePolicy> =>
    placementOf(request, inherited, await fleetOf(deps, [request, inherited]));
  // A node or tag may be newer than this node's catalog.
  return judge().catch(() => catchUpWithLeader(deps).then(judge));
}

function wantedOf(deps: PinDeps, { fields, place }: Upload): WantedPin {
  if (fields === null) {
    const expiresAtMs = deps.clusterWallMs() + temporaryMs;
    return { name: temporaryName, expiresAtMs, keepsExisting: true };
  }
  const wanted = wantedPinOf(fields, place, deps.clusterWallMs);
  // The expiry of an earlier pin must not apply to content that is added now.
  return { ...wanted, expiresAtMs: wanted.expiresAtMs ?? null };
}

/** Spares most adds a read. If a pin exists after all, the catalog refuses the plan. */
async function planAsNew(deps: PinDeps, changes: readonly PinChange[]): Promise<Planned[]> {
  const fleet = await fleetOf(
    deps,
    changes.map(({ wanted }) => wanted),
  );
  const facts = { ...fleet, pinCount: null, wallMs: Date.now() };
  return changes.map((change) => {
    const holds = {
      cid: change.cid,
      pin: null,
      count: 0,
      names: [],
      shares: 0,
      pinVersion: 0,
      rowVersion: 0,
    };
    return { holds, command: planChange({ ...change, expectedVersion: 0 }, holds, facts) };
  });
}

/** If a pin appears after the plan, the entry is refused, since that pin's name would be lost. */
function pinCommands({ holds, command }: Planned, name: string | undefined): SimpleCommand[] {
  const put = orThrow(command);
  if (name === undefined || put.type !== 'pin.put') return [put];
  return holds.pin === null ? [{ ...put, expectedVersion: 0 }] : [put, ...keepNames(holds, name)];
}

export async function addContent(deps: PinDeps, content: Content, upload: Upload): Promise<Added> {
  const { bytesTotal = null, profile, replaces, idempotencyKey = null } = upload;
  const wanted = wantedOf(deps, upload);
  const { name, keepsExisting } = wanted;
  const givenName = keepsExisting ? undefined : name;
  const placement = await placementBeforeUpload(deps, wanted, null);
  const isIndexed = upload.index && !keepsExisting && deps.search().isEnabled;

  /** An existing pin keeps its rule, unless the request has one. */
  let rules: RulePolicy['on'][] = [];
  let wasPinned: boolean[] = [];

  const plan: PlanAdd<Omit<Added, 'task' | 'item' | 'verified'>> = async (roots, attempt) => {
    const changes = roots.map(({ cid, given = cid, bytes, blocks }): PinChange => {
      return { action: 'pin', cid, spelling: given, wanted, size: { bytes, blocks } };
    });
    const isNew = roots.every((root) => root.isNew);
    // The pin that refused the last two plans has not reached this node's catalog.
    if (attempt > 2) await catchUpWithLeader(deps);
    const planned = await (isNew
      ? planAsNew(deps, changes)
      : planChanges(deps, changes, plainWrite));
    rules = planned.map(({ holds }) => placement.on ?? holds.pin?.on);
    wasPinned = planned.map(({ holds }) => holds.pin !== null);
    const isRefused = planned.some(({ command }) => command instanceof AgentError);
    const asked = { key: idempotencyKey, attempt };
    const repeat = isRefused ? await repeatCommand(deps, asked, roots[0].cid) : null;
    const dated = await dateAgain(deps, present(planned[0], 'the first plan').holds, givenName);
    const commandsOf = ({ cid, commands, noIndex }: StoredRoot, at: number): SimpleCommand[] => [
      ...pinCommands(present(planned[at], 'the plan of a root'), at === 0 ? givenName : undefined),
      ...commands,
      ...(isIndexed && !noIndex ? [requestIndexing(cid)] : []),
    ];
    const formerName = planned[0]?.holds.pin?.name;
    const renamedFrom = formerName && (name ?? formerName) !== formerName ? formerName : undefined;
    return {
      commands: repeat ? [repeat] : [...roots.flatMap(commandsOf), ...dated],
      result: (index, value) => {
        // Only the pins' commands have results, and a repeated key gets those of the first entry.
        const { values } = value as { values: (Copies | null)[] };
        const copies = values.flatMap((one) => (one?.min === undefined ? [] : one));
        const pins = roots.map(({ cid }, at) => ({ cid, ...present(copies[at], 'its copies') }));
        return { roots: pins, index: present(index, 'the entry of an add'), renamedFrom };
      },
    };
  };

  const options = { name, ...placement, bytesTotal, profile, replaces, idempotencyKey };
  const how: AddOptions = { ...options, keepsMetadata: keepsExisting, noIndex: !upload.index };
  const { task, item, result } = await ('car' in content
    ? deps.addCar(content.car, how, plan)
    : deps.add(content.entries, how, plan));
  const copied = await Promise.all(
    result.roots.map(({ cid, min }, at) => {
      const pin = { cid, min, on: rules[at], isSmall: item.blocks === 1 };
      return (wasPinned[at] ? awaitRehashed : awaitStored)(deps, pin, upload);
    }),
  );
  const counts = copied.flatMap(({ verified }) => verified ?? []);
  return { task, item, ...result, verified: counts.length === 0 ? null : Math.min(...counts) };
}
