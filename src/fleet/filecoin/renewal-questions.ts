/** What a renewal asks a Filecoin node. */
import { z } from 'zod';
import type { Daemon } from '#daemons/api.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { createLotusRpc, type LotusRpc, resultOf } from '#daemons/lotus/lotus-rpc.ts';
import type { F3Facts } from './rules/switch-steps.ts';

const tipsetSchema = z.object({ Cids: z.array(z.object({ '/': z.string().max(128) })).max(64) });
const certificateSchema = z.object({ ECChain: z.array(z.object({ Epoch: z.int() })) }).nullable();

function askNode<T>(
  daemon: Daemon,
  signal: AbortSignal,
  work: (rpc: LotusRpc) => Promise<T>,
): Promise<T | null> {
  const endpoint = daemon.endpoint();
  if (endpoint === null) return Promise.resolve(null);
  return withClient(endpoint, (client) => work(createLotusRpc(client, signal)));
}

/** The blocks of its chain at this height. null if it does not answer, or is not that far yet. */
export const readBlocksAt = (
  daemon: Daemon,
  height: number,
  signal: AbortSignal,
): Promise<string[] | null> =>
  askNode(daemon, signal, async (rpc) => {
    const answer = await rpc.ask('Filecoin.ChainGetTipSetByHeight', [height, []], tipsetSchema);
    return resultOf(answer)?.Cids.map((cid) => cid['/']) ?? null;
  });

export const readF3 = (daemon: Daemon, signal: AbortSignal): Promise<F3Facts | null> =>
  askNode(daemon, signal, async (rpc) => {
    const running = await rpc.ask('Filecoin.F3IsRunning', [], z.boolean());
    const latest = await rpc.ask('Filecoin.F3GetLatestCertificate', [], certificateSchema);
    return {
      isRunning: resultOf(running) ?? false,
      finalHeight: resultOf(latest)?.ECChain.at(-1)?.Epoch ?? null,
    };
  });
