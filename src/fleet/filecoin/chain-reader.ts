/** Reads from a Filecoin node what its agent gossips about the chain. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { type LotusRpc, resultOf } from '../../daemons/lotus/lotus-rpc.ts';
import type { ChainReport } from '../../wire/chain-report.ts';
import { markHeights } from './rules/comparison.ts';

const tipsetSchema = z.object({
  Height: z.int().min(0),
  Cids: z.array(z.object({ '/': z.string().max(128) })).min(1),
});

export async function readGenesis(rpc: LotusRpc): Promise<string | null> {
  const tipset = resultOf(await rpc.ask('Filecoin.ChainGetGenesis', [], tipsetSchema));
  return tipset?.Cids[0]?.['/'] ?? null;
}

/** All marks are ancestors of one head, even if the chain is reorganised meanwhile. */
export async function readMarks(
  rpc: LotusRpc,
  alsoAt: number | null,
): Promise<ChainReport['marks']> {
  const head = resultOf(await rpc.ask('Filecoin.ChainHead', [], tipsetSchema));
  if (head === null) return [];
  const marks: ChainReport['marks'] = [];
  const heights = new Set(markHeights(head.Height));
  if (alsoAt !== null && alsoAt <= head.Height) heights.add(alsoAt);
  for (const height of heights) {
    const asked = rpc.ask('Filecoin.ChainGetTipSetByHeight', [height, head.Cids], tipsetSchema);
    const cids = resultOf(await asked)?.Cids.map((cid) => cid['/']);
    if (cids) marks.push({ height, key: hash('sha256', cids.sort().join()).slice(0, 16) });
  }
  return marks;
}
