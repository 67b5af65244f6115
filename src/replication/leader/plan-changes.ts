/**
 * Commits the changes of a plan, many to a log entry, and records them as events. The right to act
 * is checked before every entry. Each change is a compare-and-set, so a stale plan changes nothing.
 */
import type { CidText, LogIndex, PeerId } from '#base/brand.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { summarized } from '../machine/event-groups.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { type Action, commandOf } from '../plan/action.ts';
import type { Hint } from '../plan/hints.ts';
import type { LeaderContext } from './api.ts';

export type Change = Exclude<Action, Hint>;

export interface ChangeHandlers {
  /** The entry at this index has given these peers one more copy each. */
  readonly onCommitted: (index: LogIndex, takers: readonly PeerId[]) => void;
  /** The pin must be planned again. */
  readonly onUndone: (cid: CidText) => void;
  /** Whether users see the pin. Changes of other pins get no event. */
  readonly isShown: (cid: CidText) => boolean;
}

/** The peers that get a new copy. */
export function takersOfChange(change: Change): readonly PeerId[] {
  if (change.type === 'allocate') return change.peers;
  return change.type === 'reallocate' ? change.added : [];
}

export function* commitChanges(
  context: LeaderContext,
  changes: readonly Change[],
  handlers: ChangeHandlers,
): Procedure {
  const { runtime, limits } = context;
  const outcomes: { change: Change; ok: boolean }[] = [];

  function* commit(group: readonly Change[]): Procedure {
    const undone = (): void => {
      for (const { cid } of group) handlers.onUndone(cid);
    };
    const isPaused = context.paused() && !group.every((change) => 'isAwaited' in change);
    if (!context.mayAct() || isPaused) return undone();
    const commands = group.flatMap((change) => commandOf(change, context.term) ?? []);
    const [only] = commands;
    const command: Command = only && commands.length === 1 ? only : { type: 'batch', commands };
    const outcome = yield* attempt(runtime.call('propose', command));
    const isRefused = outcome.ok ? !outcome.value.ok : outcome.error.code === 'too-large';
    if (isRefused && group.length > 1) {
      // A batch fails as a whole, so one stale change is singled out by halving.
      yield* commit(group.slice(0, group.length >> 1));
      yield* commit(group.slice(group.length >> 1));
    } else if (outcome.ok) {
      const result = outcome.value;
      if (result.ok) handlers.onCommitted(result.index, group.flatMap(takersOfChange));
      // The log may contain a pause that this node has not applied yet.
      else if (result.code === 'conflict') undone();
      for (const change of group) outcomes.push({ change, ok: result.ok });
    } else {
      undone();
      // Losing leadership is not a failure: the next leader plans again.
      if (outcome.error.code !== 'not-leader')
        runtime.failure('a plan was not carried out', outcome.error);
    }
  }

  const groups: Change[][] = [];
  for (let at = 0; at < changes.length; at += limits.entryChanges)
    groups.push(changes.slice(at, at + limits.entryChanges));
  yield* runtime.all(groups.map(commit));
  for (const _ of outcomes) runtime.count('plan_actions');
  const kindOf = ({ change, ok }: (typeof outcomes)[number]) =>
    `${change.type} ${change.reason.code} ${ok}`;
  const shown = outcomes.filter(({ change }) => handlers.isShown(change.cid));
  for (const [{ change, ok }, count] of summarized(shown, kindOf)) {
    const { cid, reason } = change;
    const type = change.type === 'retire' ? 'trim' : change.type;
    const peers = 'peers' in change ? change.peers : undefined;
    runtime.event(`plan-${type}`, { cid, peers, reason, ok, ...count });
  }
}
