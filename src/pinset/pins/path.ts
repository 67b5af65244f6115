/** Resolves `/ipfs/CID/path` for a request that pins or unpins what lies at the path. */
import type { CID } from 'multiformats/cid';
import { cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { cidText, inlineBytes, parseCid } from '../../content/formats/cid-text.ts';
import type { Agent } from '../../http/agent.ts';

/** Loads blocks at and below `root`, from other nodes if need be. */
export const blockLoader =
  (agent: Pick<Agent, 'block'>, root: CID) =>
  async (cid: CID): Promise<Uint8Array> =>
    inlineBytes(cid) ?? agent.block({ cid: cidText(cid), root: cidText(root) });

/** Returns the CID at the path, or a text without a path as it is. The root need not be pinned. */
export async function resolvePinPath(agent: Pick<Agent, 'block'>, text: string): Promise<string> {
  const { cid: root, names } = cidReferenceOf(text.trim());
  if (names.length === 0) return text;
  const { resolvePath } = await import('../../content/formats/resolve-path.ts');
  const start = parseCid(root, 'cid');
  return String(await resolvePath(start, names, blockLoader(agent, start)));
}
