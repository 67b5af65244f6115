/**
 * Commits the changes of a plan, many to a log entry, and records them as events. The right to act
 * is checked before every entry. Each change is a compare-and-set, so a stale plan changes nothing.
 */
import type { CidText, LogIndex, Ms, PeerId } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { ActingRight } from '../../consensus/api.ts';
import type { AgentMetrics } from '../../node/telemetry/metrics.ts';
import type { Command, CommandResult } from '../../wire/command.ts';
import type { EmitEvent } from '../../wire/event.ts';
import { summarized } from '../event-groups.ts';
import { type Action, commandOf } from '../plan/action.ts';
import type { Hint } from '../plan/hints.ts';

const entryChangesMax = 250;
const proposeTimeoutMs = 5000;

export type Change = Exclude<Action, Hint>;

export interface PlanChangesDeps {
  readonly metrics: AgentMetrics;
  /** Like `mayAct`, but also null while the cluster is paused. Checked before every change. */
  readonly mayChange: () => ActingRight | null;
  readonly propose: (
    command: Command,
    options: { idempotency: null; timeoutMs: Ms },
  ) => Promise<CommandResult>;
  readonly event: EmitEvent;
}

export interface ChangeHandlers {
  /** The entry at this index has given these peers one more copy each. */
  readonly onCommitted: (index: LogIndex, takers: readonly PeerId[]) => void;
  /** The pin must be planned again. */
  readonly onUndone: (cid: CidText) => void;
  readonly onFailure: (error: unknown) => void;
}

/** The peers that get a new copy. */
export function takersOf(change: Change): readonly PeerId[] {
  if (change.type === 'allocate') return change.peers;
  return change.type === 'reallocate' ? change.added : [];
}

export async function commitChanges(
  changes: readonly Change[],
  deps: PlanChangesDeps & ChangeHandlers,
): Promise<void> {
  const outcomes: { change: Change; ok: boolean }[] = [];

  async function commit(group: readonly Change[]): Promise<void> {
    const undone = (): void => {
      for (const { cid } of group) deps.onUndone(cid);
    };
    // A batch fails as a whole, so one stale change is singled out by halving.
    const inHalves = async (): Promise<void> => {
      await commit(group.slice(0, group.length >> 1));
      await commit(group.slice(group.length >> 1));
    };
    const right = deps.mayChange();
    if (right === null) return undone();
    const commands = group.flatMap((change) => commandOf(change, right.term) ?? []);
    const [only] = commands;
    const command: Command = only && commands.length === 1 ? only : { type: 'batch', commands };
    try {
      const result = await deps.propose(command, {
        idempotency: null,
        timeoutMs: proposeTimeoutMs,
      });
      if (!result.ok && group.length > 1) return await inHalves();
      if (result.ok) deps.onCommitted(result.index, group.flatMap(takersOf));
      // The log may contain a pause that this node has not applied yet.
      else if (result.code === 'conflict') undone();
      for (const change of group) outcomes.push({ change, ok: result.ok });
    } catch (thrown) {
      if (asAgentError(thrown).code === 'too-large' && group.length > 1) return inHalves();
      undone();
      deps.onFailure(thrown);
    }
  }

  const groups: Change[][] = [];
  for (let at = 0; at < changes.length; at += entryChangesMax)
    groups.push(changes.slice(at, at + entryChangesMax));
  await Promise.all(groups.map(commit));
  for (const _ of outcomes) deps.metrics.count('plan_actions');
  const kindOf = ({ change, ok }: (typeof outcomes)[number]) =>
    `${change.type} ${change.reason.code} ${ok}`;
  for (const [{ change, ok }, count] of summarized(outcomes, kindOf)) {
    const { type, cid, reason } = change;
    const peers = 'peers' in change ? change.peers : undefined;
    deps.event(`plan-${type}`, { cid, peers, reason, ok, ...count });
  }
}
