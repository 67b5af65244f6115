/** Reads from a Filecoin node what its agent gossips about the chain. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { type ChainReport, chainUpgradesMax } from '#base/wire/fleet/chain-report.ts';
import { type LotusRpc, resultOf } from '#daemons/lotus/lotus-rpc.ts';
import { markHeights } from './rules/comparison.ts';

const tipsetSchema = z.object({
  Height: z.int().min(0),
  Cids: z.array(z.object({ '/': z.string().max(128) })).min(1),
  Blocks: z.array(z.object({ ParentWeight: z.string().regex(/^\d{1,60}$/) })).catch([]),
});
const peersSchema = z.array(z.object({ ID: z.string() })).nullable();
const paramsSchema = z.object({ ForkUpgradeParams: z.record(z.string(), z.unknown()) });

/** About ten years on mainnet. Lotus gives an upgrade without a date a height beyond that. */
const scheduledEpochsMax = 10_000_000;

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
    const tipset = resultOf(await asked);
    if (tipset === null) continue;
    const cids = tipset.Cids.map((cid) => cid['/']);
    const key = hash('sha256', cids.sort().join()).slice(0, 16);
    const [block] = tipset.Blocks;
    marks.push({ height, key, ...(block && { weight: Number(block.ParentWeight) }) });
  }
  return marks;
}

/** null if the node does not tell. */
export async function readPeerIds(rpc: LotusRpc): Promise<string[] | null> {
  const answer = await rpc.ask('Filecoin.NetPeers', [], peersSchema);
  return answer.type === 'value' ? [...new Set(answer.value?.map(({ ID }) => ID))] : null;
}

/** The heights of the next network upgrades after this epoch; null if the node does not tell. */
export async function readUpgrades(rpc: LotusRpc, epoch: number): Promise<number[] | null> {
  const params = resultOf(await rpc.ask('Filecoin.StateGetNetworkParams', [], paramsSchema));
  if (params === null) return null;
  const heights = Object.entries(params.ForkUpgradeParams)
    .filter(([name]) => /^Upgrade\w+Height$/.test(name))
    .flatMap(([, height]) => (typeof height === 'number' && Number.isInteger(height) ? height : []))
    .filter((height) => height > epoch && height - epoch <= scheduledEpochsMax);
  return [...new Set(heights)].sort((a, b) => a - b).slice(0, chainUpgradesMax);
}
