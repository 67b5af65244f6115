/**
 * Answers the facade's questions about a started node: who leads, readiness, the status document
 * and one member's details. Everything comes from memory or from the catalog's reader threads. No
 * peer is asked.
 */

import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { Config } from '#cluster/config/config.ts';
import { hasCopiesInKubo } from '#cluster/config/engine.ts';
import { setupWarnings } from '#cluster/config/setup.ts';
import {
  engineWarnings,
  majorityWarnings,
  type Warning,
  warningsOf,
} from '#cluster/config/warnings.ts';
import type { Status } from '#cluster/consensus/api.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import { clusterWallMs, majorityMs } from '#cluster/replica/cluster-clock.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import { damageFoundIn } from '#cluster/telemetry/damage-events.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { ReplicationSummary } from '#replication/api.ts';
import type { FederationPage } from '../daemons/daemon-services.ts';
import type { Alert, BackupRecords } from '../monitoring/api.ts';
import type { Exposure } from '../monitoring/rules/fleet-incidents.ts';
import { incidentsOf } from '../monitoring/rules/incidents.ts';
import type { MaintenanceState } from '../operations/maintenance-state.ts';
import { reportClusterMetrics } from './cluster-metrics.ts';
import {
  currentHealthRecordOf,
  evidenceAgeMsOf,
  fleetServicesOf,
  toleranceOf,
  type VotingInput,
  votingFactsOf,
  whyMute,
} from './facts.ts';
import type { Readiness } from './mode.ts';
import { type Mode, modeOf, standsStill } from './mode.ts';
import { createSituationReader } from './situation.ts';
import type { MemberDetail, StatusPage } from './status-document.ts';
import { leaderRow, memberRow, type StatusInput, statusPage } from './status-page.ts';
import { createStoredFacts, type StoredFacts } from './stored-facts.ts';

/** A leader that is silent for this long counts as lost, whatever the election timeouts are. */
const leaderSilentMsMax: Ms = 5000;

/** A catalog that has lagged for longer makes the node unready. No election takes this long. */
const copyMsMax: Ms = 10_000;

export interface NodeViewDeps {
  readonly config: Config;
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly startedAtMs: Ms;
  readonly statusUrl: () => string | null;
  /** The warnings about API access and TLS. */
  readonly warnings: () => Warning[];
  readonly alerts: () => readonly Alert[];
  readonly backups: () => Pick<BackupRecords, 'status' | 'conditions' | 'paths'> | undefined;
  readonly health: HealthWatch;
  readonly replication: () => ReplicationSummary | null;
  /** Why this machine's kubo can't be used, or null. */
  readonly kuboDown: () => string | null;
  readonly holdsContent: () => boolean;
  readonly daemons: () => readonly DaemonView[];
  readonly maintenanceState: () => MaintenanceState | null;
  readonly exposure: () => Exposure | null;
  readonly federation: () => FederationPage | null;
  readonly indexing: () => Promise<StatusPage['indexing']>;
  readonly mcp: () => StatusPage['mcp'];
  readonly events: () => readonly AgentEvent[];
}

export interface NodeView {
  leader(): LeaderAnswer;
  readiness(): Readiness;
  status(): Promise<StatusPage>;
  member(name: string): Promise<MemberDetail | null>;
  readonly healMesh: HealthWatch['healMesh'];
  clusterWallMs(): Ms;
  reachedWallMs(): Ms;
  /** The reason code that a voter reports for being unable to vote now, or null. */
  whyMute(peer: PeerId): string | null;
  /** The voters and the daemons as they are now, for a prediction. */
  facts(): Facts;
  /** The age of the leader's report on the voters; null if this node has none. */
  evidenceAgeMs(): Ms | null;
  failureTolerance(): number;
}

const shownMs: Ms = 24 * 3_600_000;

/**
 * Turns recent events about damaged or lost data into warnings of the status page. The agent
 * recovers from these by itself, so an operator would otherwise not notice a failing disk.
 */
export function incidentWarnings(events: readonly AgentEvent[], wallMs: Ms): Warning[] {
  /** By subject, so that only the newest event of each is shown. */
  const warnings = new Map<string, Warning>();
  for (const event of events) {
    const { type, data, at } = event;
    if (wallMs - Date.parse(at) >= shownMs) continue;
    const damage = damageFoundIn(event);
    if (damage !== null)
      warnings.set(damage.what, {
        code: 'damage-repaired',
        detail: `damaged data was found at ${at}: ${damage.detail}`,
        remedy: "it is repaired automatically; check this machine's disk",
      });
    if (type === 'log-went-backwards')
      warnings.set(data.peer, {
        code: type,
        detail: `at ${at}, ${data.name} had lost log entry ${data.lost}, which it had acknowledged`,
        remedy: 'never start an agent from an old copy of its data folder; see docs/recovery.md',
      });
  }
  return [...warnings.values()];
}

