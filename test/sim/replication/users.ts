/**
 * Simulated users. They add files and folders that share blocks, add removed content again, pin the
 * parts of a folder before they remove it, pin content that nobody has, and change the numbers of
 * copies, the pins' rules and the nodes' tags.
 */

import type { CidText } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import type { TakersAnswer } from '#base/wire/cluster/node-message.ts';
import type { Add } from '#base/wire/files/adds-command.ts';
import type { AddEnd } from '#replication/holder/api.ts';
import {
  firstAllocation,
  firstPeersOf,
  isAllocationRefused,
} from '#replication/plan/first-allocation.ts';
import { isStoring } from '#replication/plan/observed.ts';
import { contentPrefix } from '../oracle.ts';
import { createSimAddGroups, type Proposed } from './add-groups.ts';
import type { Fleet } from './fleet.ts';
import { statePrefix } from './model-folders.ts';
import type { ReplicaProcess } from './replica-process.ts';
import { randomRule, randomTagging } from './rule-changes.ts';

const pinsMax = 14;
const noTakers: TakersAnswer = { term: 0, takers: [] };

type PinPut = Extract<SimpleCommand, { type: 'pin.put' }>;

export interface Users {
  /** One random action. */
  act(): void;
  remove(cid: CidText): void;
  /** Content whose copy may stay without a pin, because an add of it had no known outcome. */
  readonly unsettled: ReadonlySet<CidText>;
  adds(): number;
}

export function createUsers(fleet: Fleet, prng: Prng): Users {
  const { world, contents, checks } = fleet;
  const unsettled = new Set<CidText>();
  const removed: CidText[] = [];
  let made = 0;
  let adds = 0;
  const proposeInGroup = createSimAddGroups(fleet);
  const hasRules = prng.chance(0.4);

  const pinned = (): CidText[] =>
    [...fleet.pins.all().keys()].filter((cid) => !cid.startsWith(statePrefix));
  const newCid = (): CidText => `${contentPrefix}${prng.hex(1)}n${made++}`;

  function anyProcess(): ReplicaProcess | null {
    const nodes = world.nodes.filter(
      (node) => node.admitted && node.state() === 'running' && isStoring(node.certificate.role),
    );
    return nodes.length === 0 ? null : fleet.processOf(prng.pick(nodes).id);
  }

  function newContent(parts: readonly CidText[]): CidText {
    const cid = newCid();
    const own = Array.from({ length: prng.int(3) }, newCid);
    contents.set(cid, [...new Set([cid, ...own, ...parts.flatMap((p) => contents.get(p) ?? [])])]);
    return cid;
  }

  function pinPut(cid: CidText, isAdd: boolean): PinPut {
    const min = prng.pick([1, 1, 2, 2, 3]);
    const blocks = isAdd ? (contents.get(cid)?.length ?? 1) : null;
    const policy = { name: '', min, max: min + prng.int(2), labels: {}, expiresAtMs: null };
    const bytes = blocks === null ? null : blocks * 1000;
    const rule = hasRules && prng.chance(0.4) && { on: [...randomRule(world, prng)] };
    return { type: 'pin.put', cid, bytes, blocks, ...policy, ...rule, expectedVersion: null };
  }

  function propose(command: Command): void {
    anyProcess()?.propose(command, () => undefined);
  }

  /** Proposes the pin with its allocation, and again without it if only that was refused. */
  function proposeAdd(at: ReplicaProcess, commands: Add['commands'], done: Proposed): void {
    proposeInGroup(at, commands, (result) => {
      if (result !== null && isAllocationRefused(result))
        proposeInGroup(at, commands.slice(0, 1), done);
      else done(result);
    });
  }

  /** As the agent does it: store and push, announce to the holder, release the claim, propose. */
  function addAt(at: ReplicaProcess, cid: CidText, { term, takers }: TakersAnswer): void {
    const begunMs = world.queue.nowMs();
    const wasSettled = !unsettled.has(cid);
    unsettled.add(cid);
    // An old version makes the catalog refuse the pin.
    const pin = { ...pinPut(cid, true), ...(prng.chance(0.05) && { expectedVersion: 1 }) };
    const holders = [at.node.id];
    // A node that has had its share allocates the copies elsewhere.
    const preferred = prng.chance(0.7) ? holders : [];
    const wanted = {
      ...pin,
      bytes: pin.bytes ?? 0,
      holders,
      preferred,
      scoreOf: () => prng.float(),
    };
    const tagged = takers.map((one) => ({ ...one, name: one.peer, tags: fleet.tagsOf(one.peer) }));
    const peers = firstPeersOf(tagged, wanted);
    for (const peer of peers) if (peer !== at.node.id) fleet.processOf(peer)?.store.takePushed(cid);

    function onResult(result: CommandResult | null): void {
      const type = result?.ok ? 'committed' : 'refused';
      const end: AddEnd = result ? { type, index: result.index } : { type: 'unknown' };
      at.holder.post({ type: 'add-ended', cids: [cid], end });
      if (!result?.ok) return;
      adds += 1;
      at.store.endLeaseOfAdd(cid);
      checks.onAcknowledged(at.node, cid, { index: result.index, begunMs });
      if (wasSettled) unsettled.delete(cid);
    }

    at.store.add(cid, (stored) => {
      if (!stored.ok) return;
      at.holder.post({ type: 'add-stored', roots: [{ cid, isNew: stored.value }] });
      at.store.unclaimAdded(cid);
      const allocation = peers.length > 0 ? [firstAllocation(cid, peers, term)] : [];
      // The list of takers, and its leader's term, may be long out of date by then.
      const delayMs = prng.chance(0.3) ? prng.range(0, 600) : 0;
      world.queue.in(delayMs, () => proposeAdd(at, [pin, ...allocation], onResult));
    });
  }

  function add(cid: CidText): void {
    const at = anyProcess();
    // Without a list, the leader allocates in an entry of its own.
    if (prng.chance(0.3) && at !== null) addAt(at, cid, noTakers);
    else at?.askForTakers((list) => addAt(at, cid, list.ok ? list.value : noTakers));
  }

  function remove(cid: CidText): void {
    if (contents.has(cid)) removed.push(cid);
    propose({ type: 'pin.rm', cid, expectedVersion: null });
  }

  function splitFolder(): void {
    const part = newContent([]);
    const folder = newContent([part]);
    add(folder);
    world.queue.in(prng.range(200, 2000), () => {
      propose(pinPut(part, false));
      world.queue.in(prng.range(50, 300), () => remove(folder));
    });
  }

  function act(): void {
    const present = pinned();
    const known = present.filter((cid) => contents.has(cid));
    const kind = prng.int(20);
    if (hasRules && prng.chance(0.2)) propose(randomTagging(world, prng));
    if (present.length >= pinsMax || (kind < 3 && present.length > 0)) {
      const cid = prng.pick(present);
      remove(cid);
      if (contents.has(cid) && prng.chance(0.3)) world.queue.in(prng.range(0, 100), () => add(cid));
    } else if (kind < 9 && known.length > 0) propose(pinPut(prng.pick(known), false));
    else if (kind < 11 && removed.length > 0) add(prng.pick(removed));
    else if (kind < 12 && known.length > 0) add(prng.pick(known));
    else if (kind < 14 && known.length > 0) add(newContent([prng.pick(known)]));
    else if (kind < 15) splitFolder();
    else if (kind < 16) propose(pinPut(newCid(), false));
    else for (let burst = prng.pick([1, 1, 1, 6]); burst > 0; burst--) add(newContent([]));
  }

  return { act, remove, unsettled, adds: () => adds };
}
