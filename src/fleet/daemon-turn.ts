/**
 * Acts on a daemon under the stop reservation, so that no other member restarts or updates
 * meanwhile. The turn ends when the daemon serves again, has failed, or the time is up.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../base/brand.ts';
import type { DaemonView } from '../daemons/api.ts';
import type { Daemons } from '../daemons/local-daemons.ts';
import { readinessOf } from '../daemons/readiness.ts';
import type { Operations } from '../operations/api.ts';
import type { DaemonRequest } from '../wire/daemon-message.ts';

const pollMs: Ms = 200;

export function actInTurn(
  daemons: Pick<Daemons, 'one'>,
  { daemon: type, action, force, timeoutMs }: Extract<DaemonRequest, { type: 'act' }>,
  inTurn: Operations['inTurn'],
): Promise<DaemonView> {
  const daemon = daemons.one(type);
  const endMs = performance.now() + timeoutMs;
  const isOver = (view: DaemonView): boolean =>
    view.state !== 'running' || readinessOf(view, daemons.one('ipfs').view()).ready;
  return inTurn(timeoutMs, async () => {
    await daemon.ask(action, { force, timeoutMs });
    while (!isOver(daemon.view()) && performance.now() < endMs) await wait(pollMs);
    return daemon.view();
  });
}
