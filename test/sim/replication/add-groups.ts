/**
 * Proposes the adds that wait at one node as one entry, and checks each add's own result. Unlike
 * the agent, it also puts two adds of one pin into an entry, which the catalog must tell apart.
 */
import type { CidText } from '#base/brand.ts';
import type { CommandResult } from '#base/wire/cluster/command.ts';
import { type Add, type AddsValue, pinsOf, usualResult } from '#base/wire/files/adds-command.ts';
import type { Fleet } from './fleet.ts';
import type { ReplicaProcess } from './replica-process.ts';

/** Gets null if the outcome is unknown. */
export type Proposed = (result: CommandResult | null) => void;

export type ProposeInGroup = (
  at: ReplicaProcess,
  commands: Add['commands'],
  done: Proposed,
) => void;

interface Member {
  readonly add: Add;
  readonly done: Proposed;
}

const gatherMs = 2;

export function createSimAddGroups({ world }: Fleet): ProposeInGroup {
  const waiting = new Map<ReplicaProcess, Member[]>();

  function settle(members: readonly Member[], entry: CommandResult | null): void {
    const changed = new Set<CidText>();
    for (const [at, { add, done }] of members.entries()) {
      const own = entry?.ok ? (entry.value as AddsValue).results[at] : entry;
      const result = own ?? (entry && usualResult(add, entry.index));
      const isDoomed = add.commands.some(
        (one) => one.type === 'pin.put' && one.expectedVersion === 1,
      );
      if (result?.ok && isDoomed) world.fail('refusal-hidden', `${pinsOf(add)} was acknowledged`);
      for (const cid of result?.ok ? pinsOf(add) : []) {
        if (changed.has(cid))
          world.fail('version-shared', `two changes of ${cid} have one version`);
        changed.add(cid);
      }
      done(result);
    }
  }

  return (at, commands, done) => {
    const members = waiting.get(at) ?? [];
    waiting.set(at, members);
    if (members.push({ add: { idempotency: null, commands }, done }) > 1) return;
    world.queue.in(gatherMs, () => {
      waiting.delete(at);
      const adds = members.map(({ add }) => add);
      at.propose({ type: 'adds', adds }, (entry) => settle(members, entry));
    });
  };
}
