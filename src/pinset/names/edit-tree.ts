/** Applies edits to the folders of a name. It reads blocks, and stores none. */
import type { CidText } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { cidText, parseCid } from '../../content/formats/cid-text.ts';
import { cidOfWalkKey } from '../../content/formats/dag-walk.ts';
import { applyChanges } from '../../content/formats/tree-edit/changes.ts';
import {
  asFolder,
  type Draft,
  newFolder,
  writeDraft,
} from '../../content/formats/tree-edit/draft.ts';
import { createFolderBlocks } from '../../content/formats/tree-edit/folder-blocks.ts';
import type { AppliedTree } from '../../edits/api.ts';
import { refusalOf } from '../../edits/waiting.ts';
import type { Edit, Refusal } from '../../wire/edit-message.ts';
import type { PinsetDeps } from '../api.ts';
import { blockLoader } from '../references.ts';

/** Copies cost nothing, so a few edits could describe more bytes than a number holds. */
const treeBytesMax = 2 ** 50;

interface TreeEdits {
  readonly name: string;
  /** null for a new name. */
  readonly base: CidText | null;
  readonly edits: readonly Pick<Edit, 'changes'>[];
}

export async function applyToTree(
  deps: Pick<PinsetDeps, 'block'>,
  { name, base: baseText, edits }: TreeEdits,
): Promise<AppliedTree> {
  if (edits.length === 0) return { root: null, blocks: [], hasLoss: false, refusals: [] };
  const base = baseText === null ? null : parseCid(baseText, 'cid');
  const folders = createFolderBlocks((cid) => blockLoader(deps, base ?? cid)(cid));
  const first = base === null ? newFolder : await asFolder(folders, { cid: base, size: 0 });
  if (first === null)
    throw new AgentError('conflict', `name ${name} points to a file, and only a folder is edited`);
  let root: Draft = first;
  let hasLoss = false;
  const refusals: (Refusal | null)[] = [];
  for (const edit of edits)
    try {
      const changed = await applyChanges(folders, root, edit.changes);
      root = changed.root;
      hasLoss ||= changed.hasLoss;
      refusals.push(null);
    } catch (thrown) {
      refusals.push(refusalOf(thrown));
    }
  const isSame = base === null ? !refusals.includes(null) : root === first;
  const written = isSame ? null : await writeDraft(folders, root);
  if (written !== null && written.size > treeBytesMax)
    throw new AgentError('too-large', `name ${name} would have more than 2^50 bytes`);
  const blocks = [...folders.written].map(([key, bytes]) => {
    return { cid: cidText(cidOfWalkKey(key)), bytes };
  });
  const isMoved = written !== null && !written.cid.equals(base);
  return { root: isMoved ? cidText(written.cid) : null, blocks, hasLoss, refusals };
}
