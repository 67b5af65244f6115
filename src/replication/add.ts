/**
 * Adds content. The blocks are first stored and fsynced here, and sent to the other holders as they
 * are cut. Then one log entry creates the pin, its metadata and its allocation. Success means that
 * the blocks are here and the entry is committed. If the outcome of the entry is unknown, the
 * caller gets an error and the blocks stay, because nothing permits their deletion. They may be
 * deleted if only this add needed them, and either its refusal was committed or its entry certainly
 * never reached a log.
 */

import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { present } from '../base/assert.ts';
import type { CidText, LogIndex, PeerId } from '../base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '../base/error.ts';
import { withGiven } from '../catalog/given-cid.ts';
import {
  type Copies,
  copiesDefault,
  copiesOf,
  pinPut,
  unlessPinned,
} from '../catalog/pin-request.ts';
import type { AddEntry, AddedItem, CarSource, ContentEngine, StoredItem } from '../content/api.ts';
import { cidV0Text } from '../content/formats/cid-text.ts';
import type { ImportProfile } from '../content/formats/import-profile.ts';
import type { ProposeOptions } from '../node/replica/proposer.ts';
import type { CatalogQuery } from '../store/api.ts';
import type { Command, CommandResult, SimpleCommand } from '../wire/command.ts';
import type { Rule } from '../wire/pin-rule.ts';
import { isPackPin } from '../wire/reserved-keys.ts';
import type { AddPlacement, PlaceAdd } from './add-placement.ts';
import type { AddEnd, AddEvent } from './holder/api.ts';
import { firstAllocation, isAllocationRefused } from './plan/first-allocation.ts';
import { metadataCommand, pathsMax } from './plan/metadata.ts';
import type { Tasks } from './tasks.ts';

const proposeTimeoutMs = 30_000;
/** The limit on adds that run or wait. One that waits keeps about 200 kB of its content. */
const addsMax = 512;
/** Bytes of a file's beginning that its metadata is made from. */
const headBytesMax = 32 * 1024;

/** With these errors no leader accepted the proposal. After any other it may be committed. */
const neverTaken = new Set<ErrorCode>(['not-leader', 'no-quorum', 'overloaded']);
const refusalsOfCommit = new Set<ErrorCode>(['conflict', 'too-large', 'bad-request']);

export interface AddOptions {
  /** If omitted, an existing pin keeps its name, as it does its labels. */
  readonly name?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly expiresAtMs?: number | null | undefined;
  /** An existing pin stays as it is, whatever the other options say. */
  readonly keepsExisting?: boolean | undefined;
  readonly bytesTotal: number | null;
  /** If omitted, the existing pin's value or the default applies. */
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly on?: Rule | undefined;
  /** With a key, the pin is created once and a retry gets the first result. */
  readonly idempotencyKey: string | null;
  readonly profile?: ImportProfile | undefined;
  /** One more command to commit with each root's pin. */
  readonly alongside?: ((cid: CidText) => SimpleCommand) | undefined;
  /** The pin that this one succeeds. A CAR may leave out its blocks. */
  readonly replaces?: CidText | undefined;
  /**
   * Commits an entry of its own in place of the add's `commands`. It may call `propose` again after
   * a refusal, and may refuse by throwing `conflict`, `too-large` or `bad-request`.
   */
  readonly commit?: (commands: SimpleCommand[], propose: ProposeBatch) => Promise<CommandResult>;
}

export type ProposeBatch = (commands: SimpleCommand[]) => Promise<CommandResult>;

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

export interface AddResult {
  readonly task: string;
  /** The first root. */
  readonly item: AddedItem;
  /** Every root that was pinned. Only a CAR can have several. */
  readonly roots: readonly CidText[];
  readonly result: CommandResult;
}

export interface Adding {
  add(entries: AsyncIterable<AddEntry>, options: AddOptions): Promise<AddResult>;
  /** Pins all roots of the CAR in one log entry. */
  addCar(car: CarSource, options: AddOptions): Promise<AddResult>;
}

type Idempotency = ProposeOptions['idempotency'];

/** One add in progress. */
interface Add {
  readonly options: AddOptions;
  readonly seen: Seen;
  readonly placement: AddPlacement;
}

