/**
 * The replicated state machine. Each transaction also writes the applied index, so a crash leaves
 * the catalog at an entry boundary and the log replays the rest.
 *
 * A committed entry that is undecodable or invalid gets a refusal and changes nothing; it must not
 * crash every replica. If `apply` throws, the disk failed or an invariant broke, and the state is
 * rolled back. Such an error never becomes a refusal: it may affect only this replica, which would
 * then diverge.
 */

import type { DatabaseSync } from 'node:sqlite';
import { crc32 } from 'node:zlib';
import { assert } from '#base/assert.ts';
import type { LogIndex, PeerId, SessionId } from '#base/brand.ts';
import { asAgentError, type ErrorCode } from '#base/error.ts';
import {
  type Command,
  type CommandResult,
  decodeEnvelope,
  decodeResult,
  type Envelope,
  encodeResult,
} from '#base/wire/cluster/command.ts';
import { type Configuration, decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { type IndexWrites, readIndexWrites } from '#base/wire/cluster/index-write.ts';
import { applyAdds, simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import type { AppliedResult, Catalog } from './api.ts';
import { createApplyCommand } from './apply-command.ts';
import { type ApplyContext, done, refused, versionConflict } from './apply-context.ts';
import { versionIndex } from './fleet/query-fleet.ts';
import { packPinIndex } from './index/packs.ts';
import { type CatalogLimits, catalogLimits } from './limits.ts';
import { applyConfiguration } from './members/apply-records.ts';
import { fixUpAfterRestore } from './restore-fixup.ts';
import { createIdempotency } from './sessions/idempotency.ts';
import { createSessions } from './sessions/sessions.ts';
import { emptyDigest } from './storage/digest.ts';
import type { Meta } from './storage/dump.ts';
import { dumpState, restoreState } from './storage/dump.ts';
import { ensureSchema } from './storage/schema.ts';
import { createTables, recomputeDigest, type Tables } from './storage/tables.ts';

export interface CheckedCatalog extends Catalog {
  /** Recomputes the digest from every row; for tests and integrity checks. */
  recomputedDigest(): string;
  /**
   * Like `apply`, but leaves the transaction open for later calls. Read nothing until `commit`.
   * If either throws, all entries since the last commit are rolled back.
   */
  applyUncommitted(entries: readonly Entry[]): AppliedResult[];
  /** Does nothing if no transaction is open. */
  commit(): void;
}

const nothing = new Uint8Array(0);

export function openCatalog(
  db: DatabaseSync,
  limits: CatalogLimits = catalogLimits,
): CheckedCatalog {
  ensureSchema(db);
  db.exec(packPinIndex);
  db.exec(versionIndex);
  const tables = createTables(db);
  const meta = createMeta(db);
  const applyEntry = createApplyEntry(db, tables, limits);
  /** The applied index that the in-memory caches reflect; another writer makes them stale. */
  let memoryAt: LogIndex | null = null;

  const load = (): LogIndex => {
    const applied = meta.applied();
    if (memoryAt !== applied) {
      applyEntry.reset();
      tables.forget();
      tables.roles.reset();
      tables.counters.load();
      if (meta.counted() !== applied) tables.counters.recount();
      tables.digest.load(meta.digest());
      memoryAt = applied;
    }
    return applied;
  };

  const begin = db.prepare('BEGIN IMMEDIATE');
  const commit = db.prepare('COMMIT');
  /** The last entry of the open transaction; null if none is open. */
  let uncommitted: LogIndex | null = null;
  const orRolledBack = <T>(work: () => T): T => {
    try {
      return work();
    } catch (thrown) {
      uncommitted = null;
      memoryAt = null;
      tables.placements.returnTo(0);
      tables.forget();
      if (db.isTransaction) db.exec('ROLLBACK');
      throw thrown;
    }
  };
  const inTransaction = <T>(work: () => T): T => {
    begin.run();
    return orRolledBack(() => {
      const result = work();
      commit.run();
      return result;
    });
  };

  const save = (applied: LogIndex): void => {
    tables.counters.flush();
    meta.set(applied, tables.digest.text());
    tables.placements.flush();
    memoryAt = applied;
  };

  const applyUncommitted = (entries: readonly Entry[]): AppliedResult[] => {
    if (entries.length === 0) return [];
    if (uncommitted === null) begin.run();
    return orRolledBack(() => {
      let applied = uncommitted ?? load();
      const results: AppliedResult[] = [];
      for (const entry of entries) {
        assert(entry.index === applied + 1, `entry ${entry.index} follows ${applied}`);
        results.push({ index: entry.index, result: applyEntry.apply(entry) });
        applied = entry.index;
      }
      uncommitted = applied;
      return results;
    });
  };

  const commitApplied = (): void =>
    orRolledBack(() => {
      if (uncommitted === null) return;
      applyEntry.flush();
      save(uncommitted);
      commit.run();
      uncommitted = null;
    });

  return {
    applyUncommitted,
    commit: commitApplied,
    appliedIndex: () => meta.applied(),
    changedIndex: () => applyEntry.changedIndex(),
    controlIndex: () => applyEntry.controlIndex(),
    nonEditIndex: () => applyEntry.nonEditIndex(),
    changedRows: tables.changes.take,
    digest: () => meta.digest(),
    recomputedDigest: () => recomputeDigest(tables),
    apply: (entries) => {
      const results = applyUncommitted(entries);
      commitApplied();
      return results;
    },
    revive: (how) =>
      inTransaction(() => {
        const applied = load();
        const prolonged = fixUpAfterRestore(tables, how);
        save(applied);
        return prolonged;
      }),
    dump: () => dumpState(db, tables, meta),
    restore: (chunks) => {
      inTransaction(() => {
        memoryAt = null;
        const restored = restoreState(tables, chunks);
        tables.rebuildDerived();
        tables.counters.flush();
        meta.set(restored.applied, restored.digest);
        tables.placements.flush();
      });
    },
  };
}

function createMeta(db: DatabaseSync): Meta {
  const get = db.prepare('SELECT value FROM meta WHERE key = ?');
  const put = db.prepare(
    `INSERT INTO meta (key, value) VALUES ('applied', ?1), ('counted-3', ?1), ('digest', ?2)
     ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
  );
  const text = (key: string): string | null => (get.get(key)?.value as string | undefined) ?? null;
  return {
    applied: () => Number(text('applied') ?? 0),
    counted: () => Number(text('counted-3') ?? 0),
    digest: () => text('digest') ?? emptyDigest,
    set: (applied, digest) => {
      put.run(String(applied), digest);
    },
  };
}

type Decoded =
  | { readonly type: 'config'; readonly configuration: Configuration }
  | { readonly type: 'command'; readonly envelope: Envelope }
  /** The most common command, decoded by the fast path. */
  | { readonly type: 'writes'; readonly writes: IndexWrites }
  | { readonly type: 'refused'; readonly code: ErrorCode; readonly detail: string };

function decodeData(entry: Entry): Decoded {
  try {
    if (entry.kind === 'config')
      return { type: 'config', configuration: decodeConfiguration(entry.data) };
    const writes = readIndexWrites(entry.data);
    if (writes !== null) return { type: 'writes', writes };
    return { type: 'command', envelope: decodeEnvelope(entry.data) };
  } catch (thrown) {
    const { code, message } = asAgentError(thrown);
    return { type: 'refused', code, detail: message };
  }
}

/** Every election brings a ballot and a session, and all members apply them at the same time. */
const routineTypes = /^(pin|allocation|index|edit|ballot|session)\./;

/** Whether the entry concerns more than pins, the shared index and elections. */
function isControl(decoded: Decoded): boolean {
  if (decoded.type !== 'command') return decoded.type !== 'writes';
  return simpleCommandsOf(decoded.envelope.command).some(({ type }) => !routineTypes.test(type));
}

const isEdit = (decoded: Decoded): boolean =>
  decoded.type === 'command' &&
  simpleCommandsOf(decoded.envelope.command)[0]?.type === 'edit.claim';

function createApplyEntry(db: DatabaseSync, tables: Tables, limits: CatalogLimits) {
  const sessions = createSessions(tables, limits);
  const idempotency = createIdempotency(tables, limits);
  const applyCommand = createApplyCommand(db);
  let changedIndex: LogIndex = 0;
  let controlIndex: LogIndex = 0;
  let nonEditIndex: LogIndex = 0;

  const openSession = (context: ApplyContext, id: SessionId, seq: number, node: PeerId) => {
    if (seq !== 0) return refused(context, 'bad-request', 'session.open has sequence 0');
    const opened = sessions.open(id, node, context.index);
    if (!opened.ok) return refused(context, 'session-expired', opened.detail);
    return done(context, null);
  };

  /** Runs the command unless this session has already run this sequence number. */
  const answerOnce = (
    context: ApplyContext,
    { session, seq }: Pick<Envelope, 'session' | 'seq'>,
    { data }: Entry,
    run: () => CommandResult,
  ): Uint8Array => {
    const refuse = (code: ErrorCode, detail: string) =>
      encodeResult(refused(context, code, detail));
    if (seq === 0) return refuse('bad-request', 'sequence 0 opens a session');
    // A retried command has the same bytes.
    const command = { session, seq, mark: crc32(data) };
    const check = sessions.check(command, context.index);
    if (check.type === 'repeated') return check.result;
    if (check.type === 'expired') return refuse('session-expired', check.detail);
    const result = encodeResult(run());
    sessions.keep(command, context.index, result);
    return result;
  };

  const answerKeyed = (
    context: ApplyContext,
    wanted: Envelope['idempotency'],
    run: () => CommandResult,
  ): CommandResult => {
    if (wanted === null) return run();
    const known = idempotency.find(wanted.key);
    if (known !== null && known.request_hash !== wanted.requestHash)
      return refused(context, 'conflict', 'this idempotency key came with another request');
    if (known !== null) return decodeResult(known.result);
    const result = run();
    idempotency.keep({
      key: wanted.key,
      request_hash: wanted.requestHash,
      at_index: context.index,
      result: encodeResult(result),
    });
    return result;
  };

  const run = (context: ApplyContext, command: Command): CommandResult => {
    if (command.type !== 'adds') return applyCommand.command(context, command);
    const { index } = context;
    const value = applyAdds(command, index, ({ idempotency: key, commands }, changed) =>
      answerKeyed(context, key, () =>
        changed === null
          ? applyCommand.command(context, { type: 'batch', commands })
          : versionConflict(context, `pin ${changed}`, index),
      ),
    );
    return done(context, index, value);
  };

  const applyData = (entry: Entry): Uint8Array => {
    const context = { tables, limits, idempotency, index: entry.index, atMs: 0 };
    const decoded = decodeData(entry);
    if (decoded.type !== 'writes') changedIndex = entry.index;
    if (decoded.type !== 'writes' && !isEdit(decoded)) nonEditIndex = entry.index;
    if (isControl(decoded)) controlIndex = entry.index;
    switch (decoded.type) {
      case 'refused':
        return encodeResult(refused(context, decoded.code, decoded.detail));
      case 'config':
        applyConfiguration(tables, decoded.configuration);
        return nothing;
      case 'writes': {
        const { writes } = decoded;
        const at = { ...context, atMs: writes.atMs };
        return answerOnce(at, writes, entry, () => applyCommand.writes(at, writes));
      }
      case 'command': {
        const { envelope } = decoded;
        const { session, seq, command } = envelope;
        const at = { ...context, atMs: envelope.atMs };
        if (command.type === 'session.open')
          return encodeResult(openSession(at, session, seq, command.node));
        return answerOnce(at, envelope, entry, () =>
          answerKeyed(at, envelope.idempotency, () => run(at, command)),
        );
      }
    }
  };

  return {
    apply: (entry: Entry): Uint8Array => {
      if (entry.index % limits.sweepEntries === 0) {
        sessions.sweep(entry.index);
        idempotency.sweep(entry.index);
      }
      return entry.kind === 'empty' ? nothing : applyData(entry);
    },
    changedIndex: () => changedIndex,
    controlIndex: () => controlIndex,
    nonEditIndex: () => nonEditIndex,
    flush: () => sessions.flush(),
    reset: () => sessions.reset(),
  };
}
