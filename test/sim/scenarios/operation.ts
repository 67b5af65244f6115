/**
 * Directed scenarios of maintenance: pauses, drains, resignations, departures, and a voter change
 * that would depend on silent voters.
 */
import { present } from '#base/assert.ts';
import type { PeerId } from '#base/brand.ts';
import { decodeResult, encodeEnvelope, type SimpleCommand } from '#base/wire/cluster/command.ts';
import type { ConfigurationChange, LocalConditions, Timing } from '#cluster/consensus/api.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import type { Answered } from '../client-checks.ts';
import { SimFailure } from '../failure.ts';
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import { type Cast, stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';
import type { Scenario } from './setup.ts';
import {
  acting,
  broken,
  consensusStatusOf,
  cutBothWays,
  masters,
  nodeAt,
  otherThan,
  reconfigure,
  runFor,
  runUntil,
  withLeader,
} from './setup.ts';

const quickTiming: Timing = {
  ...stageTiming,
  holdMs: 1000,
  takeoverCooldownMs: 1000,
  voterGraceMs: 2000,
};
const quick = { timing: quickTiming };

function setConditions(node: SimNode, facts: Partial<LocalConditions>): void {
  node.troubled = true;
  node.post({ type: 'local', facts: { ...goodConditions, ...facts } });
}

function setAllConditions(world: World, facts: Partial<LocalConditions>): void {
  for (const node of world.nodes) setConditions(node, facts);
}

const votersOf = (node: SimNode): readonly PeerId[] => consensusStatusOf(node).configuration.voters;

/** One master, which outranks this many workers. */
function ranked(workers: number): Cast[] {
  return Array.from({ length: 1 + workers }, (_, number) => ({
    certificate: certificate(`n${number}`, number === 0 ? 'master' : 'worker', 0),
    terms: [1],
  }));
}

/** Runs a configuration change to its end, and returns the outcome as a code. */
function ask(world: World, node: SimNode, change: ConfigurationChange): string {
  const outcome = reconfigure(world, node, change);
  runUntil(world, 4000, () => outcome() !== 'open');
  return outcome();
}

/** The higher rank is back and steady, a voter is dead past the grace: nothing moves. */
function pausedCluster(seed: number): boolean {
  return withLeader(
    seed,
    ranked(4),
    (world) => {
      world.end(0, 'kill');
      if (!runUntil(world, 5000, () => acting(world) !== null)) return false;
      const leader = present(acting(world), 'a leader');
      setAllConditions(world, { paused: true });
      world.start(0);
      setConditions(nodeAt(world, 0), { paused: true });
      const victim = world.nodes.findLast((node) => node !== leader && node.number > 0);
      world.end(present(victim, 'a victim').number, 'kill');
      const before = votersOf(leader).join();
      runFor(world, 8000);
      if (acting(world) !== leader) broken(world, 'paused-lead', 'the lead moved while paused');
      if (votersOf(leader).join() !== before)
        broken(world, 'paused-voters', 'the voters changed while paused');
      return true;
    },
    quick,
  );
}

/** The dead voter of a paused cluster has a standby that is ready: it waits for the resume. */
function pausedVoters(seed: number): boolean {
  return withLeader(
    seed,
    masters(3),
    (world, leader) => {
      const [victim, other] = world.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
      const voters = [leader.id, other.id];
      // An operator leaves two voters. Without the pause, the leader would add the third.
      setAllConditions(world, { paused: true });
      if (ask(world, leader, { type: 'voters', voters }) !== 'applied') return false;
      runFor(world, 4000);
      if (votersOf(leader).includes(victim.id))
        broken(world, 'paused-voters', `${victim.id} was made a voter while paused`);
      setAllConditions(world, {});
      return runUntil(world, 5000, () => votersOf(leader).includes(victim.id));
    },
    quick,
  );
}

function drainedLeader(seed: number): boolean {
  return withLeader(seed, masters(3), (world, leader) => {
    setConditions(leader, { draining: true });
    const moved = runUntil(world, 2000, () => {
      const now = acting(world);
      return now !== null && now !== leader;
    });
    if (!moved) broken(world, 'drained-leads', `${leader.id} is drained and leads on`);
    return true;
  });
}

/** With all nodes drained there must still be a leader, so that an operator can undrain them. */
function allDrained(seed: number): boolean {
  return withLeader(seed, masters(3), (world) => {
    setAllConditions(world, { draining: true });
    world.end(present(acting(world), 'a leader').number, 'kill');
    if (!runUntil(world, 12_000, () => acting(world) !== null))
      throw new SimFailure('liveness', 'no-last-resort', 'all are drained and nobody leads', 0);
    return true;
  });
}

/** An impairment that follows the leader must not keep leadership moving. */
function wanderingTrouble(seed: number): boolean {
  const timing = { ...stageTiming, holdMs: 3000 };
  return withLeader(
    seed,
    masters(3),
    (world) => {
      runFor(world, 4000);
      const sinceMs = world.queue.nowMs();
      let leads = 0;
      let last: SimNode | null = null;
      runUntil(world, 12_000, () => {
        const now = acting(world);
        if (now === null || now === last) return false;
        last = now;
        leads += 1;
        for (const node of world.nodes)
          setConditions(node, { trouble: node === now ? 'disk-full' : null });
        return false;
      });
      const most = 2 + (world.queue.nowMs() - sinceMs) / timing.holdMs;
      if (leads > most) broken(world, 'ping-pong', `${leads} leads where ${most} may be`);
      return leads > 1;
    },
    { timing },
  );
}

/** If all nodes are equally impaired, the leader stays. */
function commonTrouble(seed: number): boolean {
  return withLeader(
    seed,
    masters(3),
    (world) => {
      runFor(world, 2000);
      const leader = present(acting(world), 'a leader');
      setAllConditions(world, { trouble: 'content-gone' });
      runFor(world, 10_000);
      if (acting(world) !== leader) broken(world, 'ping-pong', 'the lead moved to nobody better');
      const degraded = leader.core()?.status(leader.now()).degraded;
      if (degraded !== 'content-gone') broken(world, 'not-degraded', `it says ${degraded}`);
      return true;
    },
    quick,
  );
}

function forgottenMember(seed: number): boolean {
  return withLeader(
    seed,
    masters(3),
    (world, leader) => {
      const gone = otherThan(leader, world.nodes);
      if (ask(world, leader, { type: 'forget', peerId: gone.id }) !== 'applied') return false;
      const member = gone.certificate;
      if (ask(world, leader, { type: 'admit', member }) === 'applied')
        broken(world, 'forgotten-back', `${gone.id} was forgotten and is a member again`);
      world.configurations.expectAnew(gone.id);
      return ask(world, leader, { type: 'admit', member, anew: true }) === 'applied';
    },
    quick,
  );
}

/** A new leader has heard one voter of five: no change may depend on the others yet. */
function silentVoters(seed: number): boolean {
  return withLeader(seed, masters(3), (world, first) => {
    const [heir, silent] = world.nodes.filter((node) => node !== first) as [SimNode, SimNode];
    cutBothWays(world, heir.number, silent.number, true);
    world.end(first.number, 'kill');
    world.start(first.number);
    const voters = [heir.id, silent.id];
    if (!runUntil(world, 4000, () => heir.leads())) return false;
    const outcome = reconfigure(world, heir, { type: 'voters', voters }, 300);
    runUntil(world, 400, () => outcome() !== 'open');
    const { outgoing } = present(heir.core(), heir.id).status(heir.now()).configuration;
    if (outgoing !== null)
      broken(world, 'joint-on-silence', `${heir.id} began a change with ${silent.id} unheard`);
    return true;
  });
}

/** A paused command is refused at apply time, whichever node proposed it. */
function pauseInTheLog(seed: number): boolean {
  return withLeader(seed, masters(1), (world) => {
    const [node] = world.nodes as [SimNode];
    const session = 'a'.repeat(32);
    const cid = 'bafkreipause';
    const pin = { cid, name: '', bytes: 1, blocks: 1, min: 1, max: 1, labels: {} };
    const commands: SimpleCommand[] = [
      { type: 'session.open', node: node.id },
      { type: 'pin.put', ...pin, expiresAtMs: null, expectedVersion: null },
      { type: 'pause.set', owner: 'o', reason: 'r', expiresAtMs: null },
      {
        type: 'allocation.set',
        cid,
        peers: [node.id],
        expectedVersion: 0,
        reliesOn: [],
        term: 1,
        reason: 'new-pin',
      },
    ];
    const codes: string[] = [];
    const done = (answer: Answered): void => {
      if (answer.type !== 'applied') codes.push(answer.type);
      else codes.push(decodeResult(answer.result).ok ? 'ok' : 'refused');
    };
    commands.forEach((command, seq) => {
      const envelope = { v: 1 as const, session, seq, atMs: 5, idempotency: null, command };
      world.clients.send(node, { type: 'propose', data: encodeEnvelope(envelope) }, { done });
      runFor(world, 300);
    });
    if (codes.join() !== 'ok,ok,ok,refused')
      broken(world, 'paused-action', `of session, pin, pause, allocation: ${codes}`);
    return true;
  });
}

export const operationScenarios: readonly Scenario[] = [
  { name: 'a paused cluster moves neither lead nor voters', play: pausedCluster },
  { name: 'a standby waits for the end of a pause', play: pausedVoters },
  { name: 'a pause is bound where commands are applied', play: pauseInTheLog },
  { name: 'a drained leader hands over', play: drainedLeader },
  { name: 'all are drained and somebody leads', play: allDrained },
  { name: 'trouble does not drag the lead along', play: wanderingTrouble },
  { name: 'trouble of all moves nothing', play: commonTrouble },
  { name: 'a forgotten member stays gone', play: forgottenMember },
  { name: 'no change of voters on the word of the silent', play: silentVoters },
];
