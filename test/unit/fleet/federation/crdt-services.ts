/**
 * A model of ipfs-cluster's services. The pinset is an add-wins set: an unpin removes the entries
 * that its service has heard of. Services hear of each other's writes only when told to, and a
 * killed one forgets its latest.
 */
import type { ClusterAllocation } from '#daemons/cluster/rest.ts';
import type { DaemonClient } from '#daemons/daemon-client.ts';

interface Write {
  readonly cid: string;
  /** Of concurrent entries, a service lists the one with the longest history. */
  readonly height: number;
  readonly entry?: ClusterAllocation;
  readonly removes?: readonly Write[];
}

interface Request {
  readonly method?: string;
  readonly path: string;
  readonly query?: Record<string, string | number | undefined>;
}

export type Service = ReturnType<typeof createService>;

/** `clock` gives each write its time. */
export function createService(peerId: string, peers: readonly string[], clock: () => number) {
  let writes: Write[] = [];
  let starts = 1;

  function liveWrites(cid: string): Write[] {
    const own = writes.filter((write) => write.cid === cid);
    const removed = new Set(own.flatMap(({ removes = [] }) => removes));
    return own.filter((write) => write.entry !== undefined && !removed.has(write));
  }

  const get = (cid: string): ClusterAllocation | null =>
    liveWrites(cid).sort((a, b) => b.height - a.height)[0]?.entry ?? null;
  const list = (): ClusterAllocation[] =>
    [...new Set(writes.map(({ cid }) => cid))].flatMap((cid) => get(cid) ?? []);
  const nextHeight = (): number => 1 + Math.max(0, ...writes.map(({ height }) => height));

  function pin(cid: string, fields: Partial<ClusterAllocation> = {}): ClusterAllocation {
    const copies = { replication_factor_min: 1, replication_factor_max: 1 };
    const allocations = get(cid)?.allocations ?? fields.allocations ?? peers.slice(0, 1);
    const timestamp = new Date(clock()).toISOString();
    const entry = { cid, name: '', ...copies, ...fields, allocations, timestamp };
    writes.push({ cid, height: nextHeight(), entry });
    return entry;
  }

  function unpin(cid: string): ClusterAllocation | null {
    const entry = get(cid);
    if (entry !== null) writes.push({ cid, height: nextHeight(), removes: liveWrites(cid) });
    return entry;
  }

  function answer({ method = 'GET', path, query = {} }: Request): unknown {
    const [, kind, cid = ''] = path.split('/');
    if (kind === 'monitor')
      return peers.map((peer) => ({ name: 'ping', peer, expire: 0, valid: true }));
    if (method === 'DELETE') return unpin(cid);
    if (method === 'GET') return get(cid);
    const metadata = Object.entries(query).filter(([key]) => key.startsWith('meta-'));
    return pin(cid, {
      name: String(query.name),
      mode: String(query.mode ?? 'recursive'),
      replication_factor_min: Number(query['replication-min']),
      replication_factor_max: Number(query['replication-max']),
      allocations: query['user-allocations']?.toString().split(',') ?? null,
      expire_at: query['expire-at']?.toString() ?? null,
      metadata: Object.fromEntries(metadata.map(([key, value]) => [key.slice(5), String(value)])),
    });
  }

  const client = {
    json: async (_schema: unknown, request: Request) => answer(request),
    found: async (_schema: unknown, request: Request) => answer(request),
    each: async (_schema: unknown, _request: Request, visit: (pin: ClusterAllocation) => void) =>
      list().forEach((entry) => void visit(entry)),
  };

  return {
    peerId,
    answer,
    client: client as unknown as DaemonClient,
    get,
    list,
    pin,
    unpin,
    process: (): string => `${peerId} ${starts}`,
    writes: (): readonly Write[] => writes,
    /** Takes over the first `count` of the other's writes that it lacks. */
    hear: (other: { writes(): readonly Write[] }, count = Infinity): void => {
      const known = new Set(writes);
      const unknown = other.writes().filter((write) => !known.has(write));
      writes.push(...unknown.slice(0, count));
    },
    /** Kills and restarts it, so that it loses its last `count` writes. */
    kill: (count = Infinity): void => {
      writes = writes.slice(0, Math.max(0, writes.length - count));
      starts += 1;
    },
  };
}
