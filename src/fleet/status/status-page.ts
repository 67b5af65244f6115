/**
 * Builds the document of `GET /status` (docs/http-api.md): what this node knows of the cluster, the
 * election, the members, the log and the copies. A value that has not been measured is null or
 * `unknown`, never a guess.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { byName } from '#base/name-order.ts';
import { ownRelease } from '#base/system/release.ts';
import { timeText } from '#base/system/time-text.ts';
import { version } from '#base/system/version.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { type Certificate, roles } from '#base/wire/cluster/member.ts';
import type { EngineName } from '#base/wire/enums.ts';
import type { Pause } from '#cluster/catalog/fleet/query-operations.ts';
import type { Warning } from '#cluster/config/warnings.ts';
import type { MemberFile } from '#cluster/datadir/data-folder.ts';
import { gradeOf } from '#cluster/health/rules/grade.ts';
import type { LeaderView } from '#cluster/replica/leadership.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import type { RefusalLog } from '#cluster/trust/refusal-log.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { ReplicationSummary } from '#replication/api.ts';
import type { FederationPage } from '../daemons/daemon-services.ts';
import {
  alarmsOf,
  currentHealthRecordOf,
  evidenceAgeMsOf,
  toleranceOf,
  type VotingInput,
} from './facts.ts';
import { type Located, urlSeenFrom } from './member-url.ts';
import type { Mode } from './mode.ts';
import type { MemberRow, StatusPage } from './status-document.ts';

export interface StatusInput extends VotingInput {
  readonly member: MemberFile;
  readonly certificate: Certificate;
  readonly startedAtMs: Ms;
  readonly incarnation: number;
  readonly mode: Mode;
  readonly refusalLog: RefusalLog;
  readonly warnings: readonly Warning[];
  readonly view: LeaderView;
  readonly addresses: readonly string[];
  readonly statusUrl: string | null;
  /** This node's content host runs. */
  readonly holdsContent: boolean;
  readonly engine: EngineName;
  /** Also true while the copies move to another engine. */
  readonly hasCopiesInKubo: () => boolean;
  readonly replication: ReplicationSummary | null;
  readonly paused: Pause | null;
  readonly indexing: StatusPage['indexing'];
  readonly mcp: StatusPage['mcp'];
  readonly index: Readonly<Record<string, number>>;
  readonly daemons: readonly DaemonView[];
  readonly federation: FederationPage | null;
}

/** One row of `members`. */
export function memberRow(input: StatusInput, member: Certificate): MemberRow {
  const { peerId, name, role, rank, zone } = member;
  const self = peerId === input.directory.self;
  const info = input.directory.infoOf(peerId);
  const { state, lastSeenMs, health, score, record, flapsForMs } = input.healthOf(peerId);
  const { daemons, chain, resources } = currentHealthRecordOf(input, peerId) ?? {};
  const used = daemons?.filter(({ mode }) => mode !== 'off');
  return {
    name,
    peerId,
    role,
    rank,
    zone,
    addresses: self ? input.addresses : info.addresses,
    statusUrl: self ? input.statusUrl : urlSeenFrom(input, info),
    version: self ? version : info.version,
    release: self ? ownRelease : info.release,
    capabilities: (self ? input.holdsContent : info.content !== null) ? ['content'] : [],
    state,
    draining: input.isDraining(peerId),
    flapping: flapsForMs > 0,
    alarms: alarmsOf(input, peerId),
    dialable: record?.dialable ?? null,
    notDialledBy: (record?.notDialledBy ?? []).map((peer) => input.directory.nameOf(peer)),
    health,
    score,
    incarnation: self ? input.incarnation : info.incarnation,
    lastSeenMs: lastSeenMs === null ? null : Math.round(lastSeenMs),
    ...(record?.setup && { engine: record.setup.engine }),
    ...(resources && {
      usage: {
        cpuPercent: resources.cpuPercent,
        memoryPercent: resources.memoryPercent,
        diskPercent: resources.diskPercent,
      },
    }),
    daemonStates: used ? Object.fromEntries(used.map((one) => [one.type, one.state])) : null,
    ...(chain && {
      chain: {
        network: chain.network,
        height: chain.height,
        epochsBehind: chain.epochsBehind,
        state: chain.state,
      },
    }),
  };
}

export function leaderRow(directory: Directory, leader: PeerId | null, own: Located) {
  if (leader === null) return null;
  const certificate = directory.certificateOf(leader);
  if (certificate === null) return null;
  const self = leader === directory.self;
  const statusUrl = self ? own.statusUrl : urlSeenFrom(own, directory.infoOf(leader));
  const { name, role, rank } = certificate;
  return { name, peerId: leader, role, rank, statusUrl };
}

function electionPart(input: StatusInput): Answer<'Election'> {
  const { consensus, directory } = input;
  const { voters, outgoing, members } = consensus.configuration;
  const voting = new Set([...voters, ...(outgoing ?? [])]);
  const row = (peer: PeerId): Answer<'Voter'> => {
    const certificate = directory.certificateOf(peer);
    const { state } = input.healthOf(peer);
    const alive = peer === consensus.leader ? 'leader' : 'follower';
    return {
      name: certificate?.name ?? peer,
      role: certificate?.role ?? null,
      state: state === 'alive' ? alive : state,
    };
  };
  const quorum = Math.floor(voters.length / 2) + 1;
  return {
    state: consensus.state,
    acting: consensus.acting,
    inProgress: consensus.inProgress,
    degraded: consensus.degraded,
    leader: leaderRow(directory, consensus.leader, input),
    term: consensus.term,
    leaseMsRemaining: Math.round(consensus.leaseMsRemaining),
    voters: [...voting].map(row),
    learners: members
      .map((member) => member.peerId)
      .filter((peer) => !voting.has(peer))
      .map((peer) => ({ ...row(peer), state: input.healthOf(peer).state })),
    quorum: voters.length === 0 ? 0 : quorum,
    failureTolerance: toleranceOf(input),
    evidenceAgeMs: evidenceAgeMsOf(input),
  };
}

