/**
 * Protects blocks that no copy's pin covers from any garbage collection in kubo: those of running
 * adds, of unfinished pins and of copies that were just removed.
 *
 * A hold is a pin on a list of raw links. kubo neither reads nor fetches the target of a raw link
 * when it walks its pins, so a hold may name blocks that are missing or corrupt. `rebuild` replaces
 * the holds that nobody uses with ones for what the block table still has.
 */
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import type { Ms } from '#base/brand.ts';
import { createMutex } from '#base/system/mutex.ts';
import { holdOf, isHold } from '#daemons/kubo/agent-pins.ts';
import { type BlockKey, cidOfKey, dagJsonCode } from '../../ipld/cid-text.ts';
import type { KuboApi } from './kubo-api.ts';
import { type KeyPages, keysPerPage, type TableQueries } from './table-queries.ts';

/** An add gets a hold after a tenth of its age, within these bounds. A quick add needs none. */
const addDelayMsMin: Ms = 500;
const addDelayMsMax: Ms = 10_000;

export interface HoldsDeps {
  readonly kubo: KuboApi;
  readonly pinName: string;
  readonly queries: Pick<TableQueries, 'unpinnedKeys'>;
  /** Enters the blocks that were written so far in the table. */
  readonly settle: () => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

interface Hold {
  readonly cid: Promise<CID>;
  readonly keys: BlockKey[];
  users: number;
}

interface RunningAdd {
  readonly begunMs: Ms;
  readonly keys: Set<BlockKey>;
  readonly holds: Hold[];
  timer: NodeJS.Timeout | null;
}

export type KuboHolds = ReturnType<typeof createKuboHolds>;

export function createKuboHolds({ kubo, pinName, queries, settle, onFailure }: HoldsDeps) {
  /** Every hold that may be in kubo, by CID. Those of an earlier process have no users. */
  const known = new Map<string, Pick<Hold, 'users'>>();
  const adds = new Map<number, RunningAdd>();
  const rebuilding = createMutex();
  let hasListed = false;
  /** The hold that callers of this turn of the event loop share. */
  let open: Hold | null = null;

  async function pin(hold: Hold): Promise<CID> {
    if (open === hold) open = null;
    const links = hold.keys.splice(0).map((key) => ({ '/': `${cidOfKey(key)}` }));
    const bytes = Buffer.from(JSON.stringify([randomUUID(), ...links]));
    const list = CID.createV1(dagJsonCode, await sha256.digest(bytes));
    const cid = holdOf(pinName, list);
    known.set(`${cid}`, hold);
    await kubo.putBlocks([{ cid: list, bytes }]);
    await kubo.pinInline(cid);
    // The pin waited for any running collection, which may have taken the list.
    if ((await kubo.blockSize(list)) === null) await kubo.putBlocks([{ cid: list, bytes }]);
    return cid;
  }

  function create(keys: BlockKey[], users: number): Hold {
    const hold: Hold = { keys, users, cid: nextTurn().then(() => pin(hold)) };
    return hold;
  }

  function join(keys: readonly BlockKey[]): Hold {
    if (open === null || open.keys.length + keys.length > keysPerPage) open = create([], 0);
    open.keys.push(...keys);
    open.users += 1;
    return open;
  }

  /** Adds each hold to `holds` before it is made, so that the caller can always leave it. */
  async function take(pages: KeyPages, holds: Hold[]): Promise<void> {
    for await (const keys of pages)
      for (let at = 0; at < keys.length; at += keysPerPage) {
        const hold = join(keys.slice(at, at + keysPerPage));
        holds.push(hold);
        await hold.cid;
      }
  }

  function leave(holds: readonly Hold[]): void {
    for (const hold of holds) hold.users -= 1;
  }

  async function remove(cid: string): Promise<void> {
    await kubo.removePin(CID.parse(cid));
    known.delete(cid);
  }

  /** Holds the blocks until the first `rebuild` that begins after `work` has ended. */
  async function during<T>(pages: KeyPages, work: () => Promise<T>): Promise<T> {
    const holds: Hold[] = [];
    try {
      await take(pages, holds);
      return await work();
    } finally {
      leave(holds);
    }
  }

  async function rebuild(more: KeyPages): Promise<void> {
    if (!hasListed)
      await kubo.eachPin((cid) => {
        if (!known.has(cid) && isHold(CID.parse(cid), pinName)) known.set(cid, { users: 0 });
      });
    hasListed = true;
    const unused = [...known].filter(([, { users }]) => users === 0);
    await settle();
    await during(queries.unpinnedKeys(), () => during(more, async () => undefined));
    for (const [cid] of unused) await remove(cid);
  }

  function noteAdded(gcLease: number, key: BlockKey): void {
    const nowMs = performance.now();
    const add: RunningAdd = adds.get(gcLease) ?? {
      begunMs: nowMs,
      keys: new Set(),
      holds: [],
      timer: null,
    };
    adds.set(gcLease, add);
    add.keys.add(key);
    const delayMs = Math.min(addDelayMsMax, Math.max(addDelayMsMin, (nowMs - add.begunMs) / 10));
    add.timer ??= setTimeout(() => {
      const keys = [...add.keys];
      add.keys.clear();
      add.timer = null;
      for (let at = 0; at < keys.length; at += keysPerPage) {
        const hold = create(keys.slice(at, at + keysPerPage), 1);
        add.holds.push(hold);
        hold.cid.catch(onFailure);
      }
    }, delayMs).unref();
  }

  async function endAdd(gcLease: number): Promise<void> {
    const add = adds.get(gcLease);
    if (add === undefined) return;
    adds.delete(gcLease);
    if (add.timer !== null) clearTimeout(add.timer);
    leave(add.holds);
    for (const hold of add.holds) await remove(`${await hold.cid}`);
  }

  return {
    during,
    /** Holds the table's blocks that no complete copy has, and `more`. */
    rebuild: (more: KeyPages = []): Promise<void> => rebuilding(() => rebuild(more)),
    /** Holds a block of a running add soon. */
    noteAdded,
    endAdd: (gcLease: number): void => void endAdd(gcLease).catch(onFailure),
  };
}
