/**
 * The conditions that the demo waits for. The waits of its scripts have deadlines, and name their
 * condition when they fail. Agents are queried only through the public HTTP API.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { Leadership, Pin, Status } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { ExitError } from '../exit-code.ts';
import type { LocalCluster, LocalNode } from './local-cluster.ts';

/** Two masters and two workers make three voters: then one may be lost. */
const votersWanted = 3;
const votersMsMax = 30_000;

export interface Leader {
  readonly name: string;
  readonly role: string;
  readonly term: number;
}

/** Polls until the result is not null; `what` names the condition in the error. */
export async function until<T>(
  what: string,
  deadlineMs: number,
  ask: () => Promise<T | null>,
  everyMs = 50,
): Promise<T> {
  const endMs = performance.now() + deadlineMs;
  for (;;) {
    const answer = await ask();
    if (answer !== null) return answer;
    if (performance.now() > endMs)
      throw new ExitError('failure', `after ${deadlineMs / 1000} s still not: ${what}`);
    await wait(everyMs);
  }
}

/** Returns null if the node is down or refuses the request. */
export async function asked<T>(ask: () => Promise<T>): Promise<T | null> {
  try {
    return await ask();
  } catch (thrown) {
    if (thrown instanceof AgentError || thrown instanceof ExitError) return null;
    throw thrown;
  }
}

export const leaderOf = (node: LocalNode): Promise<Leadership | null> =>
  asked(() => node.client().getLeader());

/** The node that reports itself as the acting leader. */
export async function actingLeader(cluster: LocalCluster): Promise<Leader | null> {
  const answers = await Promise.all(cluster.living().map(leaderOf));
  const acting = answers.find((answer) => answer?.acting === true);
  if (!acting?.leader) return null;
  return { name: acting.leader.name, role: acting.leader.role, term: acting.term };
}

export const pageOf = (node: LocalNode): Promise<Status | null> =>
  asked(() => node.client().getStatus());

/** Names of the voters, as the leader knows them. */
export async function votersKnownTo(leader: LocalNode): Promise<string[] | null> {
  const page = await pageOf(leader);
  return page ? page.election.voters.map(({ name }) => name) : null;
}

/**
 * Whether a joint configuration is in force. It needs both the old and the new majority, so losing
 * one of two old voters would block it. null if the node does not respond.
 */
async function changing(node: LocalNode): Promise<boolean | null> {
  let isJoint = false;
  for (let after = 0, more = true; more;) {
    const query = { after, limit: 1000 };
    const page = await asked(() => node.client().listEvents(query));
    if (page === null) return null;
    for (const { type, data } of page.events)
      if (type === 'configuration-changed') isJoint = data.outgoing !== null;
    more = page.events.length > 0;
    after = page.next;
  }
  return isJoint;
}

/** Whether one node may be lost: there are three voters, all of them running. */
export async function votersSettled(
  cluster: LocalCluster,
  leader: LocalNode,
): Promise<true | null> {
  const voters = await votersKnownTo(leader);
  const living = new Set(cluster.living().map(({ name }) => name));
  if (voters === null || voters.length < votersWanted) return null;
  if (!voters.every((name) => living.has(name))) return null;
  return (await changing(leader)) === false ? true : null;
}

export const settleVoters = (cluster: LocalCluster, leader: LocalNode): Promise<true> =>
  until('three voters, all of them running', votersMsMax, () => votersSettled(cluster, leader));

/** Whether every running master votes; a late one replaces a worker by rank. */
export async function allMastersVote(
  cluster: LocalCluster,
  leader: LocalNode,
): Promise<true | null> {
  const voters = await votersKnownTo(leader);
  const masters = cluster.living().filter(({ role }) => role === 'master');
  return masters.every(({ name }) => voters?.includes(name)) ? true : null;
}

export const mastersVote = (cluster: LocalCluster, leader: LocalNode): Promise<true> =>
  until('every running master among the voters', votersMsMax, () =>
    allMastersVote(cluster, leader),
  );

/** Whether the leader sees every running node as alive. */
export async function allThere(cluster: LocalCluster, leader: LocalNode): Promise<true | null> {
  const page = await pageOf(leader);
  const alive = new Set(
    page?.members.filter(({ state }) => state === 'alive').map(({ name }) => name),
  );
  return cluster.living().every(({ name }) => alive.has(name)) ? true : null;
}

export const pinOf = (node: LocalNode, cid: string): Promise<Pin | null> =>
  asked(() => node.client().getPin({ cid }));

/** How many verified copies a pin has on the named nodes. */
export const copiesOn = (pin: Pin, names: ReadonlySet<string>): number =>
  pin.copies.filter(({ node, verified }) => verified && names.has(node)).length;
