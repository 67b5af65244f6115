/**
 * The federation: the ipfs-cluster that the agents run together. Its secret, addresses and trusted
 * peers come from the replicated catalog. The loop is level-triggered: each round compares the
 * catalog with what each local daemon was started with, and restarts the daemon if that matters. So
 * a new leader, member or address reaches every daemon without an operator.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import {
  type ClusterDaemon,
  clusterDaemonAnswerSchema,
  clusterDaemonSchema,
} from '#base/wire/fleet/federation-message.ts';
import { clusterSecretOf } from '#base/wire/trust/key-marks.ts';
import { networkKeyFingerprint } from '#base/wire/trust/network-key.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Config } from '#cluster/config/config.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { Node } from '#cluster/node/node.ts';
import { createCachedQuery } from '#cluster/replica/cached-query.ts';
import { type DaemonView, outdatedEverywhere, type Problem } from '#daemons/api.ts';
import {
  daemonIssue,
  type Federation,
  type FederationPeer,
  type FederationView,
  peerAddresses,
  trustedPeers,
} from '#daemons/cluster/federation.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Restarts } from '../restarts/restarts.ts';
import { createFailedFetches } from './failed-fetches.ts';
import { createPeerWatch, type PeerWatchDeps } from './peer-watch.ts';
import { createPinsets } from './pinsets.ts';
import { createRollingRestart } from './rolling-restart.ts';

const roundMs: Ms = 2000;
const pollMs: Ms = 250;
const askMsMax: Ms = 3000;
/** How long a daemon that starts for the first time waits for the daemons of the other leaders. */
const othersMsMax: Ms = 8000;
/** How long a trust change, and a lost connection, must last before a daemon restarts. */
const settleMs: Ms = 4000;
const lostMsMax: Ms = 15_000;

const kinds = ['ipfs_cluster_service', 'ipfs_cluster_follow'] as const;

const launchSchema = z.object({
  trusted: z.string(),
  addresses: z.string(),
  /** The secret's fingerprint. Releases before 0.7 note none, and use the first secret. */
  secret: z.string().optional(),
});
type LaunchNote = z.infer<typeof launchSchema>;

const launchOf = (view: FederationView, own: string): LaunchNote => ({
  trusted: trustedPeers(view).sort().join(' '),
  addresses: peerAddresses(view, own).sort().join(' '),
  secret: networkKeyFingerprint(view.secret),
});

export interface LaunchNotes {
  read(type: string): LaunchNote | null;
  write(type: string, note: LaunchNote): Promise<void>;
}

/** An unreadable file counts as an empty configuration, so the daemon is restarted. */
const damagedNote: LaunchNote = { trusted: '', addresses: '' };

function parseLaunchNote(text: string): LaunchNote {
  try {
    return launchSchema.parse(JSON.parse(text));
  } catch (thrown) {
    if (thrown instanceof SyntaxError || thrown instanceof z.ZodError) return damagedNote;
    throw thrown;
  }
}

/**
 * Records what each cluster daemon was last started with, in a file beside it. An agent that adopts
 * the daemon later can then see whether the catalog has changed. The file holds no secret.
 */
export function createLaunchNotes(dataFolder: string): LaunchNotes {
  const fileOf = (type: string): string => join(dataFolder, 'daemons', type, 'federation.json');
  return {
    read: (type) =>
      existsSync(fileOf(type)) ? parseLaunchNote(readFileSync(fileOf(type), 'utf8')) : null,
    write: (type, note) => writeDurably(fileOf(type), `${JSON.stringify(note)}\n`),
  };
}

export type FederationNode = Pick<
  Node,
  'self' | 'stores' | 'directory' | 'replica' | 'peers' | 'leadership' | 'mesh' | 'networkKeys'
>;

