/** Carries out an operator's request in a turn, and answers once the daemon serves or fails. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import type { DaemonRequest } from '#base/wire/fleet/daemon-message.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Restarts } from './restarts.ts';

const pollMs: Ms = 200;
const reason = 'an operator asked for its restart';

export async function actInTurn(
  daemons: Pick<Daemons, 'one'>,
  { daemon: type, action, force, timeoutMs }: Extract<DaemonRequest, { type: 'act' }>,
  restarts: Pick<Restarts, 'inTurn' | 'isBack'>,
): Promise<DaemonView> {
  const daemon = daemons.one(type);
  async function whileDown(): Promise<void> {
    const endMs = performance.now() + timeoutMs;
    await daemon.ask(action, { force, timeoutMs });
    const doneMs = performance.now();
    const isOver = (): boolean =>
      daemon.view().state !== 'running' || restarts.isBack(daemon.type, performance.now() - doneMs);
    while (!isOver() && performance.now() < endMs) await wait(pollMs);
  }
  await restarts.inTurn(daemon.type, { reason, whileDown, sparesLast: !force });
  return daemon.view();
}
