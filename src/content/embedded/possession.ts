/**
 * Proves that this node stores a pin. `prove` answers a challenge on one block. `verify` re-reads
 * every block and requeues the pin if one is missing or damaged.
 */
import { createHash } from 'node:crypto';
import type { CidText } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type BlockKey, blockKey, cidText, parseCid } from '../cid-text.ts';
import { linksOf } from './dag.ts';
import { type PinRow, statusOf } from './pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from './verified-blocks.ts';

const nonceCharsMax = 1024;
const defectsShownMax = 3;

export interface Possession {
  prove(cid: CidText, blockIndex: number, nonce: string): Promise<string>;
  verify(cid: CidText): Promise<Reread>;
}

interface Reread {
  readonly blocks: number;
  readonly bytes: number;
}

export interface PossessionDeps extends VerifiedBlocksDeps {
  readonly sound: VerifiedBlocks;
}

export function createPossession({ table, store, sound, onLost }: PossessionDeps): Possession {
  const reading = new Map<CidText, Promise<Reread>>();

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
    const bytes = await store.get(key);
    return createHash('sha256').update(nonce).update(bytes).digest('hex');
  }

  /** Walks the DAG from its root, so it also notices blocks that the stored list omits. */
  async function reread({ id, cid }: PinRow): Promise<Reread> {
    const seen = new Set<BlockKey>();
    const stack = [parseCid(cid, 'cid')];
    const defects: string[] = [];
    let [bytes, bad] = [0, 0];
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      const key = blockKey(next);
      if (seen.has(key)) continue;
      const found = await sound.inspect(key);
      if (typeof found === 'string') {
        bad += 1;
        if (defects.length < defectsShownMax) defects.push(`block ${seen.size} (${key}) ${found}`);
      } else {
        bytes += found.length;
        for (const link of linksOf(next, found).reverse()) stack.push(link.cid);
      }
      seen.add(key);
    }
    if (bad === 0) return { blocks: seen.size, bytes };
    const rest = bad > defects.length ? ` and ${bad - defects.length} more` : '';
    const why = `${defects.join('; ')}${rest}`;
    for (const row of table.requeue(id, Date.now(), `damaged: ${why}`)) onLost(statusOf(row));
    throw new AgentError('damaged', `${cid}: ${why}`);
  }

  /** Verifying a large pin can outlast the caller's timeout, so a repeated call joins the read. */
  async function verify(cid: CidText): Promise<Reread> {
    const row = pinnedRow(cid);
    const read = reading.get(row.cid) ?? reread(row).finally(() => reading.delete(row.cid));
    reading.set(row.cid, read);
    return read;
  }

  return { prove, verify };
}
