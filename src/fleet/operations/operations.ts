/**
 * The maintenance operations behind the HTTP API and the commands. A change of state is a log
 * entry, and a question about the current state goes to the leader. This file wires together the
 * others in this folder.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { plural } from '#base/words.ts';
import type { Pause } from '#cluster/catalog/fleet/query-operations.ts';
import { whyGone } from '#cluster/consensus/departures.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import { objectionsOfDaemons } from '#cluster/prediction/objections.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import { unknownMember } from '#cluster/replica/unknown-member.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { CaKeyHolders } from '#cluster/trust/ca/key-store.ts';
import type { Replication } from '#replication/api.ts';
import type {
  By,
  DrainState,
  KeyRotationOperations,
  Operations,
  PauseState,
  SafeToStop,
  StopOptions,
  TurnQuestion,
} from './api.ts';
import { createElectionAccounts } from './election-history.ts';
import { checkRoleChange, createLeave, createOwnRemoval } from './leave.ts';
import type { MaintenanceState } from './maintenance-state.ts';
import {
  createSafety,
  prolongingTurn,
  reasonsAgainstLeaving,
  type SafetyDeps,
  type StopVerdict,
  verdictOn,
  verdictOnLeaving,
  verdictOnTurn,
} from './safe-to-stop.ts';
import { sealStop } from './seal-stop.ts';
import { createStopRelease } from './stop-release.ts';
import { createStopReservation } from './stop-reservation.ts';
import { createSwitchover } from './switchover.ts';

/** A turn outlasts an agent that has died by at most this. */
const turnMs: Ms = 60_000;

const proposeTimeoutMs: Ms = 10_000;
const reconfigureTimeoutMs: Ms = 15_000;
/** A drain's state is polled, so it waits only briefly for copies in flight. */
const drainWaitMs: Ms = 500;

/** A committed maintenance command is recorded as an event of its type, with all its fields. */
type MaintenanceCommand = Extract<Command, { type: `${'drain' | 'pause'}.${string}` }>;

export interface OperationsDeps {
  readonly node: Node;
  readonly clock: Clock;
  readonly maintenanceState: MaintenanceState;
  readonly replication: () => Replication;
  readonly leader: () => LeaderAnswer;
  /** As far as this node knows: it has neither failed nor stopped. */
  readonly isAlive: (peer: PeerId) => boolean;
  readonly facts: () => Facts;
  readonly writes: SafetyDeps['writes'];
  readonly event: EmitEvent;
  /** The newest events of this node, oldest first. */
  readonly events: () => readonly AgentEvent[];
  /** Adds that have not been committed yet. */
  readonly adding: () => Promise<number>;
  /** Records in the folder that this node has left, and ends the process. */
  readonly onLeft: () => Promise<void>;
  readonly keepKey: KeyRotationOperations['keep'];
  readonly onFailure: (text: string, error: unknown) => void;
}

const pauseState = ({ owner, reason, sinceMs, expiresAtMs }: Pause): PauseState => ({
  by: owner,
  reason,
  since: timeText(sinceMs),
  until: expiresAtMs === null ? null : timeText(expiresAtMs),
});

export interface ForgetDeps {
  readonly self: PeerId;
  /** Throws if no member has this name. */
  readonly peerOf: (name: string) => PeerId;
  readonly isAlive: (peer: PeerId) => boolean;
  readonly custody: Pick<CaKeyHolders, 'whyLost'>;
  /** Commits a configuration without this member. */
  readonly remove: (peer: PeerId, owner: string, keepKey?: boolean) => Promise<void>;
}

/**
 * `forget`: removes a member that is gone for good. Unless forced, it is refused if the member is
 * alive or may be the last holder of the CA key, because a forgotten node can't bring the key back.
 */
export function createForget(deps: ForgetDeps): Operations['forget'] {
  /** Reports all objections at once, so that a user who then forces it knows what is lost. */
  async function mustBeSpared(name: string, peer: PeerId): Promise<void> {
    const whys = deps.isAlive(peer)
      ? ['it is alive: run leave on it instead, or wait a few seconds if it has just died']
      : [];
    const whyLost = await deps.custody.whyLost(peer);
    if (whyLost !== null)
      whys.push(`${whyLost}: start it again and make another master first, role set NAME master`);
    if (whys.length === 0) return;
    const text = `${name} stays a member: ${whys.join('; and ')}; or repeat this with --force`;
    throw new AgentError('conflict', text);
  }

  return async (name, { owner, force, keepKey }) => {
    const peer = deps.peerOf(name);
    if (peer === deps.self)
      throw new AgentError('conflict', `${name} is this node: use leave, it is alive`);
    if (!force) await mustBeSpared(name, peer);
    await deps.remove(peer, owner, keepKey);
    return { peerId: peer };
  };
}

