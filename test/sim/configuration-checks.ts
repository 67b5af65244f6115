/**
 * Checks configuration changes. No node votes if its record forbids it. While the cluster is
 * paused, only an operator changes voters. A node that left or was forgotten becomes a member again
 * only by rejoining. A joint configuration may be left only once its entry is durable on a majority
 * of both the new and the old voters; the check reads the simulated disks to verify that.
 */

import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import { decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import type { Configuration, PersistJob } from '#cluster/consensus/api.ts';
import type { Fail } from './failure.ts';
import type { SimNode } from './sim-node-api.ts';

export interface ConfigurationChecks {
  onStart(node: SimNode): void;
  onPersist(node: SimNode, job: PersistJob): void;
  /** An operator has asked for a change of voters. */
  excuse(untilMs: Ms): void;
  /** An operator has asked for this peer to be admitted anew. */
  expectAnew(peer: PeerId): void;
  /** Joint changes that were left. */
  changes(): number;
}

interface Known {
  readonly index: LogIndex;
  readonly hash: string;
  readonly configuration: Configuration;
}

export interface ConfigurationCheckDeps {
  readonly nowMs: () => Ms;
  readonly fail: Fail;
  readonly nodes: () => readonly SimNode[];
}

function holds(node: SimNode, { index, hash }: Known): boolean {
  const { snapshot, entries } = node.disk.durable();
  const base = snapshot?.index ?? 0;
  return index <= base || entries[index - base - 1]?.hash === hash;
}

export function createConfigurationChecks(deps: ConfigurationCheckDeps): ConfigurationChecks {
  const { fail, nodes } = deps;
  const logs = new Map<PeerId, Known[]>();
  const anew = new Set<PeerId>();
  let excusedUntilMs: Ms = -1;
  let changes = 0;

  /** Checks the configuration that a leader writes after `before`. */
  function checkWritten(node: SimNode, before: Known, next: Configuration): void {
    const { outgoing, departed = [] } = before.configuration;
    if (outgoing !== null && next.outgoing === null) checkLeft(node, before);
    const entered = outgoing === null && next.outgoing !== null;
    if (entered && node.maintenance().paused && deps.nowMs() > excusedUntilMs)
      fail('paused-voters', `${node.id} changes the voters to ${next.voters} while paused`);
    for (const { peerId } of departed)
      if (!anew.has(peerId) && next.members.some((member) => member.peerId === peerId))
        fail('forgotten-back', `${peerId} is a member again and did not join anew`);
  }

  /** A node that has moved to another epoch still counts for what it wrote in this one. */
  function held(peer: PeerId, { index, hash }: Known): boolean {
    const log = logs.get(peer) ?? [];
    return log.some((written) => written.index === index && written.hash === hash);
  }

  function majorityHolds(voters: readonly PeerId[], known: Known): boolean {
    const holders = voters.filter((peer) => {
      const node = nodes().find(({ id }) => id === peer);
      return node === undefined ? held(peer, known) : holds(node, known);
    });
    return holders.length * 2 > voters.length;
  }

  function checkLeft(node: SimNode, joint: Known): void {
    const { voters, outgoing } = joint.configuration;
    changes += 1;
    // An entry from a snapshot has no hash to search for, and a snapshot is always committed.
    if (joint.hash === '') return;
    if (majorityHolds(voters, joint) && majorityHolds(outgoing ?? voters, joint)) return;
    fail('joint-left-early', `${node.id} leaves the joint configuration of entry ${joint.index}`);
  }

  function checkRights(node: SimNode, index: LogIndex, configuration: Configuration): void {
    const { members, voters } = configuration;
    const wrong = voters.find((peer) => members.some((one) => one.peerId === peer && !one.votes));
    if (wrong === undefined) return;
    fail('voter-without-right', `entry ${index} of ${node.id} lets ${wrong} vote, which may not`);
  }

  return {
    onStart: (node) => {
      const { snapshot, entries } = node.disk.durable();
      const log: Known[] = [];
      if (snapshot !== null) {
        const { configurationIndex, configuration } = snapshot;
        log.push({ index: configurationIndex, hash: '', configuration });
      }
      for (const { kind, index, hash, data } of entries)
        if (kind === 'config') log.push({ index, hash, configuration: decodeConfiguration(data) });
      logs.set(node.id, log);
    },
    onPersist: (node, job) => {
      const log = logs.get(node.id);
      if (log === undefined) return;
      if (job.installSnapshot !== null) {
        const { configurationIndex, configuration } = job.installSnapshot.meta;
        log.splice(0, log.length, { index: configurationIndex, hash: '', configuration });
      }
      const { cutBackTo } = job;
      while (cutBackTo !== null && (log.at(-1)?.index ?? 0) > cutBackTo) log.pop();
      for (const { kind, index, hash, term, data } of job.append) {
        if (kind !== 'config') continue;
        const configuration = decodeConfiguration(data);
        checkRights(node, index, configuration);
        const before = log.at(-1);
        const own = node.leads() && node.term() === term;
        if (before !== undefined && own) checkWritten(node, before, configuration);
        log.push({ index, hash, configuration });
      }
    },
    excuse: (untilMs) => {
      excusedUntilMs = Math.max(excusedUntilMs, untilMs);
    },
    expectAnew: (peer) => {
      anew.add(peer);
    },
    changes: () => changes,
  };
}
