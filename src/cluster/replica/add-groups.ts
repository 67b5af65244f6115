/** Proposes the adds that are waiting as one entry, while the entry before it is committed. */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createBatcher, type Waiting } from '#base/system/batcher.ts';
import {
  addsMax,
  type Command,
  type CommandResult,
  type Envelope,
} from '#base/wire/cluster/command.ts';
import { type Add, type AddsValue, pinsOf, usualResult } from '#base/wire/files/adds-command.ts';

export interface DueAdd {
  readonly add: Add;
  readonly deadlineMs: Ms;
}

export type Send = (
  command: Command,
  idempotency: Envelope['idempotency'],
  deadlineMs: Ms,
) => Promise<CommandResult>;

type Member = Waiting<DueAdd, CommandResult>;

/** An add of a pin that is in the group already waits for the next one. */
function choose(waiting: Member[]): [Member[], Member[]] {
  const pins = new Set<CidText>();
  const group: Member[] = [];
  const rest: Member[] = [];
  for (const member of waiting) {
    const cids = pinsOf(member.item.add);
    const fits = group.length < addsMax && !cids.some((cid) => pins.has(cid));
    (fits ? group : rest).push(member);
    for (const cid of cids) pins.add(cid);
  }
  return [group, rest];
}

export function createAddGroups(
  send: Send,
  monoMs: () => Ms,
  queuedTooLong: () => AgentError,
): (add: DueAdd) => Promise<CommandResult> {
  async function sendTogether(group: readonly Member[]): Promise<void> {
    const [first] = group;
    if (first === undefined) return;
    const deadlineMs = Math.min(...group.map(({ item }) => item.deadlineMs));
    if (group.length === 1) {
      const { commands, idempotency } = first.item.add;
      return first.resolve(await send({ type: 'batch', commands }, idempotency, deadlineMs));
    }
    const adds = group.map(({ item }) => item.add);
    const result = await send({ type: 'adds', adds }, null, deadlineMs);
    for (const [at, { item, resolve }] of group.entries()) {
      const own = result.ok ? (result.value as AddsValue).results[at] : result;
      resolve(own ?? usualResult(item.add, result.index));
    }
  }

  /** A group that does not fit into an entry is refused before it is sent, and then halved. */
  async function sendAll(group: readonly Member[]): Promise<void> {
    try {
      await sendTogether(group);
    } catch (thrown) {
      if (group.length > 1 && thrown instanceof AgentError && thrown.code === 'too-large') {
        const half = Math.ceil(group.length / 2);
        await Promise.all([sendAll(group.slice(0, half)), sendAll(group.slice(half))]);
      } else for (const { reject } of group) reject(thrown);
    }
  }

  function isDue({ item, reject }: Member): boolean {
    if (monoMs() < item.deadlineMs) return true;
    reject(queuedTooLong());
    return false;
  }

  return createBatcher({ choose, run: (group) => sendAll(group.filter(isDue)) });
}
