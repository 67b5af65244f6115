/**
 * Builds the document of `GET /status` (docs/http-api.md): what this node knows of the cluster, the
 * election, the members, the log and the copies. A value that has not been measured is null or
 * `unknown`, never a guess.
 */

import type { Ms, PeerId } from '../base/brand.ts';
import { byName } from '../base/name-order.ts';
import type { Pause } from '../catalog/query-operations.ts';
import type { Status } from '../consensus/api.ts';
import { isVoteless } from '../consensus/voter-liveness.ts';
import type { DaemonView } from '../daemons/api.ts';
import type { FederationPage } from '../fleet/daemon-services.ts';
import type { MemberHealth } from '../health/api.ts';
import { canVote, failureTolerance } from '../health/failure-tolerance.ts';
import { gradeOf } from '../health/rules/grade.ts';
import { recordLastsMs } from '../health/rules/publish-schedule.ts';
import { type Cut, cutsAmong } from '../health/rules/voter-links.ts';
import type { Warning } from '../node/config/warnings.ts';
import type { MemberFile } from '../node/datadir/data-folder.ts';
import type { Stray } from '../node/membership/strays.ts';
import type { LeaderView } from '../node/replica/leadership.ts';
import type { Directory } from '../node/replica/peer-directory.ts';
import type { ClockWatch } from '../node/trust/clock-watch.ts';
import type { IdentityClashMonitor } from '../node/trust/identity-clash.ts';
import type { RefusalLog } from '../node/trust/refusal-log.ts';
import type { Verifier } from '../node/trust/verifier.ts';
import type { ReplicationSummary } from '../replication/api.ts';
import { ownRelease } from '../system/release.ts';
import { timeText } from '../system/time-text.ts';
import { version } from '../system/version.ts';
import type { Answer } from '../wire/answers/answer.ts';
import type { EngineName } from '../wire/enums.ts';
import { type Certificate, roles } from '../wire/member.ts';
import type { Mode } from './mode.ts';
import type { MemberRow, StatusPage } from './status-document.ts';

export interface StatusInput {
  readonly member: MemberFile;
  readonly certificate: Certificate;
  readonly startedAtMs: Ms;
  readonly incarnation: number;
  readonly consensus: Status;
  readonly mode: Mode;
  readonly strays: readonly Stray[];
  readonly trust: Verifier;
  readonly clashes: IdentityClashMonitor;
  readonly clocks: Pick<ClockWatch, 'differences' | 'majorityAheadMs'>;
  readonly refusalLog: RefusalLog;
  readonly warnings: readonly Warning[];
  readonly view: LeaderView;
  readonly directory: Directory;
  readonly healthOf: (peer: PeerId) => MemberHealth;
  readonly addresses: readonly string[];
  readonly statusUrl: string | null;
  /** This node's content host runs. */
  readonly holdsContent: boolean;
  readonly engine: EngineName;
  /** Also true while the copies move to another engine. */
  readonly hasCopiesInKubo: () => boolean;
  readonly replication: ReplicationSummary | null;
  readonly draining: ReadonlySet<PeerId>;
  readonly paused: Pause | null;
  readonly indexing: StatusPage['indexing'];
  readonly mcp: StatusPage['mcp'];
  readonly index: Readonly<Record<string, number>>;
  readonly daemons: readonly DaemonView[];
  readonly federation: FederationPage | null;
}

/** The inputs that determine whether a voter takes part in decisions. */
export type VotingInput = Pick<
  StatusInput,
  'consensus' | 'directory' | 'healthOf' | 'clashes' | 'clocks' | 'strays' | 'trust'
>;

/** The peer's health record; null if the peer is down or has not refreshed it in time. */
export function currentHealthRecordOf(input: VotingInput, peer: PeerId): MemberHealth['record'] {
  const { state, record, recordAgeMs } = input.healthOf(peer);
  const lastsMs = recordLastsMs(input.directory.configuration().members.length);
  return state === 'failed' || state === 'left' || (recordAgeMs ?? 0) >= lastsMs ? null : record;
}

/**
 * The reason codes in the peer's health record. A record that was not refreshed in time has none.
 */
function healthCodesOf(input: VotingInput, peer: PeerId): string[] {
  const { record, recordAgeMs } = input.healthOf(peer);
  const fresh = (recordAgeMs ?? 0) < recordLastsMs(input.directory.configuration().members.length);
  return fresh ? (record?.reasons ?? []).map(({ code }) => code) : [];
}

