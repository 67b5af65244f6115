/** Asks the agent to restart into a staged release, and waits for the outcome. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { stopTurnMsMax } from '#base/wire/fleet/operation-command.ts';
import type { Reason } from '#fleet/operations/api.ts';
import type { UpdateRequest } from '#fleet/operations/update/api.ts';
import {
  isRunning,
  readState,
  type Staged,
  type UpdateOutcome,
} from '#fleet/operations/update/state.ts';
import { passes } from '../client/poll.ts';
import { ExitError, type ExitName } from '../exit-code.ts';
import { beginUpdate } from './local-agent.ts';

const pollMs: Ms = 500;
/** How long a supervisor may take to start an agent that was killed. */
const goneMsMax: Ms = 15_000;

/** The reasons against an update that do not pass with time, with their remedies. */
const lasting: Readonly<Record<string, readonly [ExitName, string]>> = {
  rejected: ['conflict', '--retry on a voting member tries it again'],
  paused: ['not now', 'resume it, or pass --force'],
  writes: ['not now', 'add a worker or room, set update.allowDowntime, or pass --force'],
  'two-voters': ['not now', 'add a witness, set update.allowDowntime, or pass --force'],
};

export const reasonsText = (reasons: readonly Reason[]): string =>
  reasons.map(({ detail }) => detail).join('; ');

export function refuseIfLasting(reasons: readonly Reason[]): void {
  for (const { code, detail } of reasons) {
    const [exit, remedy] = lasting[code] ?? [];
    if (exit !== undefined) throw new ExitError(exit, `${detail}; ${remedy}`);
  }
}

/** The reasons against an update now. A failure to ask the agent is one of them. */
export const reasonsAgainst = (data: string, request: UpdateRequest): Promise<readonly Reason[]> =>
  beginUpdate(data, request).catch((thrown: unknown) => {
    if (!passes(thrown)) throw thrown;
    return [{ code: 'unavailable', detail: errorText(thrown) }];
  });

function hasBegun(data: string, { run }: Staged): boolean {
  const state = readState(data);
  return state?.attempt?.run === run || state?.last?.run === run;
}

export async function awaitTurn(
  data: string,
  staged: Staged,
  how: { request: UpdateRequest; waitMs: Ms; say: (text: string) => void },
): Promise<void> {
  const endMs = performance.now() + how.waitMs;
  const told = new Set<string>();
  for (;;) {
    const reasons = await reasonsAgainst(data, how.request);
    // The restart may cut off the answer.
    if (reasons.length === 0 || hasBegun(data, staged)) return;
    refuseIfLasting(reasons);
    const text = reasonsText(reasons);
    if (performance.now() >= endMs) throw new ExitError('not now', `no turn to restart: ${text}`);
    const codes = reasons.map(({ code }) => code).join();
    if (!told.has(codes)) how.say(`waiting: ${text}`);
    told.add(codes);
    await wait(pollMs * (1 + Math.random()));
  }
}

export async function awaitOutcome(data: string, staged: Staged): Promise<UpdateOutcome> {
  const endMs = performance.now() + stopTurnMsMax + staged.readyMs + staged.settleMs;
  let seenMs = performance.now();
  while (performance.now() < endMs) {
    const { last, attempt } = readState(data) ?? {};
    if (last?.run === staged.run) return last;
    if (attempt && isRunning(attempt.owner)) seenMs = performance.now();
    if (performance.now() - seenMs > goneMsMax)
      throw new ExitError(
        'outcome unknown',
        'the agent ended during the update; its next start records the outcome as an event',
      );
    await wait(pollMs / 5);
  }
  throw new ExitError('outcome unknown', 'the agent is not ready after the update; see its log');
}
