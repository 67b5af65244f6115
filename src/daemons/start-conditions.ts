/**
 * What a daemon's start depends on: its options, its program file, room on its disk and the lock on
 * its folder. A change means a pending restart for a daemon that runs, and a new chance for one
 * that has failed.
 */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Ms } from '#base/brand.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { fileStamp } from '#base/system/file-stamp.ts';
import { outdatedEverywhere, type Remarks } from './api.ts';
import type { NextOptions } from './edited-options.ts';
import { isHeld } from './lock-file.ts';
import type { DaemonOptions } from './options.ts';
import type { ProcessNote } from './process.ts';

/** With less, a restart would only meet the full disk again. */
export const roomBytesMin = 16 * 1024 * 1024;
const lookEveryMs: Ms = 5000;

const readAtStart = [
  'binary',
  'folder',
  'ports',
  'limits',
  'storageMax',
  'network',
  'privateNetwork',
  'follow',
  'settings',
] as const;

const sorted = (_name: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/**
 * Hashes, because settings may hold secrets. A closed API counts as other ports, so a daemon that
 * was started with an open one is restarted.
 */
export function optionHashes(options: DaemonOptions, isClosed: boolean): Record<string, string> {
  const given = { ...options, ...(isClosed && { ports: { ...options.ports, isClosed } }) };
  return Object.fromEntries(
    readAtStart
      .filter((name) => given[name] !== undefined)
      .map((name) => [name, hash('sha256', JSON.stringify(given[name], sorted), 'hex')]),
  );
}

/** The options that differ from those with which the process was started, if they were noted. */
export function changedOptions(
  { applied }: ProcessNote,
  options: DaemonOptions,
  isClosed: boolean,
): string[] {
  const hashes = optionHashes(options, isClosed);
  return applied ? readAtStart.filter((name) => applied.options[name] !== hashes[name]) : [];
}

export interface ConditionsDeps {
  /** The options of the last start, or those with which the agent has started. */
  readonly options: () => DaemonOptions;
  readonly next: () => Promise<NextOptions>;
  readonly folder: string;
  /** Whether a start would let its API answer only the agent's user. */
  readonly isClosed: () => boolean;
  /** The program that a start would run. Throws if there is none. */
  readonly binary: (options: DaemonOptions) => string;
  /** The daemon's lock file, while it waits after a start that found it locked; otherwise null. */
  readonly awaitedLock: () => string | null;
  readonly onCauseGone: () => void;
}

export interface StartConditions {
  /** Takes the note of the process that runs from now on, or null if none does. */
  follow(note: ProcessNote | null): void;
  /** Looks for changes, at most every few seconds. */
  look(nowMs: Ms): Promise<void>;
  remarks(): Remarks;
}

const changedText = (names: readonly string[]): string =>
  `its configuration has changed: ${names.join(', ')}`;

export function watchStartConditions(deps: ConditionsDeps): StartConditions {
  let running: ProcessNote | null = null;
  let remarks: Remarks = { problems: [] };
  let whileDown: { readonly stamp: string | null; readonly hasRoom: boolean } | null = null;
  let wasLocked = false;
  let dueMs: Ms = Number.NEGATIVE_INFINITY;

  const editedIn = (options: DaemonOptions): string[] =>
    readAtStart.filter((name) => !isDeepStrictEqual(options[name], deps.options()[name]));

  async function lookForPending(note: ProcessNote): Promise<void> {
    const stamp = await fileStamp(note.argv[0] ?? '');
    const { options, withheld } = await deps.next();
    if (note !== running) return;
    const pendingRestart = [...withheld];
    const edited = editedIn(options);
    if (edited.length > 0) pendingRestart.push(changedText(edited));
    if (stamp !== null && note.applied !== undefined && stamp !== note.applied.program)
      pendingRestart.push('its program was replaced');
    remarks = { ...remarks, pendingRestart };
  }

  /** A lock that is never seen held proves nothing, and would end every cool-down. */
  function isLockReleased(): boolean {
    const lock = deps.awaitedLock();
    const before = wasLocked;
    try {
      wasLocked = lock !== null && isHeld(lock);
    } catch {
      // The next start reports a file that can't be opened.
      return false;
    }
    return lock !== null && before && !wasLocked;
  }

  async function lookForCure(): Promise<void> {
    if (isLockReleased()) return deps.onCauseGone();
    const { options } = await deps.next();
    if (editedIn(options).length > 0) return deps.onCauseGone();
    const stamp = await Promise.resolve(options)
      .then(deps.binary)
      .then(fileStamp, () => null);
    const hasRoom = (await freeBytesOf(deps.folder).catch(() => roomBytesMin)) >= roomBytesMin;
    const before = whileDown;
    whileDown = { stamp, hasRoom };
    if (before === null || stamp === null || !hasRoom) return;
    if (stamp !== before.stamp || !before.hasRoom) deps.onCauseGone();
  }

  return {
    follow: (note) => {
      running = note;
      whileDown = null;
      dueMs = Number.NEGATIVE_INFINITY;
      const changed = note === null ? [] : changedOptions(note, deps.options(), deps.isClosed());
      const text = changedText(changed);
      remarks = { problems: changed.length === 0 ? [] : [{ code: outdatedEverywhere, text }] };
    },
    look: async (nowMs) => {
      if (nowMs < dueMs) return;
      dueMs = nowMs + lookEveryMs;
      await (running === null ? lookForCure() : lookForPending(running));
    },
    remarks: () => remarks,
  };
}