/**
 * The codes of conditions that need an operator, seen here or reported by the member. A reported
 * clash expires, because its sender may be the duplicate machine and be gone by now.
 */
function alarmsOf(input: VotingInput, peer: PeerId): string[] {
  const { clashes, directory } = input;
  const reported =
    clashes.isReported(peer) || healthCodesOf(input, peer).includes('identity-clash');
  const own = peer === directory.self && clashes.own() !== null;
  return [
    ...(reported || own || clashes.clashes(peer) ? ['identity-clash'] : []),
    ...(healthCodesOf(input, peer).includes('corrupt') ? ['corrupt'] : []),
  ];
}

/** One row of `members`. */
export function memberRow(input: StatusInput, member: Certificate): MemberRow {
  const { peerId, name, role, zone } = member;
  const self = peerId === input.directory.self;
  const info = input.directory.infoOf(peerId);
  const { state, lastSeenMs, health, score, record, flapsForMs } = input.healthOf(peerId);
  const { daemons, chain } = currentHealthRecordOf(input, peerId) ?? {};
  const used = daemons?.filter(({ mode }) => mode !== 'off');
  return {
    name,
    peerId,
    role,
    zone,
    addresses: self ? input.addresses : info.addresses,
    statusUrl: self ? input.statusUrl : info.statusUrl,
    version: self ? version : info.version,
    release: self ? ownRelease : info.release,
    capabilities: (self ? input.holdsContent : info.content !== null) ? ['content'] : [],
    state,
    draining: input.draining.has(peerId),
    flapping: flapsForMs > 0,
    alarms: alarmsOf(input, peerId),
    dialable: record?.dialable ?? null,
    notDialledBy: (record?.notDialledBy ?? []).map((peer) => input.directory.nameOf(peer)),
    health,
    score,
    incarnation: self ? input.incarnation : info.incarnation,
    lastSeenMs: lastSeenMs === null ? null : Math.round(lastSeenMs),
    ...(record?.setup && { engine: record.setup.engine }),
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

export function leaderRow(directory: Directory, leader: PeerId | null, ownUrl: string | null) {
  if (leader === null) return null;
  const certificate = directory.certificateOf(leader);
  if (certificate === null) return null;
  const self = leader === directory.self;
  const statusUrl = self ? ownUrl : directory.infoOf(leader).statusUrl;
  return { name: certificate.name, peerId: leader, role: certificate.role, statusUrl };
}

/** A voter's own reason codes: why it can't lead (only a leader knows), and why it is unhealthy. */
function reportedCodesOf(input: VotingInput, peer: PeerId): (string | null)[] {
  const { consensus, directory } = input;
  const heard = consensus.state === 'leader' ? consensus.progress : [];
  const cannotLead =
    peer === directory.self
      ? consensus.cannotLeadReason
      : (heard.find((one) => one.peer === peer)?.cannotLead ?? null);
  return [cannotLead, ...healthCodesOf(input, peer)];
}

/** The reason code that a voter reports for not voting although it answers, or null. */
export const whyMute = (input: VotingInput, peer: PeerId): string | null =>
  reportedCodesOf(input, peer).find(isVoteless) ?? null;

/** Whether a voter takes part in decisions, as far as this node knows. The leader knows most. */
export function votes(input: VotingInput, peer: PeerId): boolean {
  // Such a member answers probes and its gossip may arrive, but no consensus frame passes.
  if (input.clocks.differences().some((one) => one.peer === peer && one.isRefused)) return false;
  return canVote({
    state: input.healthOf(peer).state,
    reported: reportedCodesOf(input, peer),
    alarms: alarmsOf(input, peer),
    strayed: input.strays.some(({ name }) => name === input.directory.nameOf(peer)),
    refusal: input.trust.judge(peer).refusal?.code ?? null,
  });
}

export const cutsOf = (input: VotingInput): Cut[] =>
  cutsAmong(input.consensus.configuration.voters, input.healthOf);

export const toleranceOf = (input: VotingInput): number =>
  failureTolerance(input.consensus.configuration, (peer) => votes(input, peer), cutsOf(input));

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
    leader: leaderRow(directory, consensus.leader, input.statusUrl),
    term: consensus.term,
    leaseMsRemaining: Math.round(consensus.leaseMsRemaining),
    voters: [...voting].map(row),
    learners: members
      .map((member) => member.peerId)
      .filter((peer) => !voting.has(peer))
      .map((peer) => ({ ...row(peer), state: input.healthOf(peer).state })),
    quorum: voters.length === 0 ? 0 : quorum,
    failureTolerance: toleranceOf(input),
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
