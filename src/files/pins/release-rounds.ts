/**
 * What the leader's rounds that release pins share. They keep no state, so a restart or a new
 * leader goes on from the rows. A change that is refused is tried again in the next round.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type CatalogWriter, plainWrite } from './api.ts';
import { proposerOf } from './changes.ts';

/** Resolves with the entry's index, or null if it was refused. */
export type TryCommit = (commands: SimpleCommand[]) => Promise<LogIndex | null>;

/** For one round. Once the guard has refused a removal, no further one is proposed. */
export function createTryCommit(deps: CatalogWriter): TryCommit {
  let isGuarded = false;
  return async (commands) => {
    if (isGuarded && commands.some(({ type }) => type === 'pin.rm')) return null;
    try {
      const result = await proposerOf(deps, plainWrite)({ type: 'batch', commands }, 1);
      return result.ok ? result.index : null;
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      isGuarded = true;
      return null;
    }
  };
}

export const mayRelease = async (deps: CatalogWriter): Promise<boolean> =>
  deps.leader().acting && (await deps.operations.paused()) === null;

/**
 * The time to compare an expiry with before content is deleted. Both this node's clock and a
 * majority of the voters' clocks have reached it, so one fast clock deletes nothing early.
 */
export const deletionWallMs = (deps: Pick<CatalogWriter, 'reachedWallMs'>): Ms =>
  Math.min(Date.now(), deps.reachedWallMs());
