/**
 * The leader's round that releases what shares hold: everything once a share has ended, and the pin
 * that it was taken from once its own is verified. A refused change is tried in the next round.
 */
import type { CidText } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type ShareRow, shareRows } from '#base/wire/files/share.ts';
import type { Row } from '#base/wire/row.ts';
import { release } from '#cluster/catalog/pins/holds.ts';
import { localRead } from '../../pins/api.ts';
import { pinCountOf } from '../../pins/changes.ts';
import { pinNow } from '../../pins/listing.ts';
import { createTryCommit, deletionWallMs, mayRelease } from '../../pins/release-rounds.ts';
import type { RoundEnd } from '../../pins/rounds.ts';
import { supersedes } from '../../pins/rules.ts';
import type { PublishDeps } from '../api.ts';
import { hasEnded } from './rules.ts';
import { allShares } from './shares.ts';

async function planRelease(deps: PublishDeps, cids: CidText[]): Promise<SimpleCommand[]> {
  const { value: held } = await deps.query('holds.get', { cids }, localRead);
  const ofPins = await pinCountOf(deps);
  return held.flatMap((holds) => release(holds, { isShare: true, ofPins }));
}

async function planShare(deps: PublishDeps, row: Row<ShareRow>): Promise<SimpleCommand[]> {
  const { id, value: share, version } = row;
  const { cid, sourceCid } = share;
  if (hasEnded(share, deletionWallMs(deps))) {
    const cids = sourceCid === null ? [cid] : [cid, sourceCid];
    return [shareRows.remove(id, version), ...(await planRelease(deps, cids))];
  }
  if (sourceCid === null) return [];
  const own = await pinNow(deps, cid);
  if (!supersedes(own, await pinNow(deps, sourceCid))) return [];
  const settled = shareRows.put(id, { ...share, sourceCid: null }, version);
  return [settled, ...(await planRelease(deps, [sourceCid]))];
}

export async function releaseShares(deps: PublishDeps): Promise<RoundEnd> {
  if (!deps.leader().acting) return 'repeat';
  const tryCommit = createTryCommit(deps);
  const rows = await allShares(deps, localRead);
  for (const row of rows) {
    const commands = await planShare(deps, row);
    if (commands.length === 0) continue;
    if (!(await mayRelease(deps))) return 'repeat';
    await tryCommit(commands);
  }
  return rows.length === 0 ? 'rest' : 'repeat';
}