/** For a node that is no longer a member: the warning that the others refuse it as revoked. */
export function revokedWarnings(events: readonly AgentEvent[]): Warning[] {
  const refused = events.some(
    ({ type, data }) => type === 'hello-failed' && data.code === 'certificate-revoked',
  );
  const detail = "this node's certificate was revoked, and the members refuse it";
  const remedy = 'see "Rejoin with a new key" in docs/recovery.md';
  return refused ? [{ code: 'revoked', detail, remedy }] : [];
}

const ageMsMax: Ms = 100;

type Election = Pick<
  Status,
  'term' | 'state' | 'leader' | 'acting' | 'cannotLeadReason' | 'leaseMsRemaining'
>;

export interface StatusCacheDeps {
  readonly monoMs: () => Ms;
  readonly appliedIndex: () => LogIndex;
  readonly election: () => Election;
  readonly build: () => Promise<StatusPage>;
}

/**
 * Shares one status document between requests for at most 100 ms. A change of the applied index or
 * of the election state rebuilds it at once, and the remaining lease is always the current one.
 */
export function createStatusCache(deps: StatusCacheDeps): () => Promise<StatusPage> {
  let cached: { key: string; atMs: Ms; page: Promise<StatusPage> } | null = null;
  return async () => {
    const { term, state, leader, acting, cannotLeadReason } = deps.election();
    const key = [deps.appliedIndex(), term, state, leader, acting, cannotLeadReason].join(' ');
    const nowMs = deps.monoMs();
    if (cached?.key !== key || nowMs - cached.atMs >= ageMsMax)
      cached = { key, atMs: nowMs, page: deps.build() };
    const page = await cached.page;
    const now = deps.election();
    const lease = {
      acting: page.election.acting && now.acting,
      leaseMsRemaining: Math.round(now.leaseMsRemaining),
    };
    return { ...page, election: { ...page.election, ...lease } };
  };
}