export interface FederationDeps extends Pick<PeerWatchDeps, 'health'> {
  readonly config: Config;
  readonly dataFolder: string;
  readonly node: () => FederationNode | null;
  readonly daemons: () => Daemons;
  readonly restarts: Pick<Restarts, 'inTurn'>;
  readonly templateUrl: () => string;
  /** Must succeed before a daemon starts. `ranBefore`: one was in the federation earlier. */
  readonly beforeStart: (ranBefore: boolean) => Promise<void>;
  readonly nowMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface AgentFederation extends Federation {
  start(): void;
  stop(): Promise<void>;
  /** Serves the leader's pinset to followers. The mirror supplies it. */
  readonly pinsets: ReturnType<typeof createPinsets>;
  record(): FederationRecord | null;
  /** This node's managed daemons that run in the federation. */
  ownDaemons(): DaemonView[];
  /** Whether that daemon was last started with another secret than the present one. */
  hasOldSecret(type: DaemonType): boolean;
}

type ReportedDaemon = Pick<FederationPeer, 'kind' | 'peerId' | 'addresses'>;

const sameDaemon = (a: ReportedDaemon, b: ReportedDaemon): boolean =>
  a.kind === b.kind &&
  a.peerId === b.peerId &&
  JSON.stringify(a.addresses) === JSON.stringify(b.addresses);

/** `/ip4/1.2.3.4/tcp/4001/...` with another port and nothing behind it. */
const withPort = (address: string, port: number): string | null => {
  const host = /^\/(ip4|ip6|dns|dns4|dns6)\/[^/]+(?=\/tcp\/)/.exec(address)?.[0];
  return host === undefined ? null : `${host}/tcp/${port}`;
};

/** Where the others reach this machine, on another port. */
function addressesOf(node: Pick<Node, 'mesh'>, port: number): string[] {
  const found = node.mesh.addresses().flatMap((address) => withPort(address, port) ?? []);
  return [...new Set(found)].slice(0, 16).sort();
}

export function createFederation(deps: FederationDeps): AgentFederation {
  const notes = createLaunchNotes(deps.dataFolder);
  const pinsets = createPinsets({ node: deps.node });
  let record: FederationRecord | null = null;
  let own: ClusterDaemon | null = null;
  let stopped = false;
  const failedFetches = createFailedFetches(deps.nowMs);
  const peerWatch = createPeerWatch({ ...deps, failsToFetch: failedFetches.isFailing });
  const rollingRestart = createRollingRestart({
    ...deps,
    coolDownMs: deps.config.daemons.coolDownMs,
  });

  const joined = (): FederationNode => {
    const node = deps.node();
    if (node === null) throw new AgentError('unavailable', 'the agent has not joined');
    return node;
  };

  let query: CatalogQuery | undefined;
  async function read(): Promise<FederationRecord> {
    query ??= createCachedQuery(joined().stores.catalog);
    record = await query('federation.get', {});
    return record;
  }

  function viewOf({ secret, peers }: FederationRecord): FederationView | null {
    if (secret === null) return null;
    const { members } = joined().directory.configuration();
    const leads = new Set(members.filter((member) => member.leads).map(({ peerId }) => peerId));
    const known = peers.map(
      (peer): FederationPeer => ({
        ...peer,
        trusted: peer.kind === 'ipfs_cluster_service' && leads.has(peer.node),
      }),
    );
    return { secret: clusterSecretOf(secret, joined().networkKeys.keys().sending), peers: known };
  }

  const rowOf = (node: string) => record?.peers.find((peer) => peer.node === node);

  /** On the leader: commits a member's report of its own daemon. */
  async function take(from: string, daemon: ClusterDaemon): Promise<boolean> {
    const { replica, directory, peers } = joined();
    if (replica.mayAct() === null) return false;
    if (!directory.isMember(from))
      throw new AgentError('forbidden', `${from} is not a member, so it has no cluster daemon`);
    const issue = daemonIssue(daemon);
    if (issue !== null) throw new AgentError('bad-request', issue);
    const { kind, peerId, addresses } = daemon;
    const known = (await read()).peers.find((peer) => peer.node === from);
    if (known !== undefined && sameDaemon(known, daemon)) return true;
    const command = { type: 'federation-peer.put', node: from, kind, peerId, addresses } as const;
    const result = await peers.pace.write(from, 'cluster-daemon', () =>
      replica.proposer.propose(command, { idempotency: null, timeoutMs: askMsMax }),
    );
    if (!result.ok) throw new AgentError(result.code, result.detail);
    return true;
  }

  /** The daemon, if it runs with the catalog's configuration and not for a foreign cluster. */
  function runningOf(kind: (typeof kinds)[number]) {
    const { mode, state, finding, ports } = deps.daemons().one(kind).view();
    if (mode !== 'managed' || state !== 'running' || finding === null) return null;
    const launched = notes.read(kind);
    if (launched === null || deps.config.daemons[kind]?.follow !== undefined) return null;
    return { launched, ports, facts: finding.facts };
  }

  function hasOldSecret(type: DaemonType): boolean {
    const launched = notes.read(type);
    if (launched === null || !record?.secret) return false;
    const secret = clusterSecretOf(record.secret, joined().networkKeys.keys().sending);
    const used = launched.secret ?? networkKeyFingerprint(record.secret);
    return used !== networkKeyFingerprint(secret);
  }

  function secretProblems(kind: (typeof kinds)[number]): Problem[] {
    if (runningOf(kind) === null || !hasOldSecret(kind)) return [];
    const text = 'the network key was rotated, and this peer still uses the previous secret';
    return [{ code: outdatedEverywhere, text }];
  }

  /** A process counts also while it does not answer, or is being stopped. */
  const ownDaemons = (): DaemonView[] =>
    kinds
      .filter((kind) => deps.config.daemons[kind]?.follow === undefined)
      .map((kind) => deps.daemons().one(kind).view())
      .filter(({ mode, pid }) => mode === 'managed' && pid !== null);

  /** A machine's addresses may change while its daemon runs, also for an adopted daemon. */
  function refreshOwn(): void {
    for (const kind of kinds.filter(isListed)) {
      const daemon = runningOf(kind);
      if (daemon === null) continue;
      const addresses = addressesOf(joined(), daemon.ports.cluster ?? 0);
      own = { kind, peerId: String(daemon.facts.peer_id), addresses };
    }
    // With the engine ipfs-cluster, an operator's own service takes the leader's allocations too.
    const kind = 'ipfs_cluster_service';
    const { mode, state, finding } = deps.daemons().one(kind).view();
    const isUsed = mode === 'external' && deps.config.content.engine === 'ipfs-cluster';
    if (isUsed && state === 'running' && finding !== null)
      own = { kind, peerId: String(finding.facts.peer_id), addresses: [] };
  }

  /** Reports this node's daemon to the leader, unless the catalog is up to date. */
  async function reportOwn(): Promise<void> {
    refreshOwn();
    const { self, leadership, mesh } = joined();
    const { leader } = leadership.view();
    const row = rowOf(self);
    if (own === null || leader === null || (row !== undefined && sameDaemon(row, own))) return;
    if (leader === self) {
      await take(self, own);
      return;
    }
    const body = encodeNodeMessage(own);
    const answer = await mesh.request(leader, 'cluster-daemon', body, { timeoutMs: askMsMax });
    decodeNodeMessage('cluster daemon answer', clusterDaemonAnswerSchema, answer);
  }

  /** Ignores rate limiting. The next round reports again, and this one continues. */
  function unlessHeldBack(thrown: unknown): void {
    if (asAgentError(thrown).code !== 'overloaded') throw thrown;
  }

  /** The first secret is created once, by the first leader that learns of a daemon. */
  async function found(now: FederationRecord): Promise<void> {
    const { replica } = joined();
    if (now.secret !== null || now.peers.length === 0 || replica.mayAct() === null) return;
    const secret = randomBytes(32).toString('hex');
    await replica.proposer.propose(
      { type: 'federation.found', secret },
      { idempotency: null, timeoutMs: askMsMax },
    );
  }

  const leaderService = (): string | null => {
    const leader = deps.node()?.leadership.view().leader ?? null;
    const row = leader === null ? undefined : rowOf(leader);
    return row?.kind === 'ipfs_cluster_service' ? row.peerId : null;
  };

  /** A daemon reads trust and addresses when it starts, and only then. */
  function whyOutdated(type: (typeof kinds)[number], view: FederationView): string | null {
    const daemon = runningOf(type);
    if (daemon === null) return null;
    const { launched, facts } = daemon;
    const wanted = launchOf(view, String(facts.peer_id));
    const leader = leaderService();
    const peers = String(facts.cluster_peers ?? '').split(' ');
    const apart = leader !== null && !peers.includes(leader);
    const moved = launched.addresses !== wanted.addresses && apart;
    const trust = rollingRestart.lasted(
      `${type} trust`,
      launched.trusted !== wanted.trusted,
      settleMs,
    );
    const address = rollingRestart.lasted(`${type} address`, moved, lostMsMax);
    if (trust) return 'the trusted peers have changed';
    return address ? 'the peers have other addresses' : null;
  }

  function refresh(type: (typeof kinds)[number], view: FederationView): void {
    const daemon = deps.daemons().one(type).view();
    const isManaged = daemon.mode === 'managed' && deps.config.daemons[type]?.follow === undefined;
    if (!isManaged && own?.kind !== type) return;
    const { coolDownMs } = deps.config.daemons;
    const reason = whyOutdated(type, view) ?? peerWatch.whyRestart(daemon, view.peers, coolDownMs);
    if (reason !== null) rollingRestart.want(type, reason);
    deps.daemons().remark(type, {
      problems: [
        ...secretProblems(type),
        ...peerWatch.ofClusterPeer(daemon, view.peers, leaderService()),
      ],
      pendingRestart: reason === null ? [] : [reason],
    });
  }

  async function readOutputs(): Promise<void> {
    for (const peer of ownDaemons()) {
      const { output } = deps.daemons().one(peer.type);
      if (output) await failedFetches.read(peer, output);
    }
  }

  const rounds = createReconcileLoop({
    name: 'configure-federation',
    periodMs: roundMs,
    gatherMs: 50,
    apartMs: 200,
    run: async () => {
      if (deps.node() === null) return 0;
      rollingRestart.check();
      const begunMs = deps.nowMs();
      const now = await read();
      const tookMs = deps.nowMs() - begunMs;
      await reportOwn().catch(unlessHeldBack);
      await found(now);
      const view = viewOf(now);
      if (view !== null && !stopped) for (const type of kinds) refresh(type, view);
      if (!stopped) rollingRestart.restartDue();
      await readOutputs();
      return tookMs;
    },
    onFailure: (error) => deps.onFailure('a round of the ipfs-cluster federation failed', error),
  });

  /** Whether every node that may lead has reported its daemon. */
  function othersThere(now: FederationRecord): boolean {
    const { members } = joined().directory.configuration();
    return members.every(
      ({ leads, peerId }) => !leads || now.peers.some(({ node }) => node === peerId),
    );
  }

  /**
   * Whether this kind is the node's one daemon in the catalog. If both kinds run, it is the
   * service. If each reported itself, trust would change at every start and restart all daemons. A
   * follower dials out, so no peer needs to know of it.
   */
  const isListed = (kind: FederationPeer['kind']): boolean =>
    kind === 'ipfs_cluster_service' ||
    deps.daemons().one('ipfs_cluster_service').view().mode !== 'managed';

  async function announce(
    { kind, peerId, port }: { kind: FederationPeer['kind']; peerId: string; port: number },
    signal: AbortSignal,
  ): Promise<FederationView> {
    let othersUntilMs: Ms | null = null;
    for (;;) {
      signal.throwIfAborted();
      const node = deps.node();
      if (node !== null) {
        if (isListed(kind)) own = { kind, peerId, addresses: addressesOf(node, port) };
        const now = await read();
        const row = rowOf(node.self);
        const view = viewOf(now);
        const isReported =
          !isListed(kind) || (own !== null && row !== undefined && sameDaemon(row, own));
        if (isReported && view !== null) {
          othersUntilMs ??= deps.nowMs() + (row === undefined ? othersMsMax : 0);
          if (deps.nowMs() >= othersUntilMs || othersThere(now)) {
            if (isListed(kind))
              await deps.beforeStart(kinds.some((one) => notes.read(one) !== null));
            await notes.write(kind, launchOf(view, peerId));
            return view;
          }
        } else {
          // New to the cluster: the others may be starting just now, too.
          othersUntilMs = deps.nowMs() + othersMsMax;
          rounds.trigger();
        }
      }
      await wait(pollMs, undefined, { signal });
    }
  }

  return {
    pinsets,
    peerName: deps.config.nodeId,
    announce,
    isEnrolled: async (peerId, signal) => {
      while (deps.node() === null) await wait(pollMs, undefined, { signal });
      await read();
      return rowOf(joined().self)?.peerId === peerId;
    },
    view: () => (record === null || deps.node() === null ? null : viewOf(record)),
    record: () => record,
    ownDaemons,
    hasOldSecret,
    leaderService,
    expectedPins: pinsets.ask,
    templateUrl: deps.templateUrl,
    start: () => {
      joined().peers.serve('cluster-daemon', 'member', async (from, body) => {
        const daemon = decodeNodeMessage('cluster daemon', clusterDaemonSchema, body);
        return encodeNodeMessage({ leads: await take(from, daemon) });
      });
      pinsets.serve();
      rounds.start();
    },
    stop: () => {
      stopped = true;
      return rounds.stop();
    },
  };
}
