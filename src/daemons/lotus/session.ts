/**
 * What the adapter remembers about one address and token of a Filecoin node. Lotus logs every call
 * that it refuses, with a stack trace, so a refused call is not repeated for a while.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Problem } from '../api.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { type LotusStock, probeHead, takeLotusStock } from './lotus-probe.ts';
import { createLotusRpc, type LotusRpc } from './lotus-rpc.ts';
import { findNonceGaps } from './nonce-gaps.ts';

const stockEveryMs: Ms = 5000;
const gapsEveryMs: Ms = 15_000;
const refusalKeptMs: Ms = 60_000;
const walletRefusalKeptMs: Ms = 600_000;
/** Refused for a read-only token, and if no wallet is the default. */
const walletMethods = new Set(['Filecoin.WalletList', 'Filecoin.WalletDefaultAddress']);

export interface Session {
  /**
   * Makes the one call that decides whether the node answers, before all others. Throws
   * `unauthorized` if it refuses the token.
   */
  open(signal: AbortSignal): Promise<{ rpc: LotusRpc; head: Head }>;
  /** The values that rarely change. */
  stock(rpc: LotusRpc): Promise<LotusStock>;
  nonceGaps(rpc: LotusRpc, stock: LotusStock): Promise<readonly Problem[]>;
}
type Head = Awaited<ReturnType<typeof probeHead>>;

export function createSession(client: DaemonClient): Session {
  let known: { readonly stock: LotusStock; readonly untilMs: Ms } | null = null;
  let gaps: { readonly problems: readonly Problem[]; readonly untilMs: Ms } | null = null;
  let refusal: { readonly error: AgentError; readonly untilMs: Ms } | null = null;
  const refusedCalls = new Map<string, { code: number; text: string; untilMs: Ms }>();

  const sparing = (rpc: LotusRpc): LotusRpc => ({
    need: rpc.need,
    ask: async (method, params, schema) => {
      const last = refusedCalls.get(method);
      if (last !== undefined && performance.now() < last.untilMs)
        return { type: 'refused', code: last.code, text: last.text };
      const answer = await rpc.ask(method, params, schema);
      if (answer.type === 'refused' && walletMethods.has(method))
        refusedCalls.set(method, { ...answer, untilMs: performance.now() + walletRefusalKeptMs });
      return answer;
    },
  });

  return {
    open: async (signal) => {
      if (refusal !== null && performance.now() < refusal.untilMs) {
        const { error } = refusal;
        // Any status shows that it still answers, and this path checks no token.
        await client.status({ path: '/health/livez', signal });
        throw error;
      }
      try {
        const head = await probeHead(createLotusRpc(client, signal));
        return { head, rpc: sparing(createLotusRpc(client, signal)) };
      } catch (error) {
        if (error instanceof AgentError && error.code === 'unauthorized')
          refusal = { error, untilMs: performance.now() + refusalKeptMs };
        throw error;
      }
    },
    stock: async (rpc) => {
      if (known === null || performance.now() >= known.untilMs)
        known = { stock: await takeLotusStock(rpc), untilMs: performance.now() + stockEveryMs };
      return known.stock;
    },
    nonceGaps: async (rpc, { nodeType, wallets }) => {
      if (nodeType !== 'lotus' || wallets === null) return [];
      if (gaps === null || performance.now() >= gaps.untilMs) {
        const addresses = wallets.map(({ address }) => address);
        const problems = await findNonceGaps(rpc, addresses);
        gaps = { problems, untilMs: performance.now() + gapsEveryMs };
      }
      return gaps.problems;
    },
  };
}
