/**
 * Adding content: the blocks are stored and fsynced here first, then one entry makes the pin and
 * its metadata. An answer means that both are true; if the entry can't be committed, the caller is
 * told so and the blocks stay, because nothing has licensed their deletion. A refusal that was
 * committed does license it, where this add was the only reason for them, and so does an entry that
 * certainly never got into a log.
 */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { CidText, LogIndex } from '../base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '../base/error.ts';
import { pinPut } from '../catalog/pin-request.ts';
import type { AddEntry, AddedItem, ContentEngine } from '../content/api.ts';
import type { ProposeOptions } from '../node/replica/proposer.ts';
import type { Command, CommandResult } from '../wire/command.ts';
import { metadataCommand, pathsMax } from './plan/metadata.ts';
import type { Tasks } from './tasks.ts';
import { type AddedCopies, createAddedCopies } from './uncommitted-adds.ts';

const proposeTimeoutMs = 30_000;
/** Adds that store blocks at the same time. */
const addsMax = 16;
/** Bytes of a file's beginning that its metadata is made from. */
const headBytesMax = 32 * 1024;

/** A proposal that ends so was taken by no leader; after any other error it may be committed. */
const neverTaken = new Set<ErrorCode>(['not-leader', 'no-quorum', 'overloaded']);

export interface AddOptions {
  readonly name: string;
  readonly bytesTotal: number | null;
  /** Left out: as the pin has them that is there, or as usual. */
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  /** Under it the pin is made once, and a repeat gets the first result. */
  readonly idempotencyKey: string | null;
}

export interface AddingDeps {
  readonly engine: ContentEngine;
  readonly tasks: Tasks;
  readonly appliedIndex: () => LogIndex;
  readonly node: string;
  readonly wallMs: () => number;
  readonly isPinned: (cid: CidText) => Promise<boolean>;
  /** What `content_metadata` says of it; null: nothing. */
  readonly metadataOf: (cid: CidText) => Promise<Readonly<Record<string, unknown>> | null>;
  readonly propose: (command: Command, options: ProposeOptions) => Promise<CommandResult>;
}

/** By this node's own copy of the index. */
export const metadataFrom =
  (query: (name: string, args: unknown) => Promise<unknown>): AddingDeps['metadataOf'] =>
  async (cid) => {
    const row = await query('index.get', { index: 'content_metadata', key: cid });
    return (row as { value: Readonly<Record<string, unknown>> } | null)?.value ?? null;
  };

export interface Adding {
  add(
    entries: AsyncIterable<AddEntry>,
    options: AddOptions,
  ): Promise<{ task: string; item: AddedItem; result: CommandResult }>;
  active(): number;
  readonly added: AddedCopies;
}

export function createAdding(deps: AddingDeps): Adding {
  const { engine, tasks } = deps;
  const added = createAddedCopies();
  let active = 0;

  async function command(item: AddedItem, options: AddOptions, seen: Seen): Promise<Command> {
    const { name, min, max } = options;
    const { bytes, blocks } = item;
    // What somebody stores now must not go by an end that was set for what was there before.
    const pin = pinPut(item.cid, { name, min, max, expiresAtMs: null }, { bytes, blocks });
    const metadata = metadataCommand({
      cid: item.cid,
      name,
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
    // An entry of somebody else's has no such field, and stays.
    const isTheirs = there !== null && !Object.hasOwn(there, 'addedAtMs');
    return { type: 'batch', commands: isTheirs ? [pin] : [pin, metadata] };
  }

  return {
    added,
    active: () => active,
    add: async (entries, options) => {
      if (active >= addsMax)
        throw new AgentError('overloaded', `${addsMax} adds are running already; try later`);
      active += 1;
      try {
        return await tasks.run({ kind: 'add', bytesTotal: options.bytesTotal }, async (task) => {
          const seen: Seen = {
            directory: false,
            head: [],
            headBytes: 0,
            paths: [],
            tops: new Set(),
          };
          const begunMs = performance.now();
          const { isNew, ...item } = await engine.add(watch(entries, seen), task.progress);
          const copy = added.begin(item.cid, deps.appliedIndex());
          const refused = (index: LogIndex): void => {
            if (isNew || copy.wasRefused) added.refused(item.cid, copy, index);
          };
          const how = {
            idempotency: idempotencyOf(item, options),
            timeoutMs: proposeTimeoutMs,
          };
          const proposal = command(item, options, seen).then((made) =>
            proposeLong(() => deps.propose(made, how), performance.now() - begunMs),
          );
          const result = await proposal.catch((thrown: unknown) => {
            if (neverTaken.has(asAgentError(thrown).code)) refused(copy.above);
            throw thrown;
          });
          // An old key gets its old answer, which says nothing of what became of the pin.
          if (result.ok && result.index <= copy.above && !(await deps.isPinned(item.cid)))
            throw new AgentError(
              'conflict',
              'the pin that was made under this Idempotency-Key has been removed: use another key',
            );
          if (result.ok) added.committed(item.cid, result.index);
          else refused(result.index);
          return { task: task.id, item, result };
        });
      } finally {
        active -= 1;
      }
    },
  };
}

const againMs = 1000;
const waitMsMax = 3_600_000;

/** Hours of storing are not lost to a minute without a leader: it is proposed for as long again. */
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

/** By what was asked for: the metadata in the command tells when it was added, too. */
function idempotencyOf({ cid }: AddedItem, options: AddOptions): ProposeOptions['idempotency'] {
  const { idempotencyKey: key, name, min, max } = options;
  if (key === null) return null;
  const asked = JSON.stringify({ add: cid, name, min, max });
  return { key, requestHash: hash('sha256', asked, 'hex') };
}

/** What passed by on its way into the engine, for the metadata. */
interface Seen {
  directory: boolean;
  readonly head: Uint8Array[];
  headBytes: number;
  readonly paths: string[];
  /** First names of the paths: none, one, or two of more. */
  readonly tops: Set<string>;
}

/** As they are found below the CID: the engine takes the only top entry for the root. */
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
    const room = headBytesMax - seen.headBytes;
    if (room > 0) {
      // A copy: the chunk's buffer goes on to the engine's thread.
      seen.head.push(chunk.slice(0, room));
      seen.headBytes += Math.min(room, chunk.length);
    }
    yield chunk;
  }
}
