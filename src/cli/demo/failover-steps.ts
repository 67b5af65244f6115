/**
 * The steps of the failover script: kill the leader, let a master take over again, and lose a
 * worker permanently. Before each kill, the remaining nodes must have a quorum and enough verified
 * copies.
 */

import { randomBytes } from 'node:crypto';
import type { Pin } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import { hasCopies } from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import { type PinnedPart, waitForPins } from './content.ts';
import type { Stage } from './harness.ts';
import type { LocalNode } from './local-cluster.ts';
import {
  actingLeader,
  copiesOn,
  type Leader,
  leaderOf,
  mastersVote,
  pinOf,
  settleVoters,
  until,
} from './wait.ts';
import type { Writer } from './writer.ts';

const copiesMsMax = 45_000;
const leaderMsMax = 15_000;
const takeBackMsMax = 45_000;
/** Faster polling would take CPU from the election that is being measured. */
const pollMs = 25;
/** Small pins with exactly the minimum of copies: losing a node leaves some of them short. */
const sparePins = 8;
const spareBytes = 65_536;

export interface Killed {
  readonly leader: Leader;
  /** From the kill to the first acknowledged write that was sent after it. */
  readonly failoverMs: number;
  /** From the kill to the first `/leader` 200. */
  readonly actingMs: number;
}

export interface Scene {
  readonly stage: Stage;
  readonly pins: readonly PinnedPart[];
  readonly copies: { readonly min: number; readonly max: number };
  readonly writer: Writer;
  readonly say: (text: string) => void;
  watchLeecher(): void;
  leecherLed(): boolean;
  end(): Promise<void>;
}

export function createScene(
  stage: Stage,
  given: Pick<Scene, 'pins' | 'copies' | 'writer' | 'say'>,
): Scene {
  let led = false;
  let ended = false;
  let watching: Promise<unknown> = Promise.resolve();
  const leecher = stage.cluster.node('leecher-1');
  const watch = async (): Promise<true | null> => {
    const answer = await leaderOf(leecher);
    led ||= answer?.acting === true || answer?.leader?.name === leecher.name;
    return ended ? true : null;
  };
  return {
    ...given,
    stage,
    watchLeecher() {
      watching = until('the end of the script', 600_000, watch, 100);
    },
    leecherLed: () => led,
    async end() {
      ended = true;
      await watching;
    },
  };
}

/** Nodes that hold copies and will live on without `victim`. */
const stayers = ({ stage }: Scene, victim: string): Set<string> =>
  new Set(
    stage.cluster
      .living()
      .filter(({ name, role }) => name !== victim && role !== 'leecher')
      .map(({ name }) => name),
  );

/**
 * Waits for `min` verified copies of every pin on the remaining nodes. If a pin needs the victim's
 * copy for its minimum, nothing would repair it before the kill, so its minimum is raised by one
 * until afterwards.
 */
async function secureCopies(scene: Scene, leader: LocalNode, victim: string): Promise<string[]> {
  const raised: string[] = [];
  const stay = stayers(scene, victim);
  const { min } = scene.copies;
  for (const { cid } of scene.pins) {
    const pin = await pinOf(leader, cid);
    if (pin !== null && copiesOn(pin, stay) < min) {
      await leader.client().putPin({ cid, body: { min: min + 1 } });
      raised.push(cid);
    }
  }
  const cids = scene.pins.map(({ cid }) => cid);
  const enough = (pin: Pin): boolean => copiesOn(pin, stay) >= min;
  await waitForPins(() => leader, cids, copiesMsMax, enough);
  return raised;
}

/** Waits for an acting leader that `isIt` accepts. */
function untilLeader(
  { stage }: Scene,
  what: string,
  deadlineMs: number,
  isIt: (leader: Leader) => boolean,
): Promise<Leader> {
  async function probe(): Promise<Leader | null> {
    const leader = await actingLeader(stage.cluster);
    return leader !== null && isIt(leader) ? leader : null;
  }
  return until(what, deadlineMs, probe, pollMs);
}

const otherLeader = (scene: Scene, not: string): Promise<Leader> =>
  untilLeader(scene, `a leader other than ${not}`, leaderMsMax, ({ name }) => name !== not);

/**
 * Waits for a master to lead. On a busy machine a worker may win the election first, and the master
 * takes over after the hold time.
 */
