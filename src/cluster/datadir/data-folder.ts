/**
 * The node's data folder: its identity (`node.json`), the token of its HTTP API, the network key,
 * and the lock that keeps a second agent out.
 *
 * The identity key and the log must exist together. `node.json` is written as `founding` or
 * `joining` before the key is created, and as `member` once the log exists. So a key without its
 * log, or a log without its key, is detected and the agent refuses to start. Between those two
 * writes the certificate comes last: a folder that has it has everything that a start needs.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { ClusterId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { writeDurably, writeDurablySync } from '#base/system/durable-file.ts';
import { makeFolder } from '#base/system/make-folder.ts';
import { createMutex } from '#base/system/mutex.ts';
import { checkedJson, readStored, readStoredJson } from '#base/system/stored-file.ts';
import { systemReason } from '#base/system-reason.ts';
import { certificateSchema } from '#base/wire/cluster/member.ts';
import { diskError } from '../log/disk.ts';
import { identityFile } from '../mesh/identity.ts';
import { finishChange } from './atomic-swap.ts';
import { certificateFile, lockFile } from './file-names.ts';
import { wayBack } from './remedies.ts';

const hex32 = z.string().regex(/^[0-9a-f]{32}$/);

/** A node needs a new key after this many recoveries. */
export const pastEpochsMax = 64;

/** The addresses through which the node joined; as many as a configuration may list. */
const metAt = z.array(z.string().max(512)).max(256);

const nodeFileSchema = z.discriminatedUnion('state', [
  /** The node has a key but no certificate yet. Name and zone are those last requested. */
  z.object({
    version: z.literal(1),
    state: z.literal('joining'),
    name: z.string(),
    zone: z.string().nullable().default(null),
  }),
  /** The first master of a new cluster; its log is still empty. */
  z.object({
    version: z.literal(1),
    state: z.literal('founding'),
    name: z.string(),
    clusterId: hex32,
    epoch: hex32,
  }),
  /** A master has issued its certificate. */
  z.object({
    version: z.literal(1),
    state: z.literal('enrolled'),
    name: z.string(),
    clusterId: hex32,
    peers: metAt,
  }),
  z.object({
    version: z.literal(1),
    state: z.literal('member'),
    name: z.string(),
    clusterId: hex32,
    epoch: hex32,
    /** 0 until it is learned from another member. */
    epochNumber: z.int().min(0),
    /** The epoch from which this one was forced. */
    parentEpoch: hex32.nullable().default(null),
    /** Earlier epochs of this key. It may have voted in them, so it never returns to one. */
    pastEpochs: z.array(hex32).max(pastEpochsMax).default([]),
    /** Null until the leader has admitted this node. */
    certificate: certificateSchema.nullable(),
    /** This node made the cluster, and its first entry may not be in the log yet. */
    bootstrap: z.boolean(),
    /** Addresses to dial until the address book has some; absent if this node made the cluster. */
    peers: metAt.optional(),
    /** The node has left its cluster, and the folder can't be started again. */
    left: z.boolean().optional(),
  }),
]);
export type NodeFile = z.infer<typeof nodeFileSchema>;
export type MemberFile = Extract<NodeFile, { state: 'member' }>;

export interface DataFolder {
  readonly path: string;
  readonly logDir: string;
  readonly catalogDir: string;
  readonly contentDir: string;
  readonly eventsDir: string;
  readonly incomingDir: string;
  /** Made at the first start, mode 0600. */
  readonly token: string;
  node(): NodeFile | null;
  /** Writes are serialized. */
  writeNode(file: NodeFile): Promise<void>;
  /** Calls `next` with the file as earlier writes left it. A null result changes nothing. */
  changeMember(next: (file: MemberFile) => MemberFile | null): Promise<void>;
  release(): void;
}

const sqliteBusy = 5;

/** SQLite only reports that it can't open the file, so the operating system is asked why. */
function openLock(path: string): DatabaseSync {
  const file = join(path, lockFile);
  try {
    return new DatabaseSync(file);
  } catch (thrown) {
    try {
      closeSync(openSync(file, 'a'));
    } catch (cause) {
      const what = `the data folder ${path} can't be used`;
      throw new AgentError(
        diskError(cause, what).code,
        `${what}: ${systemReason(cause)} (${file})`,
        {
          cause,
        },
      );
    }
    throw thrown;
  }
}

