/** Waits until content that a write relies on has its minimum of copies. */
import type { CidText, Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { copiesNeeded } from '../catalog/pin-request.ts';
import { CopiesTimeout } from '../replication/copy-waits.ts';
import { isStoring } from '../replication/plan/observed.ts';
import type { PinDeps } from './api.ts';

interface Terms {
  readonly bytes: number;
  readonly signal: AbortSignal;
  /** The copies get this time, and a millisecond for each kilobyte. */
  readonly withinMs?: Ms;
}

/** A cluster with fewer nodes than `min` has a copy on each. Throws `unavailable`. */
export async function waitForHolders(
  deps: Pick<PinDeps, 'stores' | 'waitForCopies'>,
  { cid, min }: { readonly cid: CidText; readonly min: number },
  { bytes, signal, withinMs = 60_000 }: Terms,
): Promise<void> {
  const members = await deps.stores().taggedMembers();
  const needed = copiesNeeded(min, members.filter(({ role }) => isStoring(role)).length);
  const timeoutMs = withinMs + Math.ceil(bytes / 1000);
  await deps
    .waitForCopies({ cid, min: needed, isSmall: true, timeoutMs, signal })
    .catch((cause) => {
      if (!(cause instanceof CopiesTimeout)) throw cause;
      throw new AgentError('unavailable', `the edit was not made: ${cause.why}`, { cause });
    });
}
