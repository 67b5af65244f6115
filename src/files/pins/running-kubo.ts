/** Finds this machine's kubo for the operations that can use one. */
import type { Endpoint } from '#daemons/daemon-client.ts';
import type { PinDeps } from './api.ts';

export function runningKubo(deps: Pick<PinDeps, 'daemons'>): Endpoint | null {
  const kubo = deps.daemons.one('ipfs');
  return kubo.view().state === 'running' ? kubo.endpoint() : null;
}
