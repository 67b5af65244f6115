/**
 * The provider hints of the Pinning Service API. If this node has a kubo, clients are told its
 * addresses and it dials theirs, so that content arrives without a search. Both are best effort.
 */

import { type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import { connectTo, kuboAddresses } from '#daemons/kubo/kubo-rpc.ts';
import type { PinDeps } from '../api.ts';
import { runningKubo } from '../running-kubo.ts';

const delegatesMax = 20;
const keptMs = 30_000;
const askMsMax = 2000;
const dialMsMax = 15_000;
const dialsMax = 40;

export interface ProviderHints {
  delegates(): Promise<string[]>;
  /** Dials in the background. */
  dial(origins: readonly string[]): void;
}

export function createProviderHints(deps: PinDeps): ProviderHints {
  let known: { readonly atMs: number; readonly addresses: Promise<string[] | null> } | null = null;
  let dials = 0;

  /** Returns null without a kubo, or if the call fails. */
  async function withKubo<T>(work: (client: DaemonClient) => Promise<T>): Promise<T | null> {
    const endpoint = runningKubo(deps);
    if (endpoint === null) return null;
    return withClient(endpoint, work).catch(() => null);
  }

  return {
    async delegates() {
      const atMs = performance.now();
      if (known === null || atMs - known.atMs > keptMs)
        known = {
          atMs,
          addresses: withKubo((client) => kuboAddresses(client, AbortSignal.timeout(askMsMax))),
        };
      const addresses = (await known.addresses)?.slice(0, delegatesMax) ?? [];
      // The API demands a delegate. This one has no address, so no client dials it.
      return addresses.length > 0 ? addresses : [`/p2p/${deps.mesh()?.peerId}`];
    },
    dial(origins) {
      // One call each, because kubo refuses a whole list for one bad address.
      for (const origin of origins.slice(0, dialsMax - dials)) {
        dials += 1;
        void withKubo((client) =>
          connectTo(client, [origin], AbortSignal.timeout(dialMsMax)),
        ).finally(() => {
          dials -= 1;
        });
      }
    },
  };
}