/**
 * Takes a lock that the kernel releases however the process ends: an open exclusive transaction on
 * an otherwise unused database.
 */
export function takeLock(path: string): DatabaseSync {
  const db = openLock(path);
  try {
    db.exec('PRAGMA journal_mode = MEMORY; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE');
    return db;
  } catch (cause) {
    db.close();
    const isBusy = cause instanceof Error && 'errcode' in cause && cause.errcode === sqliteBusy;
    if (!isBusy) throw diskError(cause, `the data folder ${path} can't be locked`);
    throw new AgentError('already-running', `another agent uses the data folder ${path}`, {
      cause,
    });
  }
}

function readToken(path: string): string {
  const file = join(path, 'http.token');
  if (!existsSync(file)) writeDurablySync(file, `${randomBytes(32).toString('hex')}\n`);
  const token = readStored(file)?.trim() ?? '';
  if (/^[ -~]{16,}$/.test(token)) return token;
  throw new AgentError('damaged', `${file}: a token of at least 16 ASCII characters is expected`);
}

const readNode = (path: string): NodeFile | null =>
  readStoredJson(join(path, 'node.json'), nodeFileSchema);

/** Whether the folder holds no node, or one whose setup stopped before it had a certificate. */
export function mayBegin(path: string, node: NodeFile | null): boolean {
  if (node === null || node.state === 'joining') return true;
  return node.state !== 'member' && !existsSync(join(path, certificateFile));
}

/** The name and zone that the last `join` from this folder requested, if it did not finish. */
export function lastJoinRequest(path: string): {
  readonly nodeId?: string;
  readonly zone?: string;
} {
  const node = readNode(path);
  if (node === null || !mayBegin(path, node)) return {};
  const zone = node.state === 'joining' ? node.zone : null;
  return { nodeId: node.name, ...(zone !== null && { zone }) };
}

/** The name under which the node of this folder is certified in that cluster, if it is. */
export function certifiedAs(path: string, clusterId: ClusterId): string | null {
  const node = readNode(path);
  if (node?.state !== 'enrolled' && node?.state !== 'member') return null;
  if (mayBegin(path, node)) return null;
  const isOut = node.state === 'member' && node.left === true;
  return node.clusterId === clusterId && !isOut ? node.name : null;
}

/** Checks that the key, the log and `node.json` are consistent. */
function checkTogether(folder: { path: string; logDir: string }, node: NodeFile | null): void {
  const key = existsSync(join(folder.path, identityFile));
  const log = existsSync(folder.logDir);
  const has = `${key ? 'an' : 'no'} ${identityFile} and ${log ? 'a' : 'no'} log`;
  const story = `${folder.path} has ${has}`;
  if (node === null && (key || log))
    throw new AgentError('damaged', `${story}, but no node.json: ${wayBack}`);
  if (node?.state === 'joining' && log)
    throw new AgentError('damaged', `${story}, but never joined; start with an empty folder`);
  if (node?.state === 'member' && !(key && log))
    throw new AgentError('damaged', `${story}, but a member needs both: ${wayBack}`);
}

export function openDataFolder(path: string): DataFolder {
  try {
    makeFolder(path, 0o700);
  } catch (cause) {
    const text = `data folder ${path} can't be made: ${systemReason(cause)}`;
    throw new AgentError('bad-request', `${text}; name another with --data`);
  }
  const lock = takeLock(path);
  let open = true;
  const release = (): void => {
    if (open) lock.close();
    open = false;
  };
  const logDir = join(path, 'log');
  try {
    finishChange(path);
    let node = readNode(path);
    const exclusive = createMutex();
    const write = (next: (file: NodeFile | null) => NodeFile | null): Promise<void> =>
      exclusive(async () => {
        const file = next(node);
        if (file === null) return;
        await writeDurably(join(path, 'node.json'), checkedJson(file, 1));
        node = file;
      });
    checkTogether({ path, logDir }, node);
    const token = readToken(path);
    return {
      path,
      logDir,
      catalogDir: join(path, 'catalog'),
      contentDir: join(path, 'content'),
      eventsDir: join(path, 'events'),
      incomingDir: join(path, 'incoming'),
      token,
      node: () => node,
      writeNode: (file) => write(() => file),
      changeMember: (next) => write((file) => (file?.state === 'member' ? next(file) : null)),
      release,
    };
  } catch (error) {
    release();
    throw error;
  }
}