/** One entry of `daemons`. */
const daemonRow = (view: DaemonView, score: number | null): StatusPage['daemons'][string] => ({
  mode: view.mode,
  desired: view.desired,
  state: view.state,
  health: score === null ? 'unknown' : gradeOf(score),
  score,
  pid: view.pid,
  ports: view.ports,
  restarts: view.restarts,
  cooldownMsRemaining: view.cooldownMsRemaining,
});

/** Whether this node's copies, or mirrored pins, are in a kubo on the public network. */
export const publishesContent = ({
  daemons,
  engine,
  hasCopiesInKubo,
}: Pick<StatusInput, 'daemons' | 'engine' | 'hasCopiesInKubo'>): boolean =>
  daemons.some(({ type, finding }) => type === 'ipfs' && finding?.facts.network === 'public') &&
  (engine !== 'embedded' ||
    hasCopiesInKubo() ||
    daemons.some(({ type, mode }) => type.startsWith('ipfs_cluster_') && mode === 'managed'));

/** This node's certificate, and the peers that it refused because of theirs. */
function trustPart(input: StatusInput): Answer<'Trust'> {
  const { trust, clashes, refusalLog, consensus } = input;
  const { jti, gen, exp } = trust.own().claims;
  const { total, last } = trust.refusals();
  const clash = clashes.own();
  const shown = last && { ...last, at: timeText(last.atMs), atMs: undefined };
  return {
    certificate: { serial: jti, generation: gen, expiresAt: timeText(exp * 1000) },
    refused: { total, last: shown },
    connectionsRefused: refusalLog.report(),
    // Voting stops when the consensus core learns of the clash, one tick after the proof.
    identityClash: clash && {
      ...clash,
      stoppedVoting: clash.stoppedVoting && consensus.cannotLeadReason === 'identity-clash',
    },
  };
}

/** Former members: they left, or an operator forgot them. A failed node is still a member. */
function departedRows(directory: Directory): Answer<'DepartedMember'>[] {
  const { departed = [] } = directory.configuration();
  return departed.map(({ name, peerId, role, how, atMs, by }) => ({
    name,
    peerId,
    role,
    state: how,
    by: by === '' ? null : by,
    since: atMs > 0 ? timeText(atMs) : null,
  }));
}

function pausedPart(pause: Pause | null) {
  if (pause === null) return null;
  const { owner, reason, expiresAtMs } = pause;
  const until = expiresAtMs === null ? null : timeText(expiresAtMs);
  return { by: owner, reason, until };
}

export function statusPage(input: StatusInput): Mode & Omit<StatusPage, 'incidents'> {
  const { consensus, certificate, member, directory } = input;
  const members = [...directory.configuration().members].sort(
    (a, b) => b.rank - a.rank || byName(a.name, b.name),
  );
  const own = input.healthOf(certificate.peerId);
  const healthy = members.filter(({ peerId }) => input.healthOf(peerId).health === 'healthy');
  const byRole = Object.fromEntries(
    roles.map((role) => [role, members.filter((one) => one.role === role).length]),
  );
  const node = {
    name: certificate.name,
    peerId: certificate.peerId,
    role: certificate.role,
    rank: certificate.rank,
    zone: certificate.zone,
    version,
    startedAt: timeText(input.startedAtMs),
    canLead: consensus.cannotLeadReason === null,
    cannotLeadReason: consensus.cannotLeadReason,
  };
  const scores = new Map(own.record?.daemons.map(({ type, score }) => [type, score]));
  return {
    cluster: {
      id: member.clusterId,
      name: `bellwether-${member.clusterId.slice(0, 8)}`,
      epoch: member.epochNumber,
      epochId: member.epoch,
      parentEpochId: member.parentEpoch,
      /** Members in another epoch. The two sides ignore each other. */
      strays: input.strays,
    },
    ...input.mode,
    warnings: input.warnings,
    node,
    election: electionPart(input),
    members: members.map((one) => memberRow(input, one)),
    departed: departedRows(directory),
    trust: trustPart(input),
    counts: { total: members.length, healthy: healthy.length, byRole },
    log: {
      firstIndex: consensus.firstIndex,
      lastIndex: consensus.lastIndex,
      commitIndex: consensus.commitIndex,
      appliedIndex: consensus.appliedIndex,
    },
    content: { engine: input.engine },
    replication: input.replication,
    index: input.index,
    federation: input.federation,
    publishesContent: publishesContent(input),
    daemons: Object.fromEntries(
      input.daemons.map((one) => [one.type, daemonRow(one, scores.get(one.type) ?? null)]),
    ),
    health: {
      state: own.health,
      score: own.score,
      reasons: own.record?.reasons ?? [],
      components: own.record?.components ?? [],
    },
    indexing: input.indexing,
    mcp: input.mcp,
    paused: pausedPart(input.paused),
  };
}
