/** The wallets of a Filecoin node, as `daemon status` shows them. */
import { z } from 'zod';
import type { Daemon } from '#api/client/index.ts';
import { walletsMax } from '#daemons/lotus/lotus-probe.ts';

const walletsSchema = z.array(
  z.object({ address: z.string(), balance: z.string(), default: z.boolean() }),
);

function walletsIn(fact: unknown): z.infer<typeof walletsSchema> | null {
  try {
    return walletsSchema.parse(JSON.parse(String(fact)));
  } catch {
    return null;
  }
}

export function walletLines({ type, finding }: Pick<Daemon, 'type' | 'finding'>): string[] {
  if (type !== 'lotus' || finding?.facts.wallets === undefined) return [];
  const wallets = walletsIn(finding.facts.wallets);
  if (wallets === null) return ['unavailable; listing them takes a token that may write'];
  if (wallets.length === 0) return ['none'];
  const lines = wallets.map(
    (one) => `${one.address}: ${one.balance}${one.default ? ' (default)' : ''}`,
  );
  if (lines.length < walletsMax) return lines;
  return [...lines, `at most ${walletsMax} are shown; 'lotus wallet list' shows all`];
}
