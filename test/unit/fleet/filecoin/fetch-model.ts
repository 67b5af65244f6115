/**
 * A disk, an archive and members for the steps that fetch a snapshot. A file is a text with one
 * letter for each byte, so the bytes of two snapshots in one file show.
 */
import { ok } from 'node:assert';
import type { BranchAnswers } from '#fleet/filecoin/rules/branch.ts';
import {
  type FetchAction,
  type FetchEvent,
  type FetchFacts,
  type FetchStep,
  resumeFetch,
  startFetch,
  stepFetch,
} from '#fleet/filecoin/rules/fetch-steps.ts';
import type { RenewalPlan } from '#fleet/filecoin/rules/renewal-plan.ts';
import type { SnapshotCopy } from '#fleet/filecoin/rules/snapshot-copy.ts';

export const size = 100;
export const origin = 'https://archive.example/latest';
export const tip = 50_000;

/** By the letter that a snapshot consists of. */
const heads = {
  a: { genesis: 'main', height: tip - 100, cids: ['a'] },
  b: { genesis: 'main', height: tip - 10, cids: ['b'] },
  stale: { genesis: 'main', height: tip - 8641, cids: ['s'] },
  fork: { genesis: 'main', height: tip - 100, cids: ['f'] },
  other: { genesis: 'other', height: tip - 100, cids: ['o'] },
};
type Snapshot = keyof typeof heads;
export const whole = (snapshot: Snapshot): string => snapshot.charAt(0).repeat(size);
const headOf = (file: string) =>
  Object.entries(heads).find(([name]) => whole(name as Snapshot) === file)?.[1];

const cancelled: FetchEvent = { type: 'aborted', why: 'cancelled' };

let orders = 0;
export const planOf = (more: Partial<RenewalPlan> = {}): RenewalPlan => ({
  startedAt: `${++orders}`,
  origin: { type: 'url', location: origin },
  key: 'archive',
  takesAny: false,
  force: false,
  isLastSynced: false,
  discardOld: false,
  keep: false,
  genesis: 'main',
  hadSyncedNode: true,
  ...more,
});

export function createWorld() {
  const world = {
    download: '',
    copy: null as SnapshotCopy | null,
    operatorsFile: null as string | null,
    diskBytes: 1000,
    oldBytes: 0,
    genesis: 'main' as string | null,
    /** What the origin redirects to, and what each URL behind it holds. */
    latest: 'a' as string,
    files: { a: whole('a') } as Record<string, string>,
    resumes: true,
    ignoresIfRange: false,
    /** The events that these actions end with, whatever the world holds. */
    outcomes: {} as Partial<Record<FetchAction['type'], FetchEvent>>,
    isCompressed: false,
    isServerDown: false,
    isCancelled: false,
    /** A connection breaks after this many bytes. */
    connectionBytes: size,
    holders: {} as Record<string, { file: string; key?: string; version?: string }>,
    donors: {} as Record<string, 'exports' | 'declines' | 'dies'>,
    answers: {
      synced: [{ name: 'm1', cids: ['a', 'b', 's'] }],
      isDisputed: false,
    } as BranchAnswers,
    sentBy: {} as Record<string, number>,
    actions: [] as string[],
    pausedMs: 0,
    /** Runs before each action. */
    onAction: (_: FetchAction): unknown => null,
    run,
  };
  let body = '';

  function facts(): FetchFacts {
    const freeBytes = world.diskBytes - world.download.length;
    const { oldBytes, genesis } = world;
    const disks = {
      repoFreeBytes: freeBytes,
      storeFreeBytes: freeBytes,
      isOneDisk: true,
      oldBytes,
    };
    return {
      bytes: world.download.length,
      fileBytes: world.operatorsFile?.length ?? null,
      disks: { ...disks, repo: '/repo', reserveBytes: 10 },
      genesis,
      tipHeight: tip,
    };
  }

  function send(sender: string, rest: string, bytesMax = world.connectionBytes): FetchEvent {
    const part = rest.slice(0, bytesMax);
    world.download += part;
    world.sentBy[sender] = (world.sentBy[sender] ?? 0) + part.length;
    return part === rest ? { type: 'received' } : { type: 'broken', why: 'closed' };
  }

  function open(action: Extract<FetchAction, { type: 'open' }>): FetchEvent {
    if (world.isServerDown) return { type: 'broken', why: 'refused' };
    const url = action.url === origin ? world.latest : action.url;
    const file = world.files[url];
    if (file === undefined) return { type: 'declined', why: 'status 404' };
    const version = file.charAt(0);
    const offset =
      world.resumes && (world.ignoresIfRange || action.version === version) ? action.offset : 0;
    body = file.slice(offset);
    const isCompressed = offset === 0 && world.isCompressed;
    return { type: 'opened', url, offset, version, bytesTotal: file.length, isCompressed };
  }

  function look(): FetchEvent {
    const offers = Object.entries(world.holders).map(([member, holder]) => {
      const { file, key = 'archive', version = file.charAt(0) } = holder;
      const { genesis, height } = headOf(file.charAt(0).repeat(size)) ?? heads.a;
      return { member, key, version, bytesTotal: size, unpackedBytes: size, genesis, height };
    });
    return { type: 'looked', offers, donors: Object.keys(world.donors) };
  }

  function perform(action: FetchAction): FetchEvent {
    if (action.type === 'look') return look();
    if (action.type === 'open') return open(action);
    if (action.type === 'download') return send('server', body);
    if (action.type === 'compare') return { type: 'compared', ...world.answers };
    if (action.type === 'pull') {
      const file = world.holders[action.member]?.file;
      if (file === undefined) return { type: 'declined', why: 'no answer' };
      return send(action.member, file.slice(world.download.length));
    }
    if (action.type === 'export') {
      const does = world.donors[action.member];
      if (does === 'declines') return { type: 'declined', why: 'too little memory' };
      return send(action.member, whole('b'), does === 'dies' ? size / 2 : size);
    }
    const head = headOf(world.copy?.path ? (world.operatorsFile ?? '') : world.download);
    return head
      ? { type: 'verified', head, unpackedBytes: size }
      : { type: 'damaged', why: 'damaged' };
  }

  /** The agent is killed once, before its change number `killAt` to the disk. Returns the end. */
  function run(plan: RenewalPlan, killAt = Number.POSITIVE_INFINITY): FetchAction {
    let changes = 0;
    const isKilled = (): boolean => changes++ === killAt;
    const restart = (): FetchStep => resumeFetch(plan, world.copy, facts());
    let step = startFetch(plan, world.copy, facts());
    for (let count = 0; count < 500; count++) {
      const { action, state } = step;
      if (isKilled()) {
        step = restart();
        continue;
      }
      if (step.deletesDownload) world.download = '';
      if (isKilled()) {
        step = restart();
        continue;
      }
      world.copy = state.copy;
      if (action.type === 'fail' || action.type === 'switch') return action;
      world.pausedMs += step.pauseMs;
      world.actions.push(action.type);
      world.onAction(action);
      const event = world.isCancelled
        ? cancelled
        : (world.outcomes[action.type] ?? perform(action));
      ok(new Set(world.download.replaceAll('!', '')).size < 2, 'two files are mixed');
      step = stepFetch(step, event, facts());
    }
    throw new Error('the renewal does not end');
  }

  return world;
}
