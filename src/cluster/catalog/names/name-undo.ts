/**
 * Decides which versions stay so that a removal can be undone. An *undo point* is the state before
 * a change that removed a path. It stays for a day, even if `keep` or the limit on steps would
 * release it. This only ever prevents a release: what is surplus, and so which names have a surplus
 * row, is the same as in release 0.7, which keeps and ignores the marks.
 */
import { z } from 'zod';
import type { LogIndex, Ms } from '#base/brand.ts';
import { defineQuery } from '../query.ts';
import {
  keptCount,
  type NameRecord,
  type NameSettings,
  type NameVersion,
  namesGet,
  namesWithSurplus,
  settingsDefault,
  stepsMax,
  unexpiredCount,
} from './names.ts';

const hourMs: Ms = 3_600_000;
const undoHours = 24;
/**
 * The newest undo points that all stay. With one more for each hour, a name remains below the 100
 * versions at which release 0.7 refuses a sync.
 */
export const undoPointsMax = 40;

/** How long the name keeps an undo point; 0 if it keeps none. */
export function undoMsOf({ keep, keepForMs, isBucket }: NameSettings): Ms {
  if (keep !== settingsDefault.keep || isBucket) return 0;
  return Math.min(undoHours * hourMs, keepForMs ?? Number.POSITIVE_INFINITY);
}

/** The undo points that stay at this time. With -Infinity, only their number limits them. */
export function undoPointsOf(
  versions: readonly NameVersion[],
  settings: NameSettings,
  wallMs: Ms,
): Set<LogIndex> {
  const undoMs = undoMsOf(settings);
  if (undoMs === 0) return new Set();
  const points = versions.filter(
    ({ precedesRemoval, replacedAtMs = 0 }) => precedesRemoval && wallMs < replacedAtMs + undoMs,
  );
  // The versions are newest first, so each hour ends up with its oldest.
  const hourly = new Map(points.map((one) => [Math.floor(Number(one.replacedAtMs) / hourMs), one]));
  // A day touches one more hour than it has.
  const kept = [...points.slice(0, undoPointsMax), ...[...hourly.values()].slice(0, undoHours + 1)];
  return new Set(kept.map(({ version }) => version));
}

/** A version that may be an undo point without a mark, and the one that has followed it. */
export interface Replaced {
  readonly version: NameVersion;
  readonly by: NameVersion;
  readonly atMs: Ms;
}

/** Only an edit marks the version that it replaces. What a move has removed is found out later. */
export function unmarkedOf({ versions, settings }: NameRecord, wallMs: Ms): Replaced[] {
  const undoMs = undoMsOf(settings);
  if (undoMs === 0) return [];
  return versions.flatMap((version, at) => {
    const by = versions[at - 1];
    if (by === undefined || version.precedesRemoval || version.edit === 'passed') return [];
    const atMs = version.replacedAtMs ?? by.atMs;
    return wallMs < atMs + undoMs ? { version, by, atMs } : [];
  });
}

/** The mark fixes the time, because the version that has followed may be released. */
export const withMarks = (
  versions: readonly NameVersion[],
  removals: readonly Replaced[],
): NameVersion[] =>
  versions.map((one) => {
    const removal = removals.find(({ version }) => version.version === one.version);
    return removal ? { ...one, precedesRemoval: true, replacedAtMs: removal.atMs } : one;
  });

/**
 * The versions without those that are `gone` and not `saved`. A fallback goes to the next version
 * in the list, which after a gap may never have been public. So it ends where a gap may begin.
 */
export function keptAfter(
  versions: readonly NameVersion[],
  gone: ReadonlySet<LogIndex>,
  saved: ReadonlySet<LogIndex>,
): NameVersion[] {
  return versions.flatMap((one, at) => {
    if (gone.has(one.version) && !saved.has(one.version)) return [];
    const { hasPreviousFiles: _, ...withoutFallback } = one;
    return versions.slice(at, at + 2).some(({ version }) => gone.has(version))
      ? withoutFallback
      : one;
  });
}

/** The versions that would go by this time, if there were no undo points. */
function surplusOf(record: NameRecord, wallMs: Ms): NameVersion[] {
  const { versions } = record;
  const wanted = Math.min(keptCount(record), unexpiredCount(record, wallMs));
  const oldSteps = versions.filter(({ edit }) => edit === 'step').slice(stepsMax);
  return versions.filter(
    (one, at) => at >= wanted || one.edit === 'passed' || oldSteps.includes(one),
  );
}

/** The names with versions that are due by then, and those that have undo points in surplus. */
export const namesDue = defineQuery(z.object({ wallMs: z.number() }), (db, { wallMs }) => {
  const names = { due: [] as string[], withUndoPoints: [] as string[] };
  for (const name of namesWithSurplus(db, {})) {
    const record = namesGet(db, { name });
    if (record === null) continue;
    const points = undoPointsOf(record.versions, record.settings, wallMs);
    const surplus = surplusOf(record, wallMs);
    if (surplus.some(({ version }) => !points.has(version))) names.due.push(name);
    if (surplus.some(({ version }) => points.has(version))) names.withUndoPoints.push(name);
  }
  return names;
});
