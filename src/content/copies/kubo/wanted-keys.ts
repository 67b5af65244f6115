/**
 * Finds the blocks that a collection in kubo must spare although no pin covers them. The block
 * table may not have them: a user may have put them there, or kubo may have fetched part of a DAG.
 */

import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { pagesAfter } from '#base/system/pages.ts';
import { openUserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { pinPageMax } from '../../api.ts';
import { type BlockKey, blockKey, matchesKey, rawCode, wantedCid } from '../../ipld/cid-text.ts';
import { linksOf } from '../../ipld/dag.ts';
import { createDagWalk, type DagLink } from '../../ipld/dag-walk.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import { keysPerPage } from '../../stores/kubo/table-queries.ts';
import type { PinTable } from '../pin-table.ts';

/** An invalid block has no links. Its pin fails with the reason. */
function validLinks(cid: CID, bytes: Uint8Array): DagLink[] {
  try {
    return linksOf(cid, bytes);
  } catch {
    return [];
  }
}

/** The blocks below these roots, as far as kubo has them. */
async function* keysBelow(
  kubo: KuboApi,
  pages: Iterable<readonly CidText[]>,
  signal: AbortSignal,
): AsyncGenerator<BlockKey[]> {
  const keys: BlockKey[] = [];
  for (const page of pages) {
    for (const root of page.flatMap((cid) => wantedCid(cid) ?? [])) {
      const walk = createDagWalk(root);
      try {
        for await (const { cid } of walk.steps(signal)) {
          const bytes = cid.code === rawCode ? null : await kubo.block(cid);
          if (cid.code === rawCode || bytes !== null) keys.push(blockKey(cid));
          if (keys.length === keysPerPage) yield keys.splice(0);
          if (bytes === null || !(await matchesKey(blockKey(cid), bytes))) continue;
          walk.descend(validLinks(cid, bytes));
        }
      } catch (thrown) {
        // Such a pin can never be completed, and must not prevent every collection.
        if (asAgentError(thrown).code !== 'too-large') throw thrown;
      }
    }
  }
  yield keys;
}

export function wantedKeys(
  kubo: KuboApi,
  table: Pick<PinTable, 'unfinished'>,
  signal: AbortSignal,
): AsyncGenerator<BlockKey[]> {
  const pages = pagesAfter<CidText>((after) => table.unfinished(after, pinPageMax));
  return keysBelow(kubo, pages, signal);
}

/** ipfs-cluster removes users' pins too, and the agent needs seconds to make them again. */
export async function* keysOfLostUserPins(
  kubo: KuboApi,
  dataFolder: string,
  signal: AbortSignal,
): AsyncGenerator<BlockKey[]> {
  const lost = new Set(openUserPinFile(dataFolder).users.keys());
  if (lost.size > 0) await kubo.eachPin((cid) => lost.delete(cid));
  if (lost.size > 0) yield* keysBelow(kubo, [[...lost]], signal);
}