export function createAdding(deps: AddingDeps): Adding {
  const { engine, tasks } = deps;
  let active = 0;

  async function commandsOf(
    item: StoredItem,
    { options, seen, placement }: Add,
  ): Promise<SimpleCommand[]> {
    const { name, min, max, on, labels, expiresAtMs = null } = options;
    const { bytes, blocks } = item;
    // Clear any expiry of an earlier pin, which must not apply to content that is added now.
    const policy = { name, min, max, on, labels, expiresAtMs };
    const put = pinPut(item.cid, policy, { bytes, blocks }, deps.copiesDefault);
    const pin = withGiven(options.keepsExisting ? unlessPinned(put) : put, item.given);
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
    });
    const there = await deps.metadataOf(item.cid);
    // A row that a user wrote lacks this field, and is kept.
    const isTheirs = there !== null && !Object.hasOwn(there, 'addedAtMs');
    const keepsRow = isTheirs || (there !== null && (options.keepsExisting || name === undefined));
    const commands: SimpleCommand[] = keepsRow ? [pin] : [pin, metadata];
    if (options.alongside !== undefined) commands.push(options.alongside(item.cid));
    // Known content probably has an allocation, or copies that the leader would rather keep.
    if (there !== null || !item.isNew) return commands;
    const { peers, term } = await placement.settle(item);
    return peers.length === 0 ? commands : [...commands, firstAllocation(item.cid, peers, term)];
  }

  /** Proposes the entry, and again without its allocations if only those were refused. */
  async function proposeAll(items: readonly StoredItem[], add: Add, tookMs: number) {
    const commands = (await Promise.all(items.map((item) => commandsOf(item, add)))).flat();
    const idempotency = idempotencyOf(items, add.options);
    const propose = (batch: SimpleCommand[], key: Idempotency): Promise<CommandResult> => {
      const how = { idempotency: key, timeoutMs: proposeTimeoutMs };
      return proposeLong(() => deps.propose({ type: 'batch', commands: batch }, how), tookMs);
    };
    const proposeBatch: ProposeBatch = async (batch) => {
      const result = await propose(batch, idempotency);
      if (!isAllocationRefused(result)) return result;
      const plain = batch.filter(({ type }) => type !== 'allocation.set');
      return propose(plain, idempotency && secondOf(idempotency));
    };
    return add.options.commit?.(commands, proposeBatch) ?? proposeBatch(commands);
  }

  /** Commits the pins of roots that are stored here. `tookMs` is how long the storing took. */
  async function commit(items: readonly StoredItem[], add: Add, tookMs: number) {
    const above = deps.appliedIndex();
    const roots = items.map(({ cid }) => cid);
    deps.onAdd({ type: 'add-stored', roots: items });
    engine.releaseAdded(roots);
    const ended = (end: AddEnd): void => deps.onAdd({ type: 'add-ended', cids: roots, end });
    const result = await proposeAll(items, add, tookMs).catch((thrown: unknown) => {
      const { code } = asAgentError(thrown);
      // The caller's token is checked before the proposal is sent.
      const isRefused =
        neverTaken.has(code) ||
        code === 'unauthorized' ||
        (add.options.commit !== undefined && refusalsOfCommit.has(code));
      ended(isRefused ? { type: 'refused', index: 0 } : { type: 'unknown' });
      throw thrown;
    });
    ended({ type: result.ok ? 'committed' : 'refused', index: result.index });
    // A reused key gets its old result, although the pin may have been removed since.
    for (const cid of roots)
      if (result.ok && result.index <= above && !(await deps.isPinned(cid)))
        throw new AgentError(
          'conflict',
          'the pin that was made under this Idempotency-Key has been removed: use another key',
        );
    return { roots, result };
  }

  /** The client may have several addresses, or a load balancer's. */
  function nameFullNode(cause: unknown): never {
    if (!(cause instanceof AgentError) || cause.code !== 'disk-full') throw cause;
    const advice = 'make room there, or send it to another node';
    throw new AgentError('disk-full', `${deps.node} is full: ${cause.message}; ${advice}`, {
      cause,
    });
  }

  async function run(
    options: AddOptions,
    store: (
      seen: Seen,
      onProgress: (bytes: number) => void,
      copyTo: readonly string[],
    ) => Promise<StoredItem[]>,
  ): Promise<AddResult> {
    if (active >= addsMax)
      throw new AgentError(
        'overloaded',
        `${addsMax} adds are running or waiting already; try later`,
      );
    active += 1;
    try {
      const { name = '', on, bytesTotal } = options;
      return await tasks.run(
        { kind: 'add', bytesTotal, isHidden: isPackPin({ name }) },
        async (task) => {
          const seen: Seen = {
            directory: false,
            head: [],
            headBytes: 0,
            paths: [],
            tops: new Set(),
          };
          const begunMs = performance.now();
          const copies = copiesOf(options, deps.copiesDefault ?? copiesDefault);
          const placement = await deps.place({ ...copies, on, name, bytesTotal });
          const copyTo = deps.hostsOf(placement.others);
          const items = await store(seen, task.progress, copyTo).catch(nameFullNode);
          const { isNew: _, ...item } = present(items[0], 'the root of an add');
          return {
            task: task.id,
            item,
            ...(await commit(items, { options, seen, placement }, performance.now() - begunMs)),
          };
        },
      );
    } finally {
      active -= 1;
    }
  }

  return {
    add: (entries, options) =>
      run(options, async (seen, onProgress, copyTo) => {
        const item = await engine.add(watch(entries, seen), onProgress, options.profile, copyTo);
        return [
          options.profile === 'unixfs-v0-2015' ? { ...item, given: cidV0Text(item.cid) } : item,
        ];
      }),
    addCar: (car, options) =>
      run(options, (_seen, onProgress, copyTo) =>
        engine.addCar(car, onProgress, copyTo, options.replaces),
      ),
  };
}

const againMs = 1000;
const waitMsMax = 3_600_000;

/** Retries for as long as the storing took, so that a minute without a leader can't waste hours. */
async function proposeLong(propose: () => Promise<CommandResult>, tookMs: number) {
  const endMs = performance.now() + Math.min(waitMsMax, tookMs);
  for (;;)
    try {
      return await propose();
    } catch (thrown) {
      if (!neverTaken.has(asAgentError(thrown).code) || performance.now() >= endMs) throw thrown;
      await wait(againMs);
    }
}

/** Hashes the request and not the command, whose metadata contains the time of the add. */
function idempotencyOf(items: readonly AddedItem[], options: AddOptions): Idempotency {
  const { idempotencyKey: key, name, min, max, on } = options;
  if (key === null) return null;
  const asked = JSON.stringify({ add: items.map(({ cid }) => cid).join(), name, min, max, on });
  return { key, requestHash: hash('sha256', asked, 'hex') };
}

/**
 * The key of the entry without allocations. The first key keeps the refusal, so a repeated request
 * comes here too and gets the same result.
 */
const secondOf = ({ key, requestHash }: NonNullable<Idempotency>): Idempotency => ({
  key: `unallocated ${hash('sha256', key, 'hex')}`,
  requestHash,
});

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
    else yield { path: entry.path, content: headOf(content, seen) };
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