async function highestRank(scene: Scene, first: Leader): Promise<Leader> {
  const hasMaster = scene.stage.cluster.living().some(({ role }) => role === 'master');
  if (first.role === 'master' || !hasMaster) return first;
  return untilLeader(
    scene,
    'the living master leads',
    takeBackMsMax,
    ({ role }) => role === 'master',
  );
}

/** Kills the leader and measures until the next one serves and acts. */
export async function killLeader(scene: Scene, victim: Leader): Promise<Killed> {
  const { cluster } = scene.stage;
  const old = cluster.node(victim.name);
  if (victim.role !== 'master')
    throw new ExitError('failure', `${victim.name} leads, a ${victim.role}; a master has to`);
  await mastersVote(scene.stage.cluster, old);
  await settleVoters(scene.stage.cluster, old);
  const raised = await secureCopies(scene, old, victim.name);
  const killing = cluster.kill(victim.name);
  const [killedMs, ackMs, [first, actingAtMs]] = await Promise.all([
    killing,
    scene.writer.firstAckFromNow(),
    otherLeader(scene, victim.name).then((next) => [next, performance.now()] as const),
  ]);
  const leader = await highestRank(scene, first);
  for (const cid of raised)
    await cluster
      .node(leader.name)
      .client()
      .putPin({ cid, body: { min: scene.copies.min } });
  const killed = { leader, failoverMs: ackMs - killedMs, actingMs: actingAtMs - killedMs };
  scene.say(
    `killed ${victim.name}: ${first.name} takes writes after ` +
      `${Math.round(killed.failoverMs)} ms and acts after ` +
      `${Math.round(killed.actingMs)} ms, in term ${first.term}`,
  );
  return killed;
}

/** Restarts a master and waits until it has taken over from the worker. */
export async function takeLeadBack(scene: Scene, name: string, from: Leader) {
  scene.stage.cluster.start(name);
  const isBack = (now: Leader): boolean => now.name === name;
  const leader = await untilLeader(scene, `${name} leads again`, takeBackMsMax, isBack);
  const atMs = performance.now();
  const after = scene.writer.acknowledged();
  await until('writes under the new leader', leaderMsMax, async () =>
    scene.writer.acknowledged() > after + 10 ? true : null,
  );
  const longestWriteGapMs = scene.writer.longestGapMs(atMs - 1000, performance.now());
  scene.say(
    `${name} took over from ${from.name} in term ${leader.term}; ` +
      `longest gap between writes ${Math.round(longestWriteGapMs)} ms`,
  );
  return { leader, longestWriteGapMs };
}

async function addSpares(leader: LocalNode): Promise<string[]> {
  const cids: string[] = [];
  for (let i = 1; i <= sparePins; i++) {
    const spare = { name: `spare-${i}`, min: 2, max: 2, body: randomBytes(spareBytes) };
    const { cid } = await leader.client().addContent(spare);
    cids.push(cid);
  }
  return cids;
}

/** Kills a node permanently, and measures the repair of the pins that it leaves short. */
export async function repairAfterLoss(scene: Scene, victim: string, leaderName: string) {
  const { cluster } = scene.stage;
  const leader = cluster.node(leaderName);
  const cids = [...scene.pins.map(({ cid }) => cid), ...(await addSpares(leader))];
  const stay = stayers(scene, victim);
  await settleVoters(cluster, leader);
  // Every pin at its minimum, and a copy of each on a node that stays.
  const enough = (pin: Pin): boolean => hasCopies(pin) && copiesOn(pin, stay) > 0;
  const before = await waitForPins(() => leader, cids, copiesMsMax, enough);
  const short = before.filter((pin) => copiesOn(pin, stay) < pin.min);
  const killedMs = await cluster.kill(victim);
  const restored = (pin: Pin): boolean => copiesOn(pin, stay) >= pin.min;
  const after = await waitForPins(() => leader, cids, copiesMsMax, restored);
  const seconds = Math.round(performance.now() - killedMs) / 1000;
  const pins = plural(short.length, 'pin was short and is', 'pins were short and are');
  scene.say(`lost ${victim}: ${pins} repaired after ${seconds} s`);
  return { pins: short.length, seconds, verified: after.every(restored) };
}
