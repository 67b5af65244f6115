/**
 * Holds back the answer to a write until its content has the minimum of copies, so that the loss of
 * one machine loses nothing that was acknowledged. Every API's write of new content waits here.
 */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { matches, type Rule } from '#base/wire/files/pin-rule.ts';
import { copiesNeeded } from '#cluster/catalog/pins/pin-request.ts';
import { CopiesTimeout, type WantedCopies } from '#replication/copy-waits.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { PinDeps } from './api.ts';

export const stallMs: Ms = 60_000;
/** How long the members get to say whether one of them has a root block. */
const lookupMs: Ms = 2000;

type Deps = Pick<PinDeps, 'stores' | 'waitForCopies'>;

/** What a caller can say about the wait. Without any of it, a write of new content waits. */
export interface Waiting {
  /** false: never wait. true: also for a change of settings, and for content that no member has. */
  readonly wait?: boolean | undefined;
  /** Limits the whole wait, in place of the minute without progress. */
  readonly waitMs?: Ms | undefined;
  /** Ends the wait, and leaves the pin. */
  readonly signal?: AbortSignal | undefined;
}

export interface Awaited {
  readonly cid: CidText;
  readonly min: number;
  readonly on?: Rule | undefined;
}

export interface Copied {
  /** The verified copies at the time of the answer; null if the request did not count them. */
  readonly verified: number | null;
  /** No member has the content whole, so the holders go on looking for it. */
  readonly queued?: true;
}

export const uncounted: Copied = { verified: null };
const queued: Copied = { verified: 0, queued: true };

/** Whether the caller has asked for the wait, and does not leave it to the default. */
export const isDemanded = ({ wait, waitMs }: Waiting): boolean => wait ?? waitMs !== undefined;

/** `min`, or all nodes that the rule allows if those are fewer. A node that is down counts. */
export async function neededCopiesOf(deps: Deps, { min, on }: Awaited): Promise<number> {
  const members = await deps.stores().taggedMembers();
  return copiesNeeded(min, members.filter((one) => isStoring(one.role) && matches(on, one)).length);
}

const limitsOf = ({ waitMs, signal }: Waiting): Partial<WantedCopies> =>
  waitMs === undefined ? { signal, stallMs } : { signal, timeoutMs: waitMs };

/** Whether content that a member has just stored and synced needs more than that copy. */
export const hasCopiesToAwait = async (
  deps: Deps,
  pin: Awaited,
  waiting: Waiting,
): Promise<boolean> =>
  waiting.wait !== false && (isDemanded(waiting) || (await neededCopiesOf(deps, pin)) > 1);

/** For content that a member has just stored and synced. Throws `timeout`. */
export async function awaitStored(
  deps: Deps,
  pin: Awaited & { readonly isSmall: boolean },
  waiting: Waiting,
): Promise<Copied> {
  if (!(await hasCopiesToAwait(deps, pin, waiting)))
    return waiting.wait === false ? uncounted : { verified: 1 };
  const wanted = { cid: pin.cid, min: await neededCopiesOf(deps, pin), isSmall: pin.isSmall };
  return { verified: await deps.waitForCopies({ ...limitsOf(waiting), ...wanted }) };
}

/**
 * What a request that only names a CID answers at once, or null if it must wait. A read asks only
 * the members and their kubos. Whether the one with the root has the rest shows during the wait.
 */
export async function answerWithoutWait(
  deps: Pick<PinDeps, 'reads'>,
  cid: CidText,
  waiting: Waiting,
): Promise<Copied | null> {
  if (waiting.wait === false) return uncounted;
  if (isDemanded(waiting)) return null;
  const [root] = await Promise.allSettled([
    deps.reads.block({ cid, root: cid }, { timeoutMs: lookupMs }),
  ]);
  return root.status === 'fulfilled' ? null : queued;
}

/** For a pin of a CID, after `answerWithoutWait`. Throws `timeout`. */
export async function awaitNamed(deps: Deps, pin: Awaited, waiting: Waiting): Promise<Copied> {
  const verified = await deps.waitForCopies({
    ...limitsOf(waiting),
    cid: pin.cid,
    min: await neededCopiesOf(deps, pin),
    ifMissing: isDemanded(waiting) ? 'arrives' : 'queued',
  });
  return verified === 0 ? queued : { verified };
}

interface Terms {
  readonly bytes: number;
  readonly signal: AbortSignal;
  /** The copies get this time, and a millisecond for each kilobyte. */
  readonly withinMs?: Ms;
}

/** For content that an edit relies on. Throws `unavailable`. */
export async function waitForHolders(
  deps: Deps,
  { cid, min }: Awaited,
  { bytes, signal, withinMs = stallMs }: Terms,
): Promise<void> {
  const waitMs = withinMs + Math.ceil(bytes / 1000);
  await awaitStored(deps, { cid, min, isSmall: true }, { waitMs, signal }).catch((cause) => {
    if (!(cause instanceof CopiesTimeout)) throw cause;
    throw new AgentError('unavailable', `the edit was not made: ${cause.why}`, { cause });
  });
}
