/**
 * Re-reads the blocks of a pin, and compares their links with the table's. A missing or damaged
 * block requeues the pin. For the scrub, it skips what the same pass has read for another pin.
 */
import type { CidText } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import type { BlockCount, PlainOperations, ScrubPass } from '../api.ts';
import { blockKey, cidText, parseCid } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { createDagWalk, type DagLink } from '../ipld/dag-walk.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import type { ContentDb } from '../stores/content-db.ts';
import type { NodeId } from '../stores/node-id.ts';
import { kindOfCid, kindOfNode } from '../stores/stored-states.ts';
import { type PinRow, pinnedRow, pinStatusOf } from './pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from './verified-blocks.ts';

const defectsShownMax = 3;

export interface VerificationDeps extends VerifiedBlocksDeps {
  readonly db: Pick<ContentDb, 'discard'>;
  readonly links: BlockLinks;
  readonly verifiedBlocks: VerifiedBlocks;
  /** Ends all reads. */
  readonly signal?: AbortSignal;
  /** A verification has read another block. */
  readonly onRehash?: () => void;
}

/** Whether the table has these links, and no others, for the node. */
function hasLinks(links: BlockLinks, node: NodeId, below: readonly DagLink[]): boolean {
  const wanted = new Set(below.map(({ cid }) => `${kindOfCid(cid)} ${blockKey(cid)}`));
  const stored = [...links.childrenOf(node)].map(({ id, key }) => `${kindOfNode(id)} ${key}`);
  return stored.join() === [...wanted].join();
}

export function createVerify(deps: VerificationDeps): PlainOperations['verify'] {
  const { table, links, verifiedBlocks } = deps;
  const reading = new Map<string, Promise<BlockCount>>();

  /** The row now. Throws `not-found` if the pin was removed. */
  function current({ id, cid }: PinRow): PinRow {
    const row = table.find(cid);
    if (row?.id === id) return row;
    throw new AgentError('not-found', `${cid} was unpinned while it was read`);
  }

  const isUnchanged = (row: PinRow): boolean => {
    const { state, sinceMs } = current(row);
    return state === 'pinned' && sinceMs === row.sinceMs;
  };

  function fail(row: PinRow, defects: readonly string[], count: number): never {
    const rest = count > defects.length ? ` and ${count - defects.length} more` : '';
    const why = `${defects.join('; ')}${rest}`;
    deps.store.doubt();
    // If the pin has changed meanwhile, its fetch deals with these defects.
    if (isUnchanged(row))
      for (const queued of table.requeue(row.id, Date.now(), `damaged: ${why}`)) {
        deps.onLost(pinStatusOf(queued));
        deps.onDamage?.(why);
      }
    throw new AgentError('damaged', `${row.cid}: ${why}`);
  }

  /** `stamp` is that of the scrub's pass, or null to read every block. */
  async function reread(row: PinRow, stamp: number | null): Promise<BlockCount> {
    const walk = createDagWalk(parseCid(row.cid, 'cid'));
    const defects: string[] = [];
    const keys = new Set<string>();
    const read: NodeId[] = [];
    let bytes = 0;
    let bad = 0;

    function note(key: string, defect: string): void {
      current(row);
      bad += 1;
      if (bad <= defectsShownMax) defects.push(`block ${keys.size} (${key}) ${defect}`);
    }

    for await (const { cid } of walk.steps(deps.signal)) {
      const key = blockKey(cid);
      const node = links.find(cid, key);
      if (node?.stamp === stamp) continue;
      const found = await verifiedBlocks.inspect(key);
      deps.onRehash?.();
      const below = typeof found === 'string' ? found : validLinks(cid, found);
      if (typeof below === 'string') note(key, below);
      else walk.descend(below);
      if (typeof found !== 'string' && !keys.has(key)) bytes += found.length;
      keys.add(key);
      if (node === null || typeof below === 'string') continue;
      if (stamp !== null) read.push(node.id);
      if (kindOfCid(cid) > 0 && !hasLinks(links, node.id, below) && isUnchanged(row))
        throw deps.db.discard(`the links of block ${key} are wrong`);
    }
    if (bad > 0) fail(row, defects, bad);
    if (!isUnchanged(row))
      throw new AgentError('damaged', `${row.cid} lost a block while it was read`);
    // A single block is read again more cheaply than its stamp is written.
    if (stamp !== null && row.blocks > 1) await links.restamp(read, stamp);
    return { blocks: keys.size, bytes };
  }

  const unrepaired = ({ cid, state }: PinRow): AgentError =>
    new AgentError('damaged', `${cid} is ${state} here, and not repaired yet`);

  /** The repair and the list of lost paths trust the blocks that have not failed, so read those. */
  async function rereadDamaged(row: PinRow): Promise<never> {
    const walk = createDagWalk(parseCid(row.cid, 'cid'));
    for await (const { cid } of walk.steps(deps.signal)) {
      current(row);
      const bytes = await verifiedBlocks.read(blockKey(cid));
      deps.onRehash?.();
      const below = bytes === null ? [] : validLinks(cid, bytes);
      if (typeof below !== 'string') walk.descend(below);
    }
    throw unrepaired(row);
  }

  function joined(id: string, begin: () => Promise<BlockCount>): Promise<BlockCount> {
    const read = reading.get(id) ?? begin().finally(() => reading.delete(id));
    reading.set(id, read);
    return read;
  }

  /**
   * Verifying a large pin can outlast the caller's timeout, so a repeated call joins the read. It
   * starts a new one if the copy has changed or any damage was found since that read began.
   */
  return async (cid: CidText, pass?: ScrubPass): Promise<BlockCount> => {
    const stamp = pass === undefined ? null : links.stampOf(pass);
    const known = table.find(cidText(parseCid(cid, 'cid')));
    if (known !== null && known.state !== 'pinned' && table.wasComplete(known.id)) {
      if (pass !== undefined) throw unrepaired(known);
      return joined(`${known.cid} damaged`, () => rereadDamaged(known));
    }
    const row = pinnedRow(table, cid);
    const id = [row.cid, row.sinceMs, verifiedBlocks.damageCount(), stamp].join(' ');
    return joined(id, () => reread(row, stamp));
  };
}

/** Returns the block's links, or why they can't be followed. */
function validLinks(...block: Parameters<typeof linksOf>): DagLink[] | string {
  try {
    return linksOf(...block);
  } catch (thrown) {
    return `can't be followed: ${errorText(thrown)}`;
  }
}
