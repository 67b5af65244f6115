/** Applies edits to the folders of a name. It reads blocks, and stores none. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { EditRefusal } from '#base/wire/files/edit-message.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { cidOfWalkKey } from '#content/ipld/dag-walk.ts';
import { applyChanges } from '#content/ipld/tree-edit/changes.ts';
import { asFolder, type Draft, newFolder, writeDraft } from '#content/ipld/tree-edit/draft.ts';
import { createFolderBlocks, linkedOf } from '#content/ipld/tree-edit/folder-blocks.ts';
import { blockLoader } from '../pins/references.ts';
import type { NameDeps } from './api.ts';
import type { AppliedTree, EditCalls } from './edit/api.ts';
import { refusalOf } from './edit/queue.ts';
import { checkQuota } from './edit/rules.ts';

/** Copies cost nothing, so a few edits could describe more bytes than a number holds. */
const treeBytesMax = 2 ** 50;

type TreeEdits = Parameters<EditCalls['tree.apply']>[0];

export async function applyToTree(
  deps: Pick<NameDeps, 'reads'>,
  { name, base: baseText, edits, quota }: TreeEdits,
): Promise<AppliedTree> {
  if (edits.length === 0) return { root: null, blocks: [], hasLoss: false, refusals: [] };
  const base = baseText === null ? null : parseCid(baseText, 'cid');
  // An edit may replace an object whose node has come with an earlier edit of the batch.
  const given = new Map(
    edits.flatMap(({ blocks }) => blocks.map(({ cid, bytes }) => [cid, bytes])),
  );
  const load = async (cid: CID): Promise<Uint8Array> =>
    given.get(`${cid}`) ?? blockLoader(deps, base ?? cid)(cid);
  const folders = createFolderBlocks(load);
  const first = base === null ? newFolder : await asFolder(folders, { cid: base, size: 0 });
  if (first === null)
    throw new AgentError('conflict', `name ${name} points to a file, and only a folder is edited`);
  let root: Draft = first;
  let hasLoss = false;
  const refusals: (EditRefusal | null)[] = [];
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
  if (written !== null && quota !== null && written.size + quota.partBytes > quota.quotaBytes) {
    const before = base === null ? 0 : (await linkedOf(base, load)).size;
    checkQuota(name, quota, { before, after: written.size });
  }
  const blocks = [...folders.written].map(([key, bytes]) => {
    return { cid: cidText(cidOfWalkKey(key)), bytes };
  });
  const isMoved = written !== null && !written.cid.equals(base);
  return { root: isMoved ? cidText(written.cid) : null, blocks, hasLoss, refusals };
}
