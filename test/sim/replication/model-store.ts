/**
 * The content engine of one simulated process, on a model disk. It keeps the engine's contract: a
 * copy is complete only once every block was hashed here, perhaps for another copy, a read that
 * finds a bad block queues the copies that need it again, and an add's root can't be unpinned until
 * the add is announced. Calls run in order, and answers and events arrive in order, as through the
 * port of a thread.
 */

import { backoffMs } from '#base/backoff.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { HolderCalls, HolderEvent, PassName } from '#replication/holder/api.ts';
import type { EventQueue } from '../event-queue.ts';
import type { BlocksOf, ModelDisk, Row } from './model-disk.ts';
import type { Done, Handlers } from './sim-driver.ts';

const blockBytes = 1000;
const retryMsMax: Ms = 1500;
const pushedLastMs: Ms = 3000;

export interface ModelStoreDeps {
  readonly queue: EventQueue;
  readonly prng: Prng;
  readonly disk: ModelDisk;
  readonly blocksOf: BlocksOf;
  /** `absent` once this store's process has ended. */
  readonly process: () => 'running' | 'stopped' | 'absent';
  /** The stores that this one can fetch from now. */
  readonly sources: () => readonly ModelStore[];
  /** `atMs`: when it happened in the store. */
  readonly onEvent: (event: HolderEvent, atMs: Ms) => void;
  readonly onCopied: (cid: CidText) => void;
  /** A collection is about to delete these blocks. */
  readonly onCollect: (blocks: readonly CidText[]) => void;
}

type StoreCalls = Pick<HolderCalls, Extract<keyof HolderCalls, `store.${string}` | 'scrub.save'>>;

export interface ModelStore {
  readonly handlers: Handlers<StoreCalls>;
  /** Stores the content, and claims it. The answer tells whether the copy is new. */
  add(cid: CidText, done: Done<boolean>): void;
  unclaimAdded(cid: CidText): void;
  endLeaseOfAdd(cid: CidText): void;
  /** Receives some blocks of content that another node is adding. They stay for a while. */
  takePushed(cid: CidText): void;
  /** Reads a block for a peer or a user. */
  serve(block: CidText): boolean;
  /** The blocks that neither this store nor its sources can give. */
  holesOf(cid: CidText, done: Done<CidText[]>): void;
  /** The disk was wiped, and the store has noticed. */
  reopen(): void;
}

