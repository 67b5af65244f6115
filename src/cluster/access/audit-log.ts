/**
 * The audit log: which token requested which change from this node. It has the format of the event
 * history but its own files, so that many writes do not push out the events.
 */

import type { Ms } from '#base/brand.ts';
import { registerLoop } from '#base/system/loop-registry.ts';
import { type EventStore, openEventStore } from '../log/event-store.ts';
import type { AuditLog, Change } from './api.ts';

/** Each write of the file takes three trips to the thread pool, more than the request itself. */
const gatherMs: Ms = 250;

export interface OpenAuditLog extends AuditLog {
  open(): Promise<void>;
  /** Entries that could not be written. */
  lost(): number;
  close(): Promise<void>;
}

/** A failure here fails neither a request nor the start. Opening is retried with each use. */
export function createAuditLog(
  dir: string,
  wallMs: () => Ms,
  onFailure: (text: string, error: unknown) => void,
): OpenAuditLog {
  let opening: Promise<EventStore> | null = null;
  let store: EventStore | null = null;
  let isClosed = false;
  let failures = 0;

  function open(): Promise<EventStore> {
    opening ??= openEventStore({ dir, gatherMs, loop: registerLoop('write-audit-log') }).then(
      (opened) => {
        store = opened;
        return opened;
      },
      (error: unknown) => {
        opening = null;
        throw error;
      },
    );
    return opening;
  }

  return {
    async open() {
      await open().catch((error: unknown) => onFailure('the audit log was not opened', error));
    },
    record(data) {
      if (isClosed) return;
      const at = new Date(wallMs()).toISOString();
      open()
        .then((opened) => opened.append({ at, type: 'change', data }))
        .catch((error: unknown) => {
          failures += 1;
          onFailure('a change was not written to the audit log', error);
        });
    },
    async list(afterSeq, limit) {
      const entries = await (await open()).list(afterSeq, limit);
      return entries.map(({ seq, at, data }) => ({ seq, at, ...(data as Change) }));
    },
    lost: () => failures + (store?.lost().count ?? 0),
    async close() {
      isClosed = true;
      await opening?.then((opened) => opened.close()).catch(() => undefined);
    },
  };
}
