/**
 * Feeds systemd's watchdog, which restarts an agent whose main thread hangs. The agent arms it
 * itself, and not the unit. So a start, a migration and an older release never trip it.
 */
import type { Ms } from '../brand.ts';
import { AgentError } from '../error.ts';
import { createReconcileLoop } from './reconcile-loop.ts';
import { tryRun } from './run.ts';

/** It takes the place of `NOTIFY_SOCKET`, through which kubo would report the unit as stopping. */
export const watchdogVariable = 'BELLWETHER_WATCHDOG_SOCKET';

const silenceMsMax: Ms = 40_000;
const periodMs: Ms = 5000;
const notifyMsMax: Ms = 10_000;

/** Returns the function that disarms it. Without the variable, it does nothing. */
export function startWatchdog(env: NodeJS.ProcessEnv): () => Promise<void> {
  const socket = env[watchdogVariable];
  if (!socket) return async () => undefined;
  // Node has no datagram sockets in the file system.
  const arm = (ms: Ms) =>
    tryRun('systemd-notify', [`WATCHDOG_USEC=${ms * 1000}`, 'WATCHDOG=1'], {
      env: { NOTIFY_SOCKET: socket },
      timeoutMs: notifyMsMax,
    });
  const loop = createReconcileLoop({
    name: 'feed-watchdog',
    periodMs,
    run: async () => {
      const { failure } = await arm(silenceMsMax);
      if (failure !== null) throw new AgentError('unavailable', `systemd-notify: ${failure}`);
    },
    // The registry of loops makes lasting failures a health reason.
    onFailure: () => undefined,
  });
  loop.start();
  loop.trigger();
  return async () => {
    await loop.stop();
    await arm(0);
  };
}
