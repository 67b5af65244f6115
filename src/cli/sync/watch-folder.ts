/**
 * Syncs a folder again after each change. It compares listings, which also works on network file
 * systems and when a build removes the whole folder and makes it anew.
 */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { exitCodes } from '../exit-code.ts';
import { createActivity, type Rest } from './activity.ts';
import { stampOf } from './file-table.ts';
import type { Listing } from './local-dag.ts';
import { type Outline, outlineOf, type StoredVersion } from './stored-version.ts';

const pauseMsMin: Ms = 500;
const retryMs: Ms = 5000;
/** Listing takes at most a tenth of the time. */
const pausePerListing = 9;
const busyMsMin: Ms = 10_000;
const restsUntilBusy = 3;
/** People do remove most files on purpose, so that version is synced in the end. */
const shrunkRestMinutes = 5;

export interface WatchDeps {
  readonly restMs: Ms;
  /** Whether a version may lose its index or most of its files at once. */
  readonly allowsLoss: boolean;
  readonly stored: StoredVersion;
  list(): Promise<Listing>;
  sync(listing: Listing): Promise<void>;
  /** Prints a notice. */
  tell(text: string): void;
  /** Prints a failure, and returns its exit code. */
  report(thrown: unknown): number;
  /** @default setTimeout */
  readonly pause?: (ms: Ms) => Promise<void>;
  /** @default performance.now */
  readonly nowMs?: () => Ms;
}

/** The folder changed after it had rested. */
class Disturbed extends Error {}

function digestOf({ tree }: Listing, busy: readonly string[]): string {
  const resting = tree.items.filter(({ path }) => !busy.includes(path));
  return hash('sha256', [tree.attributes?.mode, ...resting.map(stampOf)].join('\0'));
}

/** Why the new version looks like half a build, or null. */
function lossOf(old: Outline | null, now: Outline, restedMs: Ms): string | null {
  const remedy = 'a sync without --watch confirms it';
  if (old?.hasIndex && !now.hasIndex) return `it has no index.html; ${remedy}`;
  if (old === null || now.files * 2 >= old.files || restedMs >= shrunkRestMinutes * 60_000)
    return null;
  const until = `it waits for ${shrunkRestMinutes} minutes of rest`;
  return `it has only ${now.files} of ${old.files} files, so ${until}; ${remedy}`;
}

/** The listing in which each busy file is as in the stored version, or absent if that lacks it. */
async function withoutBusy(deps: WatchDeps, listing: Listing, busy: readonly string[]) {
  const kept = await deps.stored.filesAt(busy);
  const items = listing.tree.items.filter(({ path }) => kept.has(path) || !busy.includes(path));
  const files = items.filter(({ type, symlink }) => type === 'file' && !symlink);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  return { ...listing, kept, tree: { ...listing.tree, items, files: files.length, bytes } };
}

/**
 * Waits until the folder has rested and looks complete, so that half of a build is not published.
 * Resolves with an exit code after a failure that waiting cannot cure.
 */
export async function watchFolder(deps: WatchDeps): Promise<number> {
  const { restMs, list, report, pause = wait, nowMs = () => performance.now() } = deps;
  const busyMs = Math.max(busyMsMin, restsUntilBusy * restMs);
  const activity = createActivity(restMs, busyMs);
  let synced: { readonly digest: string; readonly outline: Outline } | null = null;
  let stored: { readonly digest: string; readonly outline: Outline | null } | null = null;
  let named: readonly string[] = [];
  let lastNotice: string | null = null;
  let lastFailure: string | null = null;
  let hasFailed = false;
  let restedMs = nowMs();

  function tellOnce(text: string): void {
    if (text !== lastNotice) deps.tell(text);
    lastNotice = text;
  }

  /** Another sync may have confirmed the loss, so the agent's version decides. */
  async function lossIn(outline: Outline, digest: string, ageMs: Ms): Promise<string | null> {
    if (deps.allowsLoss || (synced && lossOf(synced.outline, outline, ageMs) === null)) return null;
    if (stored?.digest !== digest) stored = { digest, outline: await deps.stored.outline() };
    return lossOf(stored.outline, outline, ageMs);
  }

  async function syncAtRest(listing: Listing, { busy, last }: Rest): Promise<void> {
    for (const path of busy.filter((one) => !named.includes(one)))
      deps.tell(`${path} keeps changing, so it is synced once it rests; --exclude leaves it out`);
    named = busy;
    const digest = digestOf(listing, busy);
    if (digest === synced?.digest) return;
    const wanted = await withoutBusy(deps, listing, busy);
    const outline = outlineOf(wanted.tree.items);
    const loss = await lossIn(outline, digest, last.ageMs);
    if (loss !== null) return tellOnce(`this version is held back: ${loss}`);
    async function confirm(): Promise<void> {
      if (digestOf(await list(), busy) !== digest) throw new Disturbed();
    }
    hasFailed = true; // unless the sync returns
    await deps.sync({ ...wanted, confirm });
    hasFailed = false;
    activity.synced(busy);
    synced = { digest, outline };
    stored = null;
    lastNotice = null;
  }

  async function round(): Promise<Ms> {
    const begunMs = nowMs();
    const listing = await list();
    const listedMs = nowMs();
    const rest = activity.see(listing.tree.items, listedMs, hasFailed);
    if (!rest.isAtRest && listedMs - restedMs > 2 * busyMs) {
      const advice = 'shorten --rest, or leave out what keeps changing with --exclude';
      deps.tell(`the folder does not rest; ${rest.last.path} changed last; ${advice}`);
      restedMs = Infinity;
    }
    if (rest.isAtRest) {
      await syncAtRest(listing, rest).finally(() => {
        restedMs = nowMs();
      });
    }
    return Math.max(pauseMsMin, (listedMs - begunMs) * pausePerListing);
  }

  for (;;) {
    let pauseMs = pauseMsMin;
    try {
      pauseMs = await round();
      lastFailure = null;
    } catch (thrown) {
      if (!(thrown instanceof Disturbed)) {
        const exit = String(thrown) === lastFailure ? exitCodes.failure : report(thrown);
        if (exit === exitCodes.usage || exit === exitCodes.refused) return exit;
        pauseMs = lastFailure === null ? pauseMsMin : retryMs;
        lastFailure = String(thrown);
      }
    }
    await pause(pauseMs);
  }
}
