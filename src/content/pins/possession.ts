/**
 * Proves that this node stores a pin. `prove` answers a challenge on one block. `verify` re-reads
 * every block and requeues the pin if one is missing or damaged, or if its stored list omits one.
 */
import { createHash } from 'node:crypto';
import type { CidText } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import type { BlockCount, PlainOperations } from '../api.ts';
import { blockKey, cidText, parseCid } from '../formats/cid-text.ts';
import { linksOf } from '../formats/dag.ts';
import { createDagWalk } from '../formats/dag-walk.ts';
import { type PinRow, statusOf } from './pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from './verified-blocks.ts';

const nonceCharsMax = 1024;
const defectsShownMax = 3;

export type Possession = Pick<PlainOperations, 'prove' | 'verify'>;

export interface PossessionDeps extends VerifiedBlocksDeps {
  readonly verifiedBlocks: VerifiedBlocks;
  /** Ends all reads. */
  readonly signal?: AbortSignal;
  /** A verification has read another block. */
  readonly onRehash?: () => void;
}

export function createPossession(deps: PossessionDeps): Possession {
  const { table, verifiedBlocks } = deps;
  const reading = new Map<string, Promise<BlockCount>>();

  function pinnedRow(cid: CidText): PinRow {
    const row = table.find(cidText(parseCid(cid, 'cid')));
    if (row?.state === 'pinned') return row;
    const state = row === null ? 'not pinned here' : `${row.state} here, not pinned`;
    throw new AgentError('not-found', `${cid} is ${state}`);
  }

  async function prove(cid: CidText, blockIndex: number, nonce: string): Promise<string> {
    if (!Number.isSafeInteger(blockIndex) || blockIndex < 0)
      throw new AgentError('bad-request', `blockIndex ${blockIndex} is not a whole number from 0`);
    if (typeof nonce !== 'string' || nonce === '' || nonce.length > nonceCharsMax)
      throw new AgentError('bad-request', `nonce is not 1 to ${nonceCharsMax} characters`);
    const key = table.blockAt(pinnedRow(cid).id, blockIndex);
    if (key === null) throw new AgentError('not-found', `${cid} has no block ${blockIndex}`);
    const bytes = await verifiedBlocks.inspect(key);
    if (typeof bytes === 'string')
      throw new AgentError('not-found', `block ${blockIndex} of ${cid} ${bytes}`);
    return createHash('sha256').update(nonce).update(bytes).digest('hex');
  }

  /** The row now. Throws `not-found` if the pin was removed. */
  function current({ id, cid }: PinRow): PinRow {
    const row = table.find(cid);
    if (row?.id === id) return row;
    throw new AgentError('not-found', `${cid} was unpinned while it was read`);
  }

  /** Walks the DAG from its root, so it also notices blocks that the stored list omits. */
  async function reread(row: PinRow): Promise<BlockCount> {
    const walk = createDagWalk(parseCid(row.cid, 'cid'));
    const defects: string[] = [];
    const keys = new Set<string>();
    let bytes = 0;
    let bad = 0;
    for await (const { cid } of walk.steps(deps.signal)) {
      const key = blockKey(cid);
      const found = await verifiedBlocks.inspect(key);
      deps.onRehash?.();
      let defect = typeof found === 'string' ? found : null;
      if (typeof found !== 'string') {
        if (!keys.has(key)) bytes += found.length;
        if (!table.lists(row.id, key)) defect = 'is not in the stored block list';
        try {
          walk.descend(linksOf(cid, found));
        } catch (thrown) {
          defect = `can't be followed: ${errorText(thrown)}`;
        }
      }
      if (defect !== null) {
        current(row);
        bad += 1;
        if (bad <= defectsShownMax) defects.push(`block ${keys.size} (${key}) ${defect}`);
      }
      keys.add(key);
    }
    const { state, sinceMs } = current(row);
    if (bad === 0 && state === 'pinned' && sinceMs === row.sinceMs)
      return { blocks: keys.size, bytes };
    if (bad === 0) throw new AgentError('damaged', `${row.cid} lost a block while it was read`);
    const rest = bad > defects.length ? ` and ${bad - defects.length} more` : '';
    const why = `${defects.join('; ')}${rest}`;
    deps.store.doubt();
    // If the pin has changed meanwhile, its fetch deals with these defects.
    if (sinceMs === row.sinceMs)
      for (const queued of table.requeue(row.id, Date.now(), `damaged: ${why}`)) {
        deps.onLost(statusOf(queued));
        deps.onDamage?.(why);
      }
    throw new AgentError('damaged', `${row.cid}: ${why}`);
  }

  /**
   * Verifying a large pin can outlast the caller's timeout, so a repeated call joins the read. It
   * starts a new one if the copy has changed or any damage was found since that read began.
   */
  async function verify(cid: CidText): Promise<BlockCount> {
    const known = table.find(cidText(parseCid(cid, 'cid')));
    // Only a pin that was whole once has a list.
    if (known !== null && known.state !== 'pinned' && table.blockAt(known.id, 0) !== null)
      throw new AgentError('damaged', `${cid} is ${known.state} here, and not repaired yet`);
    const row = pinnedRow(cid);
    const id = [row.cid, row.sinceMs, verifiedBlocks.damageCount()].join(' ');
    const read = reading.get(id) ?? reread(row).finally(() => reading.delete(id));
    reading.set(id, read);
    return read;
  }

  return { prove, verify };
}
