/**
 * Finds the blocks in kubo that unfinished pins need. The block table may not have them yet: a user
 * may have put them there, or kubo may have fetched a part of the DAG.
 */

import type { CID } from 'multiformats/cid';
import type { CidText } from '../../../base/brand.ts';
import { asAgentError } from '../../../base/error.ts';
import { pagesAfter } from '../../../system/pages.ts';
import { pinPageMax } from '../../api.ts';
import { type BlockKey, blockKey, matchesKey, rawCode, wantedCid } from '../../formats/cid-text.ts';
import { linksOf } from '../../formats/dag.ts';
import { createDagWalk, type DagLink } from '../../formats/dag-walk.ts';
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

export async function* wantedKeys(
  kubo: KuboApi,
  table: Pick<PinTable, 'unfinished'>,
  signal: AbortSignal,
): AsyncGenerator<BlockKey[]> {
  const keys: BlockKey[] = [];
  for (const page of pagesAfter<CidText>((after) => table.unfinished(after, pinPageMax))) {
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