export function createOperations(deps: OperationsDeps): Omit<
  Operations,
  'networkKeys' | 'keyRotation' | 'updates'
> & {
  releaseUnusedReservation(): void;
} {
  const { node, clock, maintenanceState } = deps;
  const { directory, leadership, replica, self } = node;
  const switchover = createSwitchover(node);
  const accounts = createElectionAccounts({ node, events: deps.events });
  const safety = createSafety({
    node,
    reservation: async () => (await maintenanceState.read()).stopping,
    propose: (command, timeoutMs) =>
      replica.proposer.propose(command, { idempotency: null, timeoutMs }),
    sealStop: (peer, afterIndex) => sealStop(node, peer, afterIndex),
    appliedIndex: () => node.stores.catalog.appliedIndex(),
    facts: deps.facts,
    writes: deps.writes,
    nowMs: () => clock.now().monoMs,
    holding: (peer, waitMs) => deps.replication().holding(peer, waitMs),
  });

  async function commit(command: MaintenanceCommand): Promise<void> {
    const options = { idempotency: null, timeoutMs: proposeTimeoutMs };
    const result = await replica.proposer.propose(command, options);
    if (!result.ok) throw new AgentError(result.code, result.detail);
    deps.event(command.type, { ...command });
    // The local catalog is read next, so it must include this entry.
    await replica.read(proposeTimeoutMs);
    maintenanceState.trigger();
  }

  function memberNamed(name: string | null): { name: string; peer: PeerId } {
    if (name === null) return { name: node.certificate().name, peer: self };
    const member = directory.byName(name);
    if (member !== null) return { name, peer: member.peerId };
    const { members, departed = [] } = directory.configuration();
    const gone = departed.findLast((one) => one.name === name);
    if (gone === undefined) throw unknownMember(name, members);
    const how = gone.how === 'left' ? 'has left' : 'was forgotten';
    throw new AgentError('not-found', `${name} ${how} and is no longer a member`);
  }

  async function drainState(name: string | null): Promise<DrainState> {
    const { name: known, peer } = memberNamed(name);
    const { drains } = await maintenanceState.read();
    const drain = drains.find((one) => one.peer === peer) ?? null;
    const answer = await safety.ask(peer, { waitMs: drainWaitMs });
    const { acting, leads, reasons, pinsAtRisk, pinsBound, allocated, isSealed = true } = answer;
    const reported = acting && !reasons.some(({ code }) => code === 'not-reported');
    const isRehashing = reasons.some(({ code }) => code === 'rehashing');
    const ofDaemons = objectionsOfDaemons(deps.facts(), { peer, part: 'machine' });
    return {
      name: known,
      peerId: peer,
      draining: drain !== null,
      leads,
      pinsAtRisk: reported ? pinsAtRisk : null,
      ...(pinsBound !== undefined && { pinsBound }),
      ...(answer.soleStates && { soleStates: answer.soleStates }),
      allocated: acting ? allocated : null,
      drained: drain !== null && isSealed && reported && !leads && pinsAtRisk === 0 && !isRehashing,
      reasons: [...reasons.map(({ code, detail }) => ({ code, detail })), ...ofDaemons],
      owner: drain?.owner ?? null,
      reason: drain?.reason ?? null,
      since: drain === null ? null : timeText(drain.sinceMs),
    };
  }

  /** Commits a configuration without `peer`. */
  async function remove(peer: PeerId, how: 'left' | 'forgotten', by: string, keepKey = false) {
    await deps.keepKey(peer, keepKey);
    const change = { type: 'forget' as const, peerId: peer, how, by, atMs: clock.wallMs() };
    await replica.reconfigure(change, reconfigureTimeoutMs);
    deps.event('member-removed', { node: directory.nameOf(peer), peerId: peer, how, by });
  }

  /**
   * Whether the removal is committed and complete. A change that has only begun may still need this
   * node's vote, or may fail.
   */
  function isOut(peer: PeerId): boolean {
    const committed = replica.snapshotMeta(replica.status().commitIndex)?.configuration;
    if (committed === undefined) return false;
    const isMember = committed.members.some(({ peerId }) => peerId === peer);
    return !isMember && whyGone(committed, peer) !== null;
  }

  async function giveUpLeadership(): Promise<void> {
    if (leadership.view().leader !== self) return;
    const { moved, refused } = await switchover.run({ to: null, dryRun: false });
    if (!moved) throw new AgentError('conflict', `this node leads and stays: ${refused}`);
  }

  async function pausedNow(): Promise<PauseState | null> {
    await maintenanceState.read();
    const pause = maintenanceState.pause();
    return pause === null ? null : pauseState(pause);
  }

  const ownReservation = createStopReservation({
    self,
    nowMs: () => clock.now().monoMs,
    reservation: async () => {
      await replica.read(proposeTimeoutMs);
      return (await maintenanceState.read()).stopping;
    },
    release: createStopRelease({ node, maintenanceState, event: deps.event }),
    onFailure: (error) => deps.onFailure('the stop reservation', error),
  });

  /** The number of pins allocated to this node, according to its own catalog. */
  async function allocatedHere(): Promise<number> {
    const { value } = await node.stores.catalog.query('allocations.count', { peer: self });
    return value.count;
  }

  async function safeToStop(reserveMs: Ms | null, options: StopOptions = {}): Promise<SafeToStop> {
    const { part = 'machine', allowDowntime } = options;
    const adding = await deps.adding();
    const own = [
      ...(adding > 0
        ? [{ code: 'adding', detail: `${plural(adding, 'add is', 'adds are')} under way here` }]
        : []),
      ...objectionsOfDaemons(deps.facts(), { peer: self, part }),
    ];
    const { votes } = node.certificate();
    // No quorum depends on a leecher, and no pin unless it held copies in an earlier role. So it
    // may stop alongside others, and without a leader.
    if (!votes && (await allocatedHere()) === 0 && !(await deps.replication().holdsCopies()))
      return { safe: own.length === 0, reserved: false, reasons: own };
    const reserveForMs = votes && own.length === 0 ? reserveMs : null;
    const found =
      reserveForMs === null
        ? await verdictOn(safety, self, { allowDowntime })
        : await ownReservation.take(reserveForMs, () =>
            verdictOn(safety, self, { reserveMs: reserveForMs, allowDowntime }),
          );
    const reasons = [...own, ...found.reasons];
    const safe = reasons.length === 0;
    return { safe, reserved: safe && reserveForMs !== null, ...found, reasons };
  }

  const againstLeaving = async (peer: PeerId): Promise<StopVerdict['reasons']> =>
    reasonsAgainstLeaving(await verdictOnLeaving(safety, peer));

  function inTurn(question: TurnQuestion, work: () => Promise<void>): Promise<string | null> {
    const { daemon, waitsFor } = question;
    const hold = (): Promise<void> => prolongingTurn(safety, turnMs, work());
    async function ask(): Promise<StopVerdict> {
      const ofDaemons = objectionsOfDaemons(deps.facts(), { peer: self, part: daemon });
      const reasons = ofDaemons.filter(({ code }) => waitsFor(code));
      if (reasons.length > 0) return { reasons };
      return verdictOnTurn(safety, { peer: self, waitsFor }, turnMs);
    }
    return ownReservation.during(ask, hold);
  }

  return {
    ...accounts,
    inTurn,
    stay: ownReservation.giveBack,
    releaseUnusedReservation: ownReservation.seen,
    safeToStop,
    checkRoleChange: async (name, role) =>
      checkRoleChange(
        directory.configuration().members,
        memberNamed(name).peer,
        role,
        againstLeaving,
      ),
    drainState,
    paused: pausedNow,
    switchover: async (how) => ({ ...(await switchover.run(how)), ...deps.leader() }),
    drain: async (name, { owner, reason }: By) => {
      const { peer } = memberNamed(name);
      await commit({ type: 'drain.set', peer, owner, reason });
      return drainState(name);
    },
    undrain: async (name) => {
      await commit({ type: 'drain.clear', peer: memberNamed(name).peer });
      return drainState(name);
    },
    forget: createForget({
      self,
      isAlive: deps.isAlive,
      custody: node.custody,
      peerOf: (name) => memberNamed(name).peer,
      remove: (peer, ...how) => remove(peer, 'forgotten', ...how),
    }),
    leave: createLeave({
      isGone: () => leadership.denied() || node.removal() !== null || isOut(self),
      reasons: async () => reasonsAgainstLeaving(await safeToStop(null, { allowDowntime: true })),
      custody: node.custody,
      remove: createOwnRemoval(node, {
        reasons: againstLeaving,
        isOut,
        giveUpLeadership,
        remove: (peer, ...how) => remove(peer, 'left', ...how),
      }),
      onLeft: deps.onLeft,
    }),
    pause: async ({ owner, reason }, forMs) => {
      const expiresAtMs = forMs === null ? null : clock.wallMs() + forMs;
      await commit({ type: 'pause.set', owner, reason, expiresAtMs });
      const paused = await pausedNow();
      return paused ?? pauseState({ owner, reason, sinceMs: clock.wallMs(), expiresAtMs });
    },
    resume: () => commit({ type: 'pause.clear' }),
  };
}
