/**
 * Finds the pins that a peer has given up and its kubo still fetches. The official builds of
 * ipfs-cluster 1.1 can't cancel a call through a Unix socket, unlike those of
 * `scripts/install-daemons`. Such a call keeps a slot of the peer and kubo's pin lock until the
 * peer restarts.
 */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { outdatedEverywhere, type Problem } from '../api.ts';
import { type Endpoint, withClient } from '../daemon-client.ts';
import { rpc } from '../kubo/kubo-rpc.ts';
import { socketOf } from '../listen-address.ts';

const askMsMax: Ms = 5000;
const commandsSchema = z.array(
  z.object({
    Command: z.string(),
    Active: z.boolean(),
    Args: z.array(z.string()).nullish(),
    Options: z.object({ progress: z.unknown(), name: z.unknown() }).partial().nullish(),
  }),
);

/** The CIDs that kubo is pinning in the peer's way. The agent's own pins have a name. */
async function pinningIn(kubo: Endpoint): Promise<Set<string>> {
  const ask = { ...rpc('diag/cmds', AbortSignal.timeout(askMsMax)), bytesMax: Infinity };
  // kubo's own probe reports why it does not answer.
  const all = await withClient(kubo, (client) => client.json(commandsSchema, ask)).catch(() => []);
  const running = all.filter(
    ({ Command, Active, Options }) =>
      Active && Command === 'pin/add' && Options?.progress === true && !Options.name,
  );
  return new Set(running.flatMap(({ Args }) => Args ?? []));
}

/** The returned function takes the peer's running pins at each probe. */
export function createAbandonWatch(kubo: () => Endpoint | null) {
  let watched = new Set<string>();
  let suspects: string[] = [];
  return async (pinning: readonly string[]): Promise<Problem[]> => {
    const endpoint = kubo();
    const left = [...watched].filter((cid) => !pinning.includes(cid));
    const mayHang = left.length > 0 && endpoint !== null && socketOf(endpoint.url) !== null;
    const running = mayHang ? await pinningIn(endpoint) : new Set();
    // kubo takes a moment to end a call that was cancelled.
    const abandoned = suspects.find((cid) => left.includes(cid) && running.has(cid));
    suspects = left.filter((cid) => running.has(cid));
    watched = new Set([...pinning, ...suspects]);
    const text = `only a restart ends its call to kubo for the removed pin ${abandoned}`;
    return abandoned === undefined ? [] : [{ code: outdatedEverywhere, text }];
  };
}
