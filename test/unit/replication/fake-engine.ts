/** A content engine in memory: what is pinned, what proves, what was asked of it. */
import { createHash } from 'node:crypto';
import { AgentError } from '#base/error.ts';
import { type ContentEngine, type PinStatus, pinPageMax } from '#content/api.ts';

export interface FakeEngine extends ContentEngine {
  readonly statuses: Map<string, PinStatus>;
  readonly asked: string[];
  /** CIDs of which blocks are here that no pin needs. */
  readonly leftovers: Set<string>;
  /** CIDs of the statuses that were asked for, as often as they were. */
  readonly crossed: string[];
  /** One entry for each claim of an add on its root. */
  readonly claimed: string[];
  set(cid: string, state: PinStatus['state']): void;
}

export function pinStatus(cid: string, state: PinStatus['state'] = 'pinned'): PinStatus {
  return {
    cid,
    state,
    sinceMs: 0,
    attempts: 1,
    bytesDone: 10,
    bytesTotal: 10,
    blocks: 3,
    lastError: null,
  };
}

/** `secret` stands for the bytes: engines with the same secret hold the same blocks. */
export function createFakeEngine(secret = 'bytes'): FakeEngine {
  const statuses = new Map<string, PinStatus>();
  const asked: string[] = [];
  const leftovers = new Set<string>();
  const crossed: string[] = [];
  const claimed: string[] = [];
  let listener = (_status: PinStatus): void => undefined;
  const set = (cid: string, state: PinStatus['state']): void => {
    const status = pinStatus(cid, state);
    statuses.set(cid, status);
    listener(status);
  };
  return {
    name: 'embedded',
    prepare: () => Promise.reject(new Error('this engine takes no leases')),
    endLeases: async () => undefined,
    statuses,
    asked,
    leftovers,
    crossed,
    claimed,
    set,
    start: () => Promise.resolve(),
    stop: () => Promise.resolve(),
    provider: () => ({ peerId: 'content', addresses: [] }),
    setProviders: () => undefined,
    setSendLimit: () => undefined,
    offerSnapshot: async () => '',
    pullSnapshot: async () => true,
    takeSendTurn: async () => undefined,
    setNetworkKeys: async () => undefined,
    add: async (entries, onProgress) => {
      let bytes = 0;
      let files = 0;
      for await (const entry of entries) {
        files += 1;
        for await (const chunk of entry.content ?? []) bytes += chunk.length;
      }
      onProgress(bytes);
      const isNew = !statuses.has('bafyadded');
      claimed.push('bafyadded');
      set('bafyadded', 'pinned');
      return { cid: 'bafyadded', bytes, blocks: 1, files, isNew };
    },
    leases: async () => [],
    endLeasesOfAdds: async () => undefined,
    unclaimAdded: (cids) => {
      for (const cid of cids) if (claimed.includes(cid)) claimed.splice(claimed.indexOf(cid), 1);
    },
    cat: () => {
      throw new AgentError('not-built', 'the fake reads nothing');
    },
    blockBatch: () => {
      throw new AgentError('not-built', 'the fake reads nothing');
    },
    catEach: () => {
      throw new AgentError('not-built', 'the fake reads nothing');
    },
    addCar: () => Promise.reject(new AgentError('not-built', 'the fake has no blocks')),
    block: () => Promise.reject(new AgentError('not-built', 'the fake has no blocks')),
    car: () => {
      throw new AgentError('not-built', 'the fake has no blocks');
    },
    exportCar: () => {
      throw new AgentError('not-built', 'the fake has no blocks');
    },
    ls: () => Promise.resolve([]),
    pin: (cid) => {
      asked.push(`pin ${cid}`);
      set(cid, 'queued');
    },
    unpin: (cid) => {
      if (claimed.includes(cid))
        return Promise.reject(new AgentError('conflict', `${cid} is being added`));
      asked.push(`unpin ${cid}`);
      statuses.delete(cid);
      return Promise.resolve();
    },
    pins: (after, limit = pinPageMax) => {
      const page = [...statuses.values()]
        .filter(({ cid }) => cid > (after ?? ''))
        .sort((a, b) => (a.cid < b.cid ? -1 : 1))
        .slice(0, limit);
      crossed.push(...page.map(({ cid }) => cid));
      return Promise.resolve(page);
    },
    pinsOf: (cids) => {
      crossed.push(...cids);
      return Promise.resolve(cids.flatMap((cid) => statuses.get(cid) ?? []));
    },
    abandoned: (cids) => Promise.resolve(cids.filter((cid) => leftovers.has(cid))),
    looseRoots: async () => ({ cids: [...leftovers], next: null }),
    onPinChange: (next) => {
      listener = next;
    },
    challenge(cid, pick, nonce) {
      return this.prove(cid, pick % Math.max(1, statuses.get(cid)?.blocks ?? 1), nonce);
    },
    pinPushed(_cids, asked) {
      return this.pinsOf(asked);
    },
    beginPass: async () => undefined,
    peek: async () => null,
    sortedPage: async () => ({ entries: [], total: 0, bytes: null }),
    findObject: async () => null,
    listObjects: async () => ({ objects: [], prefixes: [], next: null }),
    distinctBytes: async () => ({ cids: [], bytes: 0 }),
    prove: (cid, blockIndex, nonce) => {
      asked.push(`prove ${cid}`);
      if (statuses.get(cid)?.state !== 'pinned')
        return Promise.reject(new AgentError('not-found', `no copy of ${cid}`));
      const text = `${nonce} ${cid} ${blockIndex} ${secret}`;
      return Promise.resolve(createHash('sha256').update(text).digest('hex'));
    },
    verify: (cid) => {
      asked.push(`verify ${cid}`);
      if (secret === 'rotten') return Promise.reject(new AgentError('damaged', `${cid} is rotten`));
      return Promise.resolve({ blocks: 3, bytes: 10 });
    },
    sizesOf: async (cids) => cids.map(() => null),
    lostPaths: async () => ({ paths: [], holes: [], isComplete: true }),
    retry: async () => 0,
    collectGarbage: () => Promise.resolve({ blocks: 0, bytes: 0 }),
    reclaim: async () => ({ leftInKubo: false }),
    usage: () => Promise.resolve({ bytesStored: 10, bytesFree: 1000, blocks: 3 }),
  };
}