export function createModelStore(deps: ModelStoreDeps): ModelStore {
  const { queue, prng, disk, blocksOf } = deps;
  const { rows, blocks, hashes, leases } = disk;
  const claims = new Map<CidText, number>();
  /** How many pushes hold each block against a collection. */
  const pushes = new Map<CidText, number>();
  const fetching = new Set<Row>();
  /** The holes that a copy's next attempt leaves out, and the copies that have all the rest. */
  const holes = new WeakMap<Row, readonly CidText[]>();
  const lackingOnlyHoles = new WeakSet<Row>();
  let epoch = '';
  const toStore = createPort();
  const fromStore = createPort();

  /** Runs jobs in order, each after a delay, and none while the disk or process stands still. */
  function createPort(): (job: () => void) => void {
    const jobs: (() => void)[] = [];
    const next = (): void => {
      if (deps.process() === 'absent') return;
      const isHeld = disk.isStuck || deps.process() === 'stopped';
      if (!isHeld) for (let count = jobs.length; count > 0; count--) jobs.shift()?.();
      isScheduled = jobs.length > 0;
      if (isScheduled) queue.in(isHeld ? 20 : prng.range(0, disk.callMs), next);
    };
    let isScheduled = false;
    return (job) => {
      jobs.push(job);
      if (!isScheduled) queue.in(prng.range(0, disk.callMs), next);
      isScheduled = true;
    };
  }

  function emit(event: HolderEvent): void {
    const atMs = queue.nowMs();
    fromStore(() => deps.onEvent(event, atMs));
  }

  function statusOf(cid: CidText, row: Row): CopyStatus {
    const { state, attempts } = row;
    const ofHoles = state !== 'pinned' && lackingOnlyHoles.has(row) && { lacksOnlyHoles: true };
    const count = blocksOf(cid).length;
    const bytesDone = state === 'pinned' ? count * blockBytes : 0;
    const shown = state === 'pinned' && disk.isKnownDown ? 'unavailable' : state;
    const sizes = { bytesDone, bytesTotal: bytesDone || null, blocks: count };
    return { cid, state: shown, sinceMs: 0, attempts, ...sizes, ...ofHoles, lastError: null };
  }

  const oldestHashOf = (cid: CidText): Ms =>
    Math.min(...blocksOf(cid).map((block) => hashes.get(block)?.atMs ?? queue.nowMs()));

  function noteHash(block: CidText, pass: string | null = null): void {
    hashes.set(block, { atMs: queue.nowMs(), pass });
  }

  function beginPass({ id, isUrgent }: PassName): void {
    if (isUrgent && id !== disk.pass) hashes.clear();
    disk.pass = id;
  }

  function setState(cid: CidText, row: Row, state: Row['state']): void {
    if (row.state === 'pinned') disk.heldMs.set(cid, queue.nowMs());
    if (row.state === 'pinned' && state !== 'pinned')
      for (const block of blocksOf(cid)) hashes.delete(block);
    row.state = state;
    if (state === 'pinned') {
      disk.unpinned.delete(cid);
      row.hashedMs = oldestHashOf(cid);
      deps.onCopied(cid);
    }
    emit({ type: 'copy-changed', status: statusOf(cid, row) });
    if (state !== 'pinned') fetchLater(cid, row);
  }

  /** Returns whether the block is whole. */
  function read(block: CidText): boolean {
    if (blocks.get(block) === 'whole') return true;
    blocks.delete(block);
    const lost = [...rows].filter(([cid, row]) => {
      return row.state === 'pinned' && blocksOf(cid).includes(block);
    });
    for (const [cid, row] of lost) setState(cid, row, 'queued');
    if (lost.length > 0) emit({ type: 'damage' });
    return false;
  }

  function fetch(cid: CidText, row: Row): Row['state'] {
    if (disk.isDown) return 'unavailable';
    const complete = [...rows].filter(([, { state }]) => state === 'pinned');
    const shared = new Set(complete.flatMap(([other]) => blocksOf(other)));
    const unhashed = blocksOf(cid).filter((block) => !(shared.has(block) && hashes.has(block)));
    const skipped = unhashed.filter((block) => holes.get(row)?.includes(block) && !read(block));
    for (const block of unhashed) {
      if (read(block) || skipped.includes(block)) continue;
      if (disk.isFull) return 'failed';
      if (!prng.shuffle(deps.sources()).some((source) => source.serve(block))) return 'unavailable';
      blocks.set(block, 'whole');
    }
    holes.delete(row);
    if (skipped.length > 0) {
      lackingOnlyHoles.add(row);
      disk.withHoles.add(cid);
      return 'unavailable';
    }
    lackingOnlyHoles.delete(row);
    for (const block of unhashed) noteHash(block);
    return 'pinned';
  }

  function fetchLater(cid: CidText, row: Row): void {
    if (fetching.has(row)) return;
    fetching.add(row);
    const delayMs = prng.range(1, backoffMs({ firstMs: 30, maxMs: retryMsMax }, row.attempts + 1));
    queue.in(delayMs, () =>
      toStore(() => {
        fetching.delete(row);
        if (rows.get(cid) !== row || row.state === 'pinned') return;
        const state = fetch(cid, row);
        row.attempts = state === 'pinned' ? 0 : row.attempts + 1;
        setState(cid, row, state);
      }),
    );
  }

  function ensure(cid: CidText): Row {
    const row = rows.get(cid) ?? { state: 'queued', attempts: 0, hashedMs: 0 };
    rows.set(cid, row);
    return row;
  }

  function requireUp(): void {
    if (disk.isDown) throw new AgentError('unavailable', 'the store is down');
  }

  function pinnedRow(cid: CidText): Row {
    requireUp();
    const row = rows.get(cid);
    if (row?.state !== 'pinned') throw new AgentError('not-found', `${cid} is not pinned here`);
    return row;
  }

  function prepare(dag: Parameters<StoreCalls['store.prepare']>[0]): CopyStatus {
    const { cid } = dag;
    requireUp();
    const lacking = dag.blocks.filter((block) => !blocks.has(block.cid) || !read(block.cid));
    if (disk.isFull && lacking.length > 0) throw new AgentError('disk-full', 'the disk is full');
    for (const block of lacking) blocks.set(block.cid, 'whole');
    leases.set(cid, { ...dag.lease, epoch });
    const isNew = !rows.has(cid);
    const row = ensure(cid);
    const isStored = row.state === 'pinned' || lackingOnlyHoles.has(row);
    if (dag.holes && !isStored && `${dag.holes}` !== `${holes.get(row)}`) {
      holes.set(row, dag.holes);
      row.attempts = 0;
      setState(cid, row, 'queued');
    }
    const isHere = row.state !== 'pinned' && blocksOf(cid).every((block) => blocks.has(block));
    if (isHere) setState(cid, row, fetch(cid, row));
    else if (isNew) setState(cid, row, 'queued');
    return statusOf(cid, row);
  }

  function prove(cid: CidText, blockIndex: number, nonce: string): string {
    pinnedRow(cid);
    const block = blocksOf(cid)[blockIndex] ?? '';
    if (!read(block)) throw new AgentError('damaged', `block ${blockIndex} of ${cid}`);
    return `${nonce} ${block}`;
  }

  function loose(): CidText[] {
    const needed = new Set([...rows.keys()].flatMap(blocksOf));
    return [...blocks.keys()].filter((block) => !needed.has(block));
  }

  function countPushes(taken: readonly CidText[], change: 1 | -1): void {
    for (const block of taken) pushes.set(block, (pushes.get(block) ?? 0) + change);
  }

  const call =
    <Args, Result>(run: (args: Args) => Result) =>
    (args: Args, done: Done<Result>): void =>
      toStore(() => {
        try {
          const value = run(args);
          fromStore(() => done({ ok: true, value }));
        } catch (error) {
          if (!(error instanceof AgentError)) throw error;
          fromStore(() => done({ ok: false, error }));
        }
      });

  const pinsOf = (cids: readonly CidText[]): CopyStatus[] =>
    cids.flatMap((cid) => {
      const row = rows.get(cid);
      return row === undefined ? [] : statusOf(cid, row);
    });

  const handlers: Handlers<StoreCalls> = {
    'store.pins': call(({ after, limit }) =>
      [...rows]
        .filter(([cid]) => cid > (after ?? ''))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(0, limit)
        .map(([cid, row]) => statusOf(cid, row)),
    ),
    'store.pinsOf': call(({ cids }) => pinsOf(cids)),
    'store.pin': call(({ cids }) => {
      for (const cid of cids) if (!rows.has(cid)) setState(cid, ensure(cid), 'queued');
      return [];
    }),
    'store.pinPushed': call(({ cids, asked }) => {
      for (const cid of cids) {
        if (rows.has(cid) || disk.isDown || !pushes.get(cid) || !read(cid)) continue;
        noteHash(cid);
        setState(cid, ensure(cid), 'pinned');
      }
      return pinsOf(asked);
    }),
    'store.prepare': call(prepare),
    'store.leases': call((args) => {
      epoch = args.epoch;
      return [...leases].map(([cid, lease]) => ({
        cid,
        ...lease,
        isOfEpoch: lease.epoch === epoch,
      }));
    }),
    'store.endLeases': call(({ cids }) => {
      for (const cid of cids) leases.delete(cid);
    }),
    'store.unpin': call(({ cid }) => {
      requireUp();
      if (claims.get(cid)) throw new AgentError('conflict', `an add claims ${cid}`);
      if (rows.get(cid)?.state === 'pinned') disk.heldMs.set(cid, queue.nowMs());
      rows.delete(cid);
      disk.unpinned.add(cid);
      disk.withHoles.delete(cid);
      leases.delete(cid);
    }),
    'store.verify': (args, done) => {
      const answer = call(({ cid, pass }: typeof args) => {
        if (pass !== undefined) beginPass(pass);
        const row = pinnedRow(cid);
        const unread = blocksOf(cid).filter(
          (block) => !pass || hashes.get(block)?.pass !== pass.id,
        );
        if (unread.map(read).includes(false)) throw new AgentError('damaged', cid);
        for (const block of unread) noteHash(block, pass?.id);
        row.hashedMs = oldestHashOf(cid);
        return { blocks: blocksOf(cid).length };
      });
      // Later calls overtake the answer of a long read.
      answer(args, (outcome) => queue.in(prng.range(0, 5 * disk.callMs), () => done(outcome)));
    },
    'store.beginPass': call(beginPass),
    'store.challenge': call(({ cid, pick, nonce }) =>
      prove(cid, pick % blocksOf(cid).length, nonce),
    ),
    'store.prove': call(({ cid, blockIndex, nonce }) => prove(cid, blockIndex, nonce)),
    'store.usage': call(() => {
      const bytesStored = blocks.size * blockBytes;
      const bytesFree = disk.isFull ? 0 : Math.max(0, disk.capacity - bytesStored);
      return { bytesStored, bytesFree, blocks: blocks.size };
    }),
    'store.sizes': call(({ cids }) =>
      cids.map((cid) => {
        if (rows.get(cid)?.state !== 'pinned') return null;
        const shared = new Set([...rows.keys()].filter((other) => other !== cid).flatMap(blocksOf));
        const own = blocksOf(cid).filter((block) => !shared.has(block));
        return { bytes: blocksOf(cid).length * blockBytes, ownBytes: own.length * blockBytes };
      }),
    ),
    'store.looseRoots': call(() => ({ cids: loose(), next: null })),
    'store.abandoned': call(({ cids }) => loose().filter((block) => cids.includes(block))),
    'store.collect': call(({ spared }) => {
      const kept = new Set(spared.flatMap(blocksOf));
      const isGarbage = (block: CidText): boolean => !kept.has(block) && !pushes.get(block);
      const garbage = disk.isDown ? [] : loose().filter(isGarbage);
      deps.onCollect(garbage);
      for (const block of garbage) blocks.delete(block);
      return { blocks: garbage.length, bytes: garbage.length * blockBytes };
    }),
    'scrub.save': call((state) => {
      disk.scrub = state;
    }),
  };

  for (const [cid, row] of rows) if (row.state !== 'pinned') fetchLater(cid, row);
  return {
    handlers,
    add: call((cid: CidText) => {
      requireUp();
      if (disk.isFull) throw new AgentError('disk-full', 'the disk is full');
      const isNew = !rows.has(cid);
      for (const block of blocksOf(cid)) {
        blocks.set(block, 'whole');
        noteHash(block);
      }
      if (isNew && !leases.has(cid)) leases.set(cid, { name: '', index: 0, epoch });
      claims.set(cid, (claims.get(cid) ?? 0) + 1);
      setState(cid, ensure(cid), 'pinned');
      return isNew;
    }),
    unclaimAdded: (cid) => toStore(() => claims.set(cid, (claims.get(cid) ?? 1) - 1)),
    endLeaseOfAdd: (cid) => toStore(() => leases.get(cid)?.index === 0 && leases.delete(cid)),
    takePushed: (cid) =>
      toStore(() => {
        if (disk.isDown || disk.isFull) return;
        const taken = blocksOf(cid).filter((block) => !blocks.has(block) && prng.chance(0.8));
        for (const block of taken) blocks.set(block, 'whole');
        countPushes(taken, 1);
        queue.in(pushedLastMs, () => {
          countPushes(taken, -1);
          emit({ type: 'blocks-abandoned' });
        });
      }),
    serve: (block) => !disk.isDown && !disk.isStuck && blocks.has(block) && read(block),
    holesOf: call((cid: CidText) =>
      blocksOf(cid).filter(
        (block) => !blocks.has(block) && !deps.sources().some((source) => source.serve(block)),
      ),
    ),
    reopen: () => toStore(() => emit({ type: 'store-restarted' })),
  };
}
