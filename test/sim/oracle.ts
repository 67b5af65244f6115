/**
 * A second, simple implementation of the catalog's guarantees: sessions that run each sequence
 * once, registers with compare-and-set, pins and their allocations, drains, certificates, and a
 * pause that blocks automatic commands. It takes each committed entry once, in order, and predicts
 * the result. A real catalog is needed only for the text of some refusals.
 */

import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { CommandOf } from '#base/wire/cluster/command.ts';
import {
  type Command,
  type CommandResult,
  decodeResult,
  encodeResult,
} from '#base/wire/cluster/command.ts';
import { decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { lockRows } from '#base/wire/fleet/lock.ts';
import { readEnvelope } from './entry-contents.ts';
import { createLoggedCertificates, type LoggedCertificates } from './logged-certificates.ts';

export interface Maintenance {
  readonly drained: readonly PeerId[];
  /** Infinity: until somebody resumes; null: there is no pause. It may be over: clocks disagree. */
  readonly pausedUntilMs: Ms | null;
}

export interface Oracle {
  /**
   * Takes the next committed entry. Returns its result, or null if a real catalog must supply it.
   */
  take(entry: Entry): Uint8Array | null;
  /** Checks a real catalog's result for the last entry. Returns the mismatch, or null. */
  compare(answer: Uint8Array): string | null;
  /** Version of a row after entry `index` was applied; 0 when there was none. */
  versionAt(key: string, index: LogIndex): number;
  /** Every key that was ever written. */
  keys(): Iterable<string>;
  /** Version of a pin's allocation after entry `index` was applied; null when there was no pin. */
  allocationAt(cid: string, index: LogIndex): number | null;
  /** Whether entry `index` is about members, drains or pauses. */
  maintains(index: LogIndex): boolean;
  /** After entry `index` was applied, or the last one. */
  maintenance(index?: LogIndex): Maintenance;
  /** Without an entry of its own, after entry `index`. */
  endPause(index: LogIndex): void;
  readonly credentials: LoggedCertificates;
}

/** Pins with this prefix have content. The checks of replication judge them, not the oracle. */
export const contentPrefix = 'bafycontent';

const isAboutContent = (command: Command): boolean =>
  command.type === 'batch' ||
  command.type === 'adds' ||
  command.type.startsWith('edit.') ||
  ('cid' in command && String(command.cid).startsWith(contentPrefix));

type RowCommand = CommandOf<'index.put' | 'index.rm'>;

/** The commands of a batch that writes or removes a lock with its slot; null for any other. */
function lockBatchOf(command: Command): readonly RowCommand[] | null {
  if (command.type !== 'batch') return null;
  const rows = command.commands.filter(
    (one) => one.type === 'index.put' || one.type === 'index.rm',
  );
  return rows[0]?.key.startsWith(lockRows.range.prefix) ? rows : null;
}

export const oracleKeyOf = (type: string, key: string): string => `${type}/${key}`;

/** What holds from entry `index` on. */
interface Since<T> {
  readonly index: LogIndex;
  readonly value: T;
}

function note<T>(histories: Map<string, Since<T>[]>, key: string, since: Since<T>): void {
  const history = histories.get(key);
  if (history === undefined) histories.set(key, [since]);
  else history.push(since);
}

/** `refused` matches every refusal, `applied` every success, and `unjudged` every result. */
type Opinion = CommandResult | 'refused' | 'applied' | 'unjudged';

interface Pin {
  /** Copies wanted at least. */
  readonly min: number;
  readonly peers: readonly PeerId[];
  /** Version of the allocation; 0: none yet. */
  readonly version: number;
}

const nothing = new Uint8Array(0);
const undisturbed: Maintenance = { drained: [], pausedUntilMs: null };

const done = (index: LogIndex, version: number | null): CommandResult => ({
  ok: true,
  index,
  version,
  value: null,
});

const problem = (index: LogIndex, detail: string): CommandResult => ({
  ok: false,
  index,
  code: 'bad-request',
  detail,
});

function conflict(index: LogIndex, what: string, version: number): CommandResult {
  const found = version === 0 ? 'does not exist' : `is at version ${version}`;
  return { ok: false, index, code: 'conflict', detail: `${what} ${found}`, version };
}

export function createOracle(): Oracle {
  const sessions = new Map<string, Map<number, Uint8Array>>();
  const rows = new Map<string, Since<number>[]>();
  const pins = new Map<string, Since<Pin | null>[]>();
  const maintenance: Since<Maintenance>[] = [];
  const maintaining = new Set<LogIndex>();
  const credentials = createLoggedCertificates();
  let members = new Map<PeerId, Role>();
  /** The result that a real catalog is asked for. */
  let asked: { keep(answer: Uint8Array): void; opinion: Opinion } | null = null;

  const versionOf = (key: string): number => rows.get(key)?.at(-1)?.value ?? 0;
  const pinOf = (cid: string): Pin | null => pins.get(cid)?.at(-1)?.value ?? null;
  const inForce = (): Maintenance => maintenance.at(-1)?.value ?? undisturbed;

  function put(index: LogIndex, command: CommandOf<'index.put'>): CommandResult {
    const { index: type, key, expectedVersion } = command;
    const version = versionOf(oracleKeyOf(type, key));
    if (expectedVersion !== null && expectedVersion !== version)
      return conflict(index, `${type} ${key}`, version);
    note(rows, oracleKeyOf(type, key), { index, value: index });
    return done(index, index);
  }

  function remove(index: LogIndex, command: CommandOf<'index.rm'>): Opinion {
    const { index: type, key, expectedVersion } = command;
    const version = versionOf(oracleKeyOf(type, key));
    if (version === 0 || (expectedVersion ?? version) !== version) return 'refused';
    note(rows, oracleKeyOf(type, key), { index, value: 0 });
    return done(index, null);
  }

  /** All or nothing. Each command is about another row. */
  function changeRows(index: LogIndex, commands: readonly RowCommand[]): Opinion {
    for (const { type, index: kind, key, expectedVersion } of commands) {
      const version = versionOf(oracleKeyOf(kind, key));
      if ((expectedVersion ?? version) !== version) return 'refused';
      if (type === 'index.rm' && version === 0) return 'refused';
    }
    for (const { type, index: kind, key } of commands)
      note(rows, oracleKeyOf(kind, key), { index, value: type === 'index.put' ? index : 0 });
    return 'applied';
  }

  /** Applies an allocation of the simulated planner, which never relies on a copy. */
  function allocate(index: LogIndex, command: CommandOf<'allocation.set'>): CommandResult {
    const { cid, peers, expectedVersion } = command;
    const pin = pinOf(cid);
    if (pin === null) return conflict(index, `pin ${cid}`, 0);
    if (pin.version !== expectedVersion)
      return conflict(index, `the allocation of ${cid}`, pin.version);
    for (const peer of peers) {
      const role = pin.peers.includes(peer) ? null : members.get(peer);
      if (role === 'leecher' || role === 'witness')
        return problem(index, `a ${role} holds no copies (${peer})`);
    }
    const removed = pin.peers.filter((peer) => !peers.includes(peer)).length;
    if (removed > 0)
      return problem(index, `removes ${removed} copies but relies on 0; it needs ${pin.min}`);
    note(pins, cid, { index, value: { ...pin, peers, version: index } });
    return done(index, index);
  }

  function run(index: LogIndex, command: Command, atMs: Ms): Opinion {
    const { pausedUntilMs } = inForce();
    const paused = pausedUntilMs !== null && atMs < pausedUntilMs;
    const lockBatch = lockBatchOf(command);
    if (lockBatch !== null) return changeRows(index, lockBatch);
    if (isAboutContent(command)) return 'unjudged';
    switch (command.type) {
      case 'index.put':
        return put(index, command);
      case 'index.rm':
        return remove(index, command);
      case 'pin.put': {
        const { cid, min } = command;
        const { peers, version } = pinOf(cid) ?? { peers: [], version: 0 };
        note(pins, cid, { index, value: { min, peers, version } });
        return done(index, index);
      }
      case 'pin.rm':
        if (pinOf(command.cid) === null) return 'refused';
        note(pins, command.cid, { index, value: null });
        return done(index, null);
      case 'allocation.set':
        return paused ? 'refused' : allocate(index, command);
      case 'certificate.put':
      case 'certificate.revoke':
      case 'authority.put':
        return credentials.take(index, command);
      default:
        return maintain(index, command, atMs);
    }
  }

  function maintain(index: LogIndex, command: Command, atMs: Ms): Opinion {
    const before = inForce();
    const { drained, pausedUntilMs } = before;
    const change = (next: Partial<Maintenance>): void => {
      maintenance.push({ index, value: { ...before, ...next } });
    };
    switch (command.type) {
      case 'drain.set':
        if (!members.has(command.peer)) return 'refused';
        if (!drained.includes(command.peer)) change({ drained: [...drained, command.peer] });
        return done(index, index);
      case 'drain.clear':
        if (!drained.includes(command.peer)) return 'refused';
        change({ drained: drained.filter((peer) => peer !== command.peer) });
        return done(index, null);
      case 'pause.set': {
        const untilMs = command.expiresAtMs ?? Number.POSITIVE_INFINITY;
        if (atMs >= untilMs) return 'refused';
        change({ pausedUntilMs: untilMs });
        return done(index, index);
      }
      case 'pause.clear':
        if (pausedUntilMs === null) return 'refused';
        change({ pausedUntilMs: null });
        return done(index, null);
      default:
        throw new Error(`the oracle knows no ${command.type}`);
    }
  }

  function configure({ index, data }: Entry): void {
    maintaining.add(index);
    members = new Map(decodeConfiguration(data).members.map(({ peerId, role }) => [peerId, role]));
    credentials.onMembers(index, (peer) => members.has(peer));
    const before = inForce();
    const drained = before.drained.filter((peer) => members.has(peer));
    if (drained.length < before.drained.length)
      maintenance.push({ index, value: { ...before, drained } });
  }

  function take(entry: Entry): Uint8Array | null {
    const { index, kind, data } = entry;
    if (kind === 'config') configure(entry);
    if (kind !== 'command') return nothing;
    const { session, seq, command, atMs } = readEnvelope(data);
    if (/^(drain|pause)\./.test(command.type)) maintaining.add(index);
    if (command.type === 'session.open') {
      if (!sessions.has(session)) sessions.set(session, new Map());
      return encodeResult(done(index, null));
    }
    const known = sessions.get(session);
    const before = known?.get(seq);
    if (before !== undefined) return before;
    const opinion = known === undefined ? 'refused' : run(index, command, atMs);
    const keep = (answer: Uint8Array): void => {
      known?.set(seq, answer);
    };
    asked = typeof opinion === 'string' ? { keep, opinion } : null;
    if (typeof opinion === 'string') return null;
    const answer = encodeResult(opinion);
    keep(answer);
    return answer;
  }

  function compare(answer: Uint8Array): string | null {
    if (asked === null) return 'nobody asked';
    const { keep, opinion } = asked;
    keep(answer);
    asked = null;
    if (opinion === 'unjudged') return null;
    return decodeResult(answer).ok === (opinion === 'applied')
      ? null
      : `it should have been ${opinion}`;
  }

  return {
    credentials,
    take,
    compare,
    versionAt: (key, index) => rows.get(key)?.findLast((row) => row.index <= index)?.value ?? 0,
    keys: () => rows.keys(),
    allocationAt: (cid, index) =>
      pins.get(cid)?.findLast((pin) => pin.index <= index)?.value?.version ?? null,
    maintains: (index) => maintaining.has(index),
    endPause: (index) => {
      maintenance.push({ index, value: { ...inForce(), pausedUntilMs: null } });
    },
    maintenance: (index = Number.POSITIVE_INFINITY) =>
      maintenance.findLast((since) => since.index <= index)?.value ?? undisturbed,
  };
}
