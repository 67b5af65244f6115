/**
 * Adds content. The blocks are first stored and fsynced here, and sent to the other holders as they
 * are cut. Then one log entry, which the caller plans, creates the pin with its metadata and its
 * allocation. Success means that the blocks are here and the entry is committed. A node without
 * room, or without the previous version of a sync, has another member store them instead (relay/).
 *
 * If the outcome of the entry is unknown, the caller gets an error and the blocks stay. They may be
 * deleted if only this add needed them, and either its refusal was committed or its entry certainly
 * never reached a log. If the process ends first, the copy's lease decides (holder/leases.ts).
 */

import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { present } from '#base/assert.ts';
import type { CidText, LogIndex, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';
import { createBatcher } from '#base/system/batcher.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import { simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import type { RelayedImport } from '#base/wire/replication/relay-message.ts';
import { type Copies, copiesDefault, copiesOf } from '#cluster/catalog/pins/pin-request.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { commit, idempotencyOf, type Plan } from '#cluster/replica/commit.ts';
import type { ProposeOptions } from '#cluster/replica/proposer.ts';
import type { AddEntry, AddedItem, CarSource, ContentEngine, StoredItem } from '#content/api.ts';
import { cidV0Text } from '#content/ipld/cid-text.ts';
import type { ImportProfile } from '#content/ipld/import-profile.ts';
import { carFilesOf } from '#content/thread/part-stream.ts';
import type { AddPlacement, PlaceAdd } from './add-placement.ts';
import type { AddEnd, AddEvent } from './holder/api.ts';
import { firstAllocation, isAllocationRefused } from './plan/first-allocation.ts';
import { metadataCommand, pathsMax } from './plan/metadata.ts';
import type { OpenRelay, Relayed } from './relay/sender.ts';
import type { Tasks } from './tasks.ts';

const proposeTimeoutMs = 30_000;
/** Nobody waits for the end of a lease, so those of a run of adds share a transaction. */
const leaseEndsApartMs = 250;
/** The limit on adds that run or wait. One that waits keeps about 200 kB of its content. */
const addsMax = 512;
/** Bytes of a file's beginning that its metadata is made from. */
const headBytesMax = 32 * 1024;

/** With these errors no leader accepted the proposal. After any other it may be committed. */
const neverTaken = new Set<ErrorCode>(['not-leader', 'no-quorum', 'overloaded']);
/** The caller's token and the guard against removals are checked before an entry is appended. */
const neverAppended = new Set<ErrorCode>([...neverTaken, 'unauthorized', 'needs-confirmation']);

export interface AddOptions {
  /** The pin's name. If omitted, a metadata row of an earlier add stays. */
  readonly name?: string | undefined;
  /** A metadata row of an earlier add stays, whatever the name. */
  readonly keepsMetadata?: boolean | undefined;
  /** No text of the content goes into the catalog, which every member and every backup has. */
  readonly noIndex?: boolean | undefined;
  readonly bytesTotal: number | null;
  /** The next three options choose the nodes that get the blocks while they are cut. */
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly on?: Rule | undefined;
  /** With a key, the entry is committed once and a retry gets the first result. */
  readonly idempotencyKey: string | null;
  readonly profile?: ImportProfile | undefined;
  /** The pin that this one succeeds. A CAR may leave out its blocks. */
  readonly replaces?: CidText | undefined;
  /** That pin probably has none of the blocks, so its holders are sent all of them. */
  readonly isFresh?: boolean | undefined;
  /** This node keeps a copy if it can, so that the next version costs only what has changed. */
  readonly staysHere?: boolean | undefined;
}

export interface StoredRoot extends AddedItem {
  /** The root probably has no pin, so a plan may skip the read. Only the first attempt guesses. */
  readonly isNew: boolean;
  /** False if another member has stored it, and keeps it on a lease. */
  readonly isHere: boolean;
  /** Whether this add or an earlier one has asked not to index it. */
  readonly noIndex?: boolean;
  /** The root's metadata and its first allocation. They follow the command that pins it. */
  readonly commands: readonly SimpleCommand[];
}

/** Plans the entry that pins the roots. Only a CAR can have several. See `commit`. */
export type PlanAdd<T> = (
  roots: readonly [StoredRoot, ...StoredRoot[]],
  attempt: number,
) => Promise<Plan<T>>;

export interface AddingDeps {
  readonly engine: ContentEngine;
  readonly tasks: Tasks;
  readonly appliedIndex: () => LogIndex;
  readonly node: string;
  readonly copiesDefault?: Copies;
  readonly wallMs: () => number;
  readonly isPinned: (cid: CidText) => Promise<boolean>;
  /** The CID's row in `content_metadata`, or null. */
  readonly metadataOf: (cid: CidText) => Promise<Readonly<Record<string, unknown>> | null>;
  readonly propose: (command: Command, options: ProposeOptions) => Promise<CommandResult>;
  readonly place: PlaceAdd;
  readonly openRelay: OpenRelay;
  /** The content hosts of these members. */
  readonly hostsOf: (members: readonly PeerId[]) => readonly string[];
  /** Tells the holder, which must not drop the copy while the pin is on its way. */
  readonly onAdd: (event: AddEvent) => void;
}

/** Reads from the local copy of the index. */
export const metadataFrom =
  (query: CatalogQuery): AddingDeps['metadataOf'] =>
  async (cid) => {
    const row = await query('index.get', { index: 'content_metadata', key: cid });
    return row?.value ?? null;
  };

export interface AddResult<T> {
  readonly task: string;
  /** The first root. */
  readonly item: AddedItem;
  readonly roots: readonly CidText[];
  /** The result of the log entry. */
  readonly entry: CommandResult;
  /** The result of the caller's plan. */
  readonly result: T;
}

export interface Adding {
  add<T>(
    entries: AsyncIterable<AddEntry>,
    options: AddOptions,
    plan: PlanAdd<T>,
  ): Promise<AddResult<T>>;
  addCar<T>(car: CarSource, options: AddOptions, plan: PlanAdd<T>): Promise<AddResult<T>>;
}

/** One add in progress. */
interface Add {
  readonly options: AddOptions;
  readonly seen: Seen;
  readonly placement: AddPlacement;
  /** null if this node has stored the content. */
  readonly relay: Relayed | null;
}

/** What an add imports, and how this node's engine does that. */
interface Source {
  readonly import: RelayedImport;
  readonly entries: (seen: Seen) => AsyncIterable<AddEntry>;
  readonly store: (
    entries: AsyncIterable<AddEntry>,
    onProgress: (bytes: number) => void,
    copyTo: readonly string[],
  ) => Promise<StoredItem[]>;
}

export function createAdding(deps: AddingDeps): Adding {
  const { engine, tasks } = deps;
  const endLease = createBatcher<CidText, void>({
    run: async (batch) => {
      await engine.endLeasesOfAdds(batch.map(({ item }) => item));
      for (const { resolve } of batch) resolve();
      await wait(leaseEndsApartMs, undefined, { ref: false });
    },
  });
  const unclaim = createBatcher<readonly CidText[], void>({
    run: async (batch) => {
      engine.unclaimAdded(batch.flatMap(({ item }) => item));
      for (const { resolve } of batch) resolve();
    },
  });
  let active = 0;

  async function rootOf(
    stored: StoredItem,
    { options, seen, placement, relay }: Add,
    { attempt, mayAllocate }: Proposal,
  ): Promise<StoredRoot> {
    const isHere = relay === null;
    const { isNew, ...item } = stored;
    const { name, keepsMetadata } = options;
    const { bytes, blocks } = item;
    // New content is spared the read. If it has a row after all, the catalog refuses the entry.
    const isGuess = isNew && attempt === 1;
    const there = isGuess ? null : await deps.metadataOf(item.cid);
    const noIndex = options.noIndex === true || there?.noIndex === true;
    const metadata = metadataCommand({
      cid: item.cid,
      name: name ?? '',
      bytes,
      blocks,
      files: item.files,
      directory: seen.directory || item.files > 1,
      labels: {},
      addedAtMs: deps.wallMs(),
      addedBy: deps.node,
      head: seen.directory ? null : Buffer.concat(seen.head),
      paths: pathsInRoot(seen),
      noIndex,
    });
    // A row that a user wrote lacks this field, and is kept.
    const isTheirs = there !== null && !Object.hasOwn(there, 'addedAtMs');
    const keepsRow =
      isTheirs || (there !== null && (keepsMetadata || (name === undefined && !options.noIndex)));
    const commands: SimpleCommand[] = keepsRow
      ? []
      : [{ ...metadata, ...(isGuess && { expectedVersion: 0 }) }];
    // Known content probably has an allocation, or copies that the leader would rather keep.
    if (there !== null || !isNew || !mayAllocate)
      return { ...item, isNew: false, isHere, noIndex, commands };
    const { peers, term } = await placement.settle(stored);
    if (peers.length > 0) commands.push(firstAllocation(item.cid, peers, term));
    return { ...item, isNew: isGuess, isHere, noIndex, commands };
  }

  /** Commits the pins of stored roots. `tookMs` is how long the storing took. */
  async function pinRoots<T>(items: StoredItem[], add: Add, plan: PlanAdd<T>, tookMs: number) {
    const above = deps.appliedIndex();
    const cids = items.map(({ cid }) => cid);
    const { idempotencyKey, name, min, max, on } = add.options;
    // The request and not the command, whose metadata contains the time of the add.
    const request = { add: cids.join(), name, min, max, on };
    let end: AddEnd = { type: 'refused', index: 0 };
    let entry: CommandResult = { ok: true, index: above, version: null, value: null };
    let isProposed = false;
    let proposal: Proposal = { attempt: 1, mayAllocate: true };
    const retry = { tookMs, before: async () => add.relay?.renew(cids) };

    async function propose(command: Command): Promise<CommandResult> {
      const idempotency = idempotencyOfAdd(idempotencyKey, request, proposal);
      const batch: Command = { type: 'batch', commands: [...simpleCommandsOf(command)] };
      const how = { idempotency, timeoutMs: proposeTimeoutMs, isAdd: true };
      const result = await proposeLong(() => deps.propose(batch, how), retry).catch(
        (thrown: unknown) => {
          if (!neverAppended.has(asAgentError(thrown).code)) end = { type: 'unknown' };
          throw thrown;
        },
      );
      entry = result;
      isProposed = true;
      proposal = proposalAfter(proposal, result);
      if (!result.ok) end = { type: 'refused', index: result.index };
      return result;
    }

    if (add.relay === null) {
      deps.onAdd({ type: 'add-stored', roots: items });
      void unclaim(cids);
    }
    let result: T;
    try {
      result = await commit(propose, async () => {
        const [first, ...others] = await Promise.all(
          items.map((item) => rootOf(item, add, proposal)),
        );
        const planned = await plan([present(first, 'a root'), ...others], proposal.attempt);
        return { ...planned, isAvoidable: isAllocationRefused };
      });
      end = { type: 'committed', index: isProposed ? entry.index : deps.appliedIndex() };
    } finally {
      if (add.relay === null) deps.onAdd({ type: 'add-ended', cids, end });
      else if (end.type === 'refused') add.relay.release(cids);
    }
    // The holder ends any lease that is left over after its next start.
    for (const { cid, isNew } of items)
      if (isProposed && isNew) endLease(cid).catch(() => undefined);
    // A reused key gets its old result, although the pin may have been removed since.
    for (const cid of cids)
      if (isProposed && entry.index <= above && !(await deps.isPinned(cid)))
        throw new AgentError(
          'conflict',
          'the pin that was made under this Idempotency-Key has been removed: use another key',
        );
    return { result, entry, roots: cids };
  }

  /** The client may have several addresses, or a load balancer's. */
  function nameFullNode(cause: unknown): never {
    if (!(cause instanceof AgentError) || cause.code !== 'disk-full') throw cause;
    const advice = 'make room there, or send it to another node';
    throw new AgentError('disk-full', `${deps.node} is full: ${cause.message}; ${advice}`, {
      cause,
    });
  }

  async function storeAndPin<T>(
    options: AddOptions,
    plan: PlanAdd<T>,
    source: Source,
    onProgress: (bytes: number) => void,
  ): Promise<Omit<AddResult<T>, 'task'>> {
    const { name = '', on, bytesTotal, staysHere, profile, replaces, isFresh } = options;
    const seen: Seen = { directory: false, head: [], headBytes: 0, paths: [], tops: new Set() };
    const begunMs = performance.now();
    const copies = copiesOf(options, deps.copiesDefault ?? copiesDefault);
    const hints = { name, bytesTotal, staysHere, replaces, isFresh };
    const placement = await deps.place({ ...copies, on, ...hints });
    try {
      const holders = placement.others;
      const relay = await deps.openRelay({
        bytesTotal,
        on: on ?? [],
        holders,
        base: staysHere && replaces !== undefined ? { name, cid: replaces } : undefined,
        import: source.import,
      });
      const entries = source.entries(seen);
      // The leader allocates what another member has stored, as it does for known content.
      const items = relay
        ? (await relay.send(entries, onProgress)).map((item) => ({ ...item, isNew: false }))
        : await source.store(entries, onProgress, deps.hostsOf(holders)).catch(nameFullNode);
      if (source.import.type === 'files' && profile === 'unixfs-v0-2015')
        for (const one of items) Object.assign(one, { given: cidV0Text(one.cid) });
      const { isNew: _, ...item } = present(items[0], 'the root of an add');
      const add = { options, seen, placement, relay };
      const pinned = await pinRoots(items, add, plan, performance.now() - begunMs);
      await relay?.confirm(pinned.roots);
      return { item, ...pinned };
    } finally {
      placement.end();
    }
  }

  async function run<T>(
    options: AddOptions,
    plan: PlanAdd<T>,
    source: Source,
  ): Promise<AddResult<T>> {
    if (active >= addsMax)
      throw new AgentError(
        'overloaded',
        `${addsMax} adds are running or waiting already; try later`,
      );
    active += 1;
    try {
      const { name = '', bytesTotal } = options;
      return await tasks.run(
        { kind: 'add', bytesTotal, isHidden: isPackPin({ name }), shown: shownAdd },
        async ({ id, progress }) => ({
          task: id,
          ...(await storeAndPin(options, plan, source, progress)),
        }),
      );
    } finally {
      active -= 1;
    }
  }

  return {
    add: (entries, options, plan) =>
      run(options, plan, {
        import: { type: 'files', profile: options.profile },
        entries: (seen) => watch(entries, seen),
        store: async (watched, onProgress, copyTo) => [
          await engine.add(watched, onProgress, options.profile, copyTo),
        ],
      }),
    addCar: (car, options, plan) => {
      const { files, roots } = carFilesOf(car);
      const base = options.replaces;
      return run(options, plan, {
        import: { type: 'car', roots: roots && [...roots], base },
        entries: () => files,
        store: (_files, onProgress, copyTo) => engine.addCar(car, onProgress, copyTo, base),
      });
    },
  };
}

/** What any reader of the tasks may see. The result of the plan is its caller's alone. */
const shownAdd = ({ task, item, roots, entry }: AddResult<unknown>): object => ({
  task,
  item,
  roots,
  result: entry,
});

/** Which of an add's entries is planned. A refused allocation does not use up an attempt. */
interface Proposal {
  readonly attempt: number;
  readonly mayAllocate: boolean;
}

const proposalAfter = ({ attempt, mayAllocate }: Proposal, result: CommandResult): Proposal =>
  mayAllocate && isAllocationRefused(result)
    ? { attempt, mayAllocate: false }
    : { attempt: attempt + 1, mayAllocate: true };

/**
 * A repeated add follows the stored refusals from key to key, until it finds its first result. So
 * every release must derive the same keys.
 */
function idempotencyOfAdd(
  key: string | null,
  request: object,
  { attempt, mayAllocate }: Proposal,
): ProposeOptions['idempotency'] {
  const usual = idempotencyOf(key, request, attempt);
  if (usual === null || mayAllocate) return usual;
  return { ...usual, key: `unallocated ${hash('sha256', usual.key, 'hex')}` };
}

interface Retry {
  /** How long the storing took. */
  readonly tookMs: number;
  /** Throws if the content is no longer stored. */
  readonly before: () => Promise<void>;
}

const againMs = 1000;
const waitMsMax = 3_600_000;

/** Retries for as long as the storing took, so that a minute without a leader can't waste hours. */
async function proposeLong(propose: () => Promise<CommandResult>, { tookMs, before }: Retry) {
  const endMs = performance.now() + Math.min(waitMsMax, tookMs);
  for (;;)
    try {
      return await propose();
    } catch (thrown) {
      if (!neverTaken.has(asAgentError(thrown).code) || performance.now() >= endMs) throw thrown;
      await wait(againMs);
      await before();
    }
}

/** What the entries showed on their way into the engine, for the metadata. */
interface Seen {
  directory: boolean;
  readonly head: Uint8Array[];
  headBytes: number;
  readonly paths: string[];
  /** The distinct first segments of the paths; at most two are kept. */
  readonly tops: Set<string>;
}

/** The paths relative to the CID. The engine makes a single top-level entry the root. */
function pathsInRoot({ paths, tops }: Seen): readonly string[] {
  if (tops.size > 1) return paths;
  return paths.flatMap((path) => path.split('/').slice(1).join('/') || []);
}

async function* watch(entries: AsyncIterable<AddEntry>, seen: Seen): AsyncIterable<AddEntry> {
  for await (const entry of entries) {
    seen.directory ||= entry.content === null || entry.path.includes('/');
    if (seen.paths.length < pathsMax) seen.paths.push(entry.path);
    if (seen.tops.size < 2) seen.tops.add(entry.path.split('/', 1).join());
    const { content } = entry;
    if (content === null || seen.paths.length > 1) yield entry;
    else yield { ...entry, content: headOf(content, seen) };
  }
}

async function* headOf(content: AsyncIterable<Uint8Array>, seen: Seen): AsyncIterable<Uint8Array> {
  for await (const chunk of content) {
    const freeBytes = headBytesMax - seen.headBytes;
    if (freeBytes > 0) {
      // Copy it, because the chunk's buffer is transferred to the engine's thread.
      seen.head.push(chunk.slice(0, freeBytes));
      seen.headBytes += Math.min(freeBytes, chunk.length);
    }
    yield chunk;
  }
}