export function createNodeView(node: Node, deps: NodeViewDeps): NodeView {
  const { replica, directory, leadership, stores } = node;
  const { zone: zoneAtStart } = node.certificate();
  const storedFacts = createStoredFacts({
    catalog: stores.catalog,
    monoMs: () => deps.clock.now().monoMs,
    indexing: deps.indexing,
    readMaintenance: () => deps.maintenanceState()?.read(),
  });

  function mode(): Mode {
    const input = voting();
    const { configuration, leader, cannotLeadReason, state } = input.consensus;
    return modeOf({
      self: node.self,
      configuration,
      isRemoved: node.removal() !== null,
      leader,
      cannotLeadReason,
      // A learner may have no link to the leader. It learns who leads from other peers.
      staleMs: state === 'learner' ? 0 : leadership.staleMs(),
      silentMsMax: leaderSilentMsMax,
      livenessOf: (peer) => deps.health.of(peer).state,
      isMute: (peer) => whyMute(input, peer) !== null,
    });
  }

  const voting = (): VotingInput => ({
    consensus: replica.status(),
    nowMs: deps.clock.now().monoMs,
    leaseMs: deps.config.timing.leaseMs,
    isDraining: (peer) => deps.maintenanceState()?.isDraining(peer) ?? false,
    strays: node.strays(),
    trust: node.trust,
    clashes: node.clashes,
    clocks: node.clocks,
    directory,
    healthOf: deps.health.of,
  });

  function leader(): LeaderAnswer {
    const { leader, since, reason } = leadership.view();
    const hasLease = replica.mayAct() !== null;
    // Voters whose disks hang still renew the lease, but nothing that the leader decides is stored.
    const acting = hasLease && mode().degradedReason !== 'no-quorum';
    const row = leaderRow(directory, leader, {
      statusUrl: deps.statusUrl(),
      // Loops call this function often, and the addresses are rarely needed.
      get addresses() {
        return node.mesh.addresses();
      },
    });
    const hindrance = hasLease ? 'too few voters can store a change' : 'may not act yet';
    const why = leader === node.self ? `this node leads but ${hindrance}` : 'another node leads';
    return {
      acting,
      leader: row,
      // Read from the core: the same leader in a later term is no change of leadership.
      term: replica.status().term,
      since,
      reason: acting ? null : leader === null ? (reason ?? 'no leader is known') : why,
    };
  }

  function input({ index, indexing, warnings }: StoredFacts): StatusInput {
    const { members, voters } = directory.configuration();
    const undialable = members
      .filter(({ peerId, votes }) => votes && !voters.includes(peerId))
      .filter(({ peerId }) => deps.health.of(peerId).record?.dialable === false)
      .map(({ name }) => name);
    const setups = members.flatMap(({ name, role, peerId }) => {
      const setup = deps.health.of(peerId).record?.setup;
      return setup === undefined ? [] : [{ name, role, setup }];
    });
    return {
      paused: deps.maintenanceState()?.pause() ?? null,
      member: node.member,
      certificate: node.certificate(),
      startedAtMs: deps.startedAtMs,
      incarnation: node.mesh.incarnation,
      ...voting(),
      mode: mode(),
      refusalLog: node.refusalLog,
      warnings: [
        ...warningsOf(deps.config, members, zoneAtStart, undialable),
        ...majorityWarnings(
          members,
          members.filter(({ peerId }) => voters.includes(peerId)),
        ),
        ...engineWarnings(deps.config, deps.kuboDown()),
        ...setupWarnings(setups),
        ...deps.warnings(),
        ...warnings,
        ...incidentWarnings(deps.events(), deps.clock.wallMs()),
        ...(directory.isMember(node.self) ? [] : revokedWarnings(deps.events())),
      ],
      view: leadership.view(),
      addresses: node.mesh.addresses(),
      statusUrl: deps.statusUrl(),
      holdsContent: deps.holdsContent(),
      engine: deps.config.content.engine,
      hasCopiesInKubo: () => hasCopiesInKubo(deps.config.data),
      daemons: deps.daemons(),
      federation: deps.federation(),
      replication: deps.replication(),
      index,
      indexing,
      mcp: deps.mcp(),
    };
  }

  const situationOf = createSituationReader({
    query: async (name, args) => (await stores.catalog.query(name, args)).value,
    monoMs: () => deps.clock.now().monoMs,
    wallMs: () => deps.clock.wallMs(),
    repairGraceMs: () => deps.config.timing.repairGraceMs,
    shortRule: () => deps.config.alerts.rules['under-replicated'],
    copiesMin: () => deps.config.replication.min,
    alerts: deps.alerts,
  });

  async function build(): Promise<StatusPage> {
    const stored = await storedFacts();
    const known = input(stored);
    const page = statusPage(known);
    const backupTargets = deps.backups()?.conditions() ?? [];
    const own = { backupTargets, removal: node.removal(), exposure: deps.exposure() };
    const incidents = incidentsOf({ ...(await situationOf(known, page)), ...own });
    const backup = deps.backups()?.status();
    const backupPaths = [...(deps.backups()?.paths() ?? [])];
    return {
      incidents,
      ...page,
      locks: stored.locks,
      ...(backup && { backup }),
      ...(backupPaths.length > 0 && { backupPaths }),
    };
  }

  const { metrics, health, replication } = deps;
  reportClusterMetrics(metrics, { leader, mode, voting, health, replication });
  return {
    leader,
    readiness: () => {
      const unmet: string[] = [];
      if (!directory.isMember(node.self)) unmet.push('joined');
      if (leadership.denied() || node.removal() !== null) unmet.push('member');
      const now = mode();
      const copyMs = replica.staleMs() ?? Number.POSITIVE_INFINITY;
      if (copyMs > copyMsMax || standsStill(now)) unmet.push('catalog-replayed');
      if (replica.status().leader === null) unmet.push('leader-known');
      if (now.degradedReason === 'no-quorum') unmet.push('quorum');
      if (node.certificate().role !== 'witness' && !deps.holdsContent()) unmet.push('content');
      return { ready: unmet.length === 0, unmet, ...now };
    },
    status: createStatusCache({
      monoMs: () => deps.clock.now().monoMs,
      appliedIndex: () => stores.catalog.appliedIndex(),
      election: () => replica.status(),
      build,
    }),
    healMesh: deps.health.healMesh,
    clusterWallMs: () => clusterWallMs(deps.clock, directory),
    reachedWallMs: () => majorityMs(deps.clock, directory),
    facts: () => {
      const input = voting();
      return { ...votingFactsOf(input), services: fleetServicesOf(input) };
    },
    evidenceAgeMs: () => evidenceAgeMsOf(voting()),
    failureTolerance: () => toleranceOf(voting()),
    whyMute: (peer) => whyMute(voting(), peer),
    member: async (name) => {
      const certificate = directory.byName(name);
      if (certificate === null) return null;
      const row = memberRow(input(await storedFacts()), certificate);
      const { record, recordAgeMs } = deps.health.of(certificate.peerId);
      const age = recordAgeMs === null ? null : Math.round(recordAgeMs);
      return {
        ...row,
        stale: currentHealthRecordOf(voting(), certificate.peerId) === null,
        healthReasons: record?.reasons ?? [],
        components: record?.components ?? [],
        healthAgeMs: age,
        daemons: Object.fromEntries((record?.daemons ?? []).map((one) => [one.type, one])),
        daemonsAgeMs: age,
        unreachable: (record?.accused ?? []).map(({ peer }) => directory.nameOf(peer)),
        ...(record?.voterLinks && { voterLinks: record.voterLinks }),
        resources: record?.resources ?? null,
        resourcesAgeMs: record?.resources ? age : null,
      };
    },
  };
}
