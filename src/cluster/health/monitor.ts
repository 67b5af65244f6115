/**
 * The health monitor. It scores this node every second and publishes the record in signed gossip,
 * on a change and periodically (every ten seconds in a small cluster). It also stores the other
 * members' records, runs the failure detector, and heals the mesh when the mesh score is low. All
 * queries are answered from memory.
 */

import { randomInt } from 'node:crypto';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { createPrng } from '#base/prng.ts';
import { failingLoops, startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import { crowdFactor, firstRecordMs } from '#base/wire/cluster/gossip-pace.ts';
import {
  detailCharactersMax,
  type HealthGossip,
  type Resources,
  reasonsSaidMax,
} from '#base/wire/cluster/health-record.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { clipped } from '#base/words.ts';
import type { MeshHealing } from '../mesh/api.ts';
import { handfulSize } from '../mesh/neighbours.ts';
import type { Node } from '../node/node.ts';
import type { HealthWatch, MemberHealth } from './api.ts';
import { meshReportOf, meshStatsOf } from './mesh-stats.ts';
import { createProber } from './prober.ts';
import { createPublisher } from './publisher.ts';
import { createActingWatch } from './rules/acting-share.ts';
import { type DaemonStats, daemonComponent } from './rules/daemon-score.ts';
import { createElectionScore } from './rules/election-score.ts';
import { createFailureDetector } from './rules/failure-detector.ts';
import { flapsForMs } from './rules/flaps.ts';
import { type Grading, healthyGradeFrom, regrade } from './rules/grade.ts';
import { createLagWatch } from './rules/log-lag.ts';
import { agentComponent, machineComponent } from './rules/machine-score.ts';
import { meshComponent } from './rules/mesh-score.ts';
import { createPublishSchedule, type Graded } from './rules/publish-schedule.ts';
import { createRecordTable } from './rules/record-table.ts';
import { type Finding, type NodeScore, nodeScore } from './rules/score.ts';
import { createVoterWatch } from './voter-watch.ts';

const measureEveryMs: Ms = 1000;
const resourcesEveryMs: Ms = 5000;
const healEveryMs: Ms = 30_000;
/** After its start a node has this long to find the others. */
const settleMs: Ms = 10_000;

export interface DaemonHealth {
  readonly facts: DaemonStats;
  readonly mode: string;
  readonly version: string | null;
  /** False if it is switched off or an operator stopped it: it is shown but not scored. */
  readonly judged: boolean;
}

export interface HealthWatchDeps {
  readonly node: Pick<
    Node,
    | 'self'
    | 'directory'
    | 'mesh'
    | 'replica'
    | 'leadership'
    | 'clashes'
    | 'peers'
    | 'networkKeys'
    | 'isNewcomer'
  >;
  readonly clock: Clock;
  readonly resources: () => Promise<Resources>;
  readonly contentUp: () => boolean;
  readonly contentFailed?: () => boolean;
  readonly storeConditions?: () => {
    readonly silentPeers: readonly PeerId[];
    readonly isCollecting: boolean;
  } | null;
  readonly fileFindings?: () => readonly Finding[];
  readonly bootstrapPeers: number;
  readonly extraFields: () => Pick<
    HealthGossip,
    | 'dialable'
    | 'notDialledBy'
    | 'networkKeys'
    | 'figures'
    | 'gateway'
    | 'voterLinks'
    | 'setup'
    | 'receivers'
    | 'chain'
  >;
  readonly daemons: () => readonly DaemonHealth[];
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

const isRestarting = (score: NodeScore | null): boolean =>
  score?.reasons.some(({ code }) => code === 'daemon-restarting') ?? false;

const statesOf = (daemons: readonly DaemonHealth[]): string =>
  daemons.flatMap(({ facts }) => [facts.state, ...facts.findings.map(({ code }) => code)]).join();

export function createHealthWatch(deps: HealthWatchDeps): HealthWatch {
  const { node, clock } = deps;
  const { directory, mesh, replica, self } = node;
  const nowMs = (): Ms => clock.now().monoMs;
  const startedMs = nowMs();
  const records = createRecordTable<HealthGossip>();
  let beat = 0;
  /** The members that the last record accuses. */
  let accused: readonly PeerId[] = [];
  let mustRefute = false;
  let ticks = 0;
  let daemonStates = '';
  let own: NodeScore | null = null;
  const electionScoreOf = createElectionScore();
  let electionScore: number | null = null;
  let grading: Grading | null = null;
  let resources: Resources | null = null;
  let resourcesMs = Number.NEGATIVE_INFINITY;
  let gossipMs: Ms | null = null;
  const schedule = createPublishSchedule(startedMs);
  let stopMeasuring: Cancel | undefined;
  let shown: HealthGossip | null = null;
  let healedMs = Number.NEGATIVE_INFINITY;
  let lastHealAt: string | null = null;
  let leaving = false;
  let flapsUntilMs = startedMs;
  const actsRarely = createActingWatch();
  const lags = createLagWatch();
  let ofConsensus: Finding | null = null;
  /** The watched members. Kept to skip the many directory changes that leave them the same. */
  let watched: readonly unknown[] = [];

  const detector = createFailureDetector({
    self,
    own: () => ({ incarnation: mesh.incarnation, beat }),
    // A small cluster is a full mesh, so one of the two sides always dials.
    keepsLink: (peer) =>
      watched.length <= handfulSize + 1 ||
      mesh.links().some(({ peerId, wanted }) => wanted && peerId === peer),
    hasOwnWitnesses: (peer) => {
      const { voters } = directory.configuration();
      return voters.length > 1 && voters.includes(peer) && !voters.includes(self);
    },
    prng: createPrng(randomInt(2 ** 48 - 1)),
    nowMs: startedMs,
  });
  const prober = createProber({
    node,
    clock,
    detector,
    onPublish: (above) => {
      beat = Math.max(beat, above);
      mustRefute ||= above > 0;
      publisher.soon();
    },
    onChanged: ({ peer, from, to, accusers, why, doubt }) => {
      const names = accusers.map((accuser) => directory.nameOf(accuser));
      const name = directory.nameOf(peer);
      deps.event(`member-${to}`, { name, peer, from, why, by: names, doubt });
    },
  });

  const voterWatch = createVoterWatch({
    node,
    nowMs,
    stateOf: (peer) => detector.view(peer)?.state,
    onChange: () => publisher.soon(),
  });

  const alive = (peer: PeerId): boolean => detector.view(peer)?.state === 'alive';
  const meshStats = () =>
    meshStatsOf({
      self,
      directory,
      links: mesh.links(),
      alive,
      gossipAgeMs: gossipMs === null ? null : nowMs() - gossipMs,
      upForMs: nowMs() - startedMs,
    });

  function measure(daemons: readonly DaemonHealth[]): NodeScore {
    const settled = nowMs() - startedMs >= settleMs;
    const contentFailed = deps.contentFailed?.() ?? false;
    const { silentPeers = [], isCollecting = false } = deps.storeConditions?.() ?? {};
    const components = [
      agentComponent({
        storeWritable: replica.storage.failure() === null,
        diskTrouble: replica.diskTrouble(),
        loopLagMs: replica.loopLagMs(),
        contentUp: (!settled && !contentFailed) || deps.contentUp(),
        contentFailed,
        // A member that is down is silent too, and is reported as down.
        silentContentLinks: silentPeers.filter(alive).map((peer) => directory.nameOf(peer)),
        isCollecting,
        files: deps.fileFindings?.() ?? [],
        failingLoops: failingLoops(),
        ofConsensus,
        leaderKnown: !settled || node.leadership.view().leader !== null,
        identityClash: node.clashes.own() !== null,
        corrupt: replica.status().cannotLeadReason === 'corrupt',
      }),
      ...(resources === null ? [] : [machineComponent(resources)]),
      ...(settled ? [meshComponent(meshStats(), voterWatch.finding())] : []),
      ...daemons.filter(({ judged }) => judged).map(({ facts }) => daemonComponent(facts, nowMs())),
    ];
    return nodeScore(components);
  }

  function record(): HealthGossip {
    const judged = new Map(own?.components.map((component) => [component.name, component]));
    return {
      type: 'health',
      incarnation: mesh.incarnation,
      beat,
      score: own?.score ?? null,
      grade: grading?.grade ?? null,
      reasons: (own?.reasons ?? [])
        .slice(0, reasonsSaidMax)
        .map((reason) => ({ ...reason, detail: clipped(reason.detail, detailCharactersMax) })),
      components: (own?.components ?? []).map(({ name, score, weight }) => {
        return { name, score, weight };
      }),
      resources,
      daemons: deps.daemons().map(({ facts, mode, version }) => ({
        type: facts.type,
        mode,
        state: facts.state,
        score: judged.get(facts.type)?.score ?? null,
        version: version?.slice(0, 64) ?? null,
      })),
      ...deps.extraFields(),
      ...voterWatch.fields(),
      leaving,
      accused: detector.accusations().map((one) => ({ ...one })),
    };
  }

  const graded = (): Graded => ({
    score: own?.score ?? null,
    grade: grading?.grade ?? null,
    daemons: daemonStates,
  });

  const accusedNow = (): PeerId[] => detector.accusations().map(({ peer }) => peer);

  const publisher = createPublisher({
    nowMs,
    members: () => watched.length,
    // The first health record follows the member record, which carries the certificate.
    firstMs: 1.5 * firstRecordMs(directory.meshPeers().length),
    doubt: detector.doubt,
    corrects: () => mustRefute || accused.some((peer) => !accusedNow().includes(peer)),
    publish: async (again) => {
      beat += 1;
      accused = accusedNow();
      mustRefute = false;
      schedule.said(graded(), watched.length, nowMs());
      await mesh.publish('health', encodeGossip('health', record()), again);
    },
    onFailure: (error) => deps.onFailure('the health record was not published', error),
  });

  async function readResources(): Promise<void> {
    if (nowMs() - resourcesMs < resourcesEveryMs) return;
    resourcesMs = nowMs();
    const first = resources === null;
    resources = await deps.resources();
    if (first) publisher.soon();
  }

  async function healMesh(why: string): Promise<MeshHealing> {
    healedMs = nowMs();
    const done = await mesh.heal();
    lastHealAt = new Date(clock.wallMs()).toISOString();
    const names = (peers: readonly PeerId[]) => peers.map((peer) => directory.nameOf(peer));
    deps.event('mesh-healed', {
      why,
      redialled: names(done.redialled),
      asked: names(done.asked),
      rejoined: names(done.rejoined),
    });
    return done;
  }

  function healWhereNeeded(): void {
    const hangs = own?.components.find(({ name }) => name === 'mesh');
    if (hangs === undefined || hangs.score >= healthyGradeFrom) return;
    if (nowMs() - healedMs < healEveryMs) return;
    const why = hangs.reasons.map(({ code }) => code).join(', ');
    healMesh(why).catch((error: unknown) => deps.onFailure('the mesh was not healed', error));
  }

  function watchConsensus(): void {
    const before = ofConsensus;
    const { state, leader } = node.leadership.view();
    const leads = state === 'leader';
    const follows = !leads && leader !== null && replica.storage.failure() === null;
    const behind = lags({ follows, staleMs: replica.staleMs(), nowMs: nowMs() });
    ofConsensus = actsRarely({ leads, acts: leads && replica.mayAct() !== null }) ?? behind;
    // In a large cluster many nodes may lag at once, and their news would add to the load.
    if (before?.code !== ofConsensus?.code) publisher.soon(state !== 'learner');
  }

  function tick(): void {
    readResources().catch((error: unknown) =>
      deps.onFailure('the resource usage of this machine could not be read', error),
    );
    watchConsensus();
    const wasRestarting = isRestarting(own);
    const daemons = deps.daemons();
    own = measure(daemons);
    daemonStates = statesOf(daemons);
    shown = null;
    electionScore = electionScoreOf(own, node.leadership.view().state === 'leader', nowMs());
    // This changes no score, but keeps the other members from reporting an incident.
    if (isRestarting(own) !== wasRestarting) publisher.soon(!wasRestarting);
    const before = grading?.grade ?? null;
    grading = regrade(grading, own.score, nowMs());
    if (before !== null && before !== grading.grade)
      deps.event('health-changed', {
        from: before,
        to: grading.grade,
        score: own.score,
        reasons: own.reasons.map(({ component, code }) => `${component}: ${code}`),
      });
    healWhereNeeded();
    voterWatch.tick();
    const due = schedule.due(graded(), watched.length, nowMs());
    if (due !== null) publisher.soon(due === 'news');
  }

  /** In a large cluster a new grade waits anyway. Only elections need a fresh score. */
  function tickIfDue(): void {
    ticks += 1;
    const votes = directory.configuration().voters.includes(self);
    if (votes || ticks % Math.floor(crowdFactor(watched.length)) === 0) tick();
  }

  function setMembers(): void {
    const { members } = directory.configuration();
    if (members === watched) return;
    const areJoining = node.isNewcomer || watched.length > 0;
    watched = members;
    const peers = members.map(({ peerId }) => peerId);
    records.setMembers(peers);
    detector.setMembers(peers, nowMs(), areJoining);
    for (const { peerId, connected } of mesh.links())
      if (connected && !detector.knowsLink(peerId)) detector.link(peerId, true, nowMs());
    for (const peer of peers) if (records.of(peer) === null) node.peers.replayHealth(peer);
    prober.wake();
  }

  /** A status page or a round of the alerts asks many times without a pause. */
  function shownRecord(): HealthGossip {
    if (shown !== null) return shown;
    queueMicrotask(() => {
      shown = null;
    });
    shown = record();
    return shown;
  }

  function ownHealth(): MemberHealth {
    const score = own?.score ?? null;
    return {
      state: leaving ? 'left' : 'alive',
      lastSeenMs: 0,
      health: grading?.grade ?? 'unknown',
      score,
      // Most callers want only the state.
      get record() {
        return own === null ? null : shownRecord();
      },
      recordAgeMs: own === null ? null : 0,
      flapsForMs: Math.max(0, flapsUntilMs - nowMs()),
    };
  }

  return {
    start: () => {
      node.peers.watch({
        onMessage: (peer) => detector.heard(peer, nowMs()),
        onLink: (peer, open) => {
          detector.link(peer, open, nowMs());
          prober.wake();
        },
        onGossip: (peer, gossip, publishedMs) => {
          if (peer !== self) gossipMs = nowMs();
          if (gossip.type !== 'health' || peer === self) return;
          records.take(peer, gossip, publishedMs);
          detector.record(peer, gossip, nowMs(), publishedMs);
          prober.soon();
        },
      });
      prober.start();
      voterWatch.start();
      setMembers();
      directory.onChange(setMembers);
      node.networkKeys.onReport(() => {
        // The record with the new key must also say which daemons lack it.
        own = measure(deps.daemons());
        publisher.soon();
      });
      stopMeasuring = startLoop('measure-health', measureEveryMs, tickIfDue);
      tick();
    },
    stop: async () => {
      stopMeasuring?.();
      prober.stop();
      voterWatch.stop();
      leaving = true;
      await publisher.end();
    },
    of: (peer) => {
      if (peer === self) return ownHealth();
      const view = detector.view(peer);
      const held = records.of(peer);
      const state = view?.state ?? 'suspect';
      const heardMs = view?.heardMs ?? null;
      const gone = state === 'failed' || state === 'left';
      return {
        state,
        lastSeenMs: heardMs === null ? null : Math.max(0, nowMs() - heardMs),
        health: gone ? 'unhealthy' : (held?.record.grade ?? 'unknown'),
        score: gone ? 0 : (held?.record.score ?? null),
        record: held?.record ?? null,
        recordAgeMs: held === null ? null : nowMs() - held.atMs,
        flapsForMs: view === null ? 0 : flapsForMs(view.flaps, nowMs()),
      };
    },
    flaps: (forMs) => {
      flapsUntilMs = nowMs() + forMs;
    },
    score: () => electionScore,
    resources: () => resources,
    meshReport: () =>
      meshReportOf(meshStats(), mesh, { bootstrapPeers: deps.bootstrapPeers, lastHealAt }),
    healMesh,
  };
}
