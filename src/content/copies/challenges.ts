/** Answers a challenge: the hash of a nonce and one block of a pin. */
import { createHash } from 'node:crypto';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { PlainOperations } from '../api.ts';
import { type BlockKey, parseCid } from '../ipld/cid-text.ts';
import { createPace } from '../ipld/pace.ts';
import type { BlockLinks, StoredNode } from '../stores/block-links.ts';
import type { CompleteDeps } from './complete-pin.ts';
import { type ListDeps, listDag } from './list-dag.ts';
import { type PinRow, pinnedRow } from './pin-table.ts';

const nonceCharsMax = 1024;

/** The node with this number in the tree of `root`, counted depth first and with repeats. */
async function descend(links: BlockLinks, root: StoredNode, index: number): Promise<BlockKey> {
  const pace = createPace();
  let node = root;
  for (let left = index; left > 0; await pace()) {
    left -= 1;
    const parent = node;
    for (const child of links.childrenOf(parent.id)) {
      if (left < child.weight) {
        node = child;
        break;
      }
      left -= child.weight;
    }
    if (node === parent) throw new AgentError('not-found', 'the pin was removed meanwhile');
  }
  return node.key;
}

function checkChallenge(field: string, number: number, nonce: string): void {
  if (!Number.isSafeInteger(number) || number < 0)
    throw new AgentError('bad-request', `${field} ${number} is not a whole number from 0`);
  if (typeof nonce !== 'string' || nonce === '' || nonce.length > nonceCharsMax)
    throw new AgentError('bad-request', `nonce is not 1 to ${nonceCharsMax} characters`);
}

export function createChallenges(
  deps: CompleteDeps & ListDeps,
): Pick<PlainOperations, 'challenge' | 'prove'> {
  const { table, links, verifiedBlocks } = deps;

  async function proofOf(cid: CidText, key: BlockKey, nonce: string): Promise<string> {
    const bytes = await verifiedBlocks.inspect(key);
    if (typeof bytes === 'string')
      throw new AgentError('not-found', `block ${key} of ${cid} ${bytes}`);
    return createHash('sha256').update(nonce).update(bytes).digest('hex');
  }

  /** The block at this index of `listDag`. */
  async function listedKey(row: PinRow, index: number): Promise<BlockKey | null> {
    const root = table.linkedRoot(row.id);
    // Without repeats, the list has the order of the tree.
    if (root?.weight === row.blocks) return index < row.blocks ? descend(links, root, index) : null;
    return (await listDag(parseCid(row.cid, 'cid'), deps))[index] ?? null;
  }

  return {
    challenge: async (cid, pick, nonce) => {
      checkChallenge('pick', pick, nonce);
      const root = table.linkedRoot(pinnedRow(table, cid).id);
      if (root === null) throw new AgentError('not-found', `${cid} has lost its root`);
      return proofOf(cid, await descend(links, root, pick % root.weight), nonce);
    },
    prove: async (cid, blockIndex, nonce) => {
      checkChallenge('blockIndex', blockIndex, nonce);
      const key = await listedKey(pinnedRow(table, cid), blockIndex);
      if (key === null) throw new AgentError('not-found', `${cid} has no block ${blockIndex}`);
      return proofOf(cid, key, nonce);
    },
  };
}
