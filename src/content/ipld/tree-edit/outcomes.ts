/** What a change to a tree gives, and the refusals that all changes share. */
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { cidText, parseCid } from '../cid-text.ts';
import { type Draft, shownPath, writeDraft } from './draft.ts';
import type { FolderBlocks } from './folder-blocks.ts';

export interface Changed {
  readonly root: Draft;
  /** Whether something that the tree had was replaced or removed. */
  readonly hasLoss: boolean;
}

export interface Expected {
  /** The CID that the entry must have; null if it must not exist. */
  readonly expectedCid?: string | null | undefined;
  readonly mustExist?: boolean | undefined;
}

export const conflict = (names: readonly string[], why: string): AgentError =>
  new AgentError('conflict', `${shownPath(names)} ${why}`);

/** Throws `conflict` with the member `currentCid` unless the entry is as expected. */
export async function checkExpected(
  blocks: FolderBlocks,
  names: readonly string[],
  old: Draft | null,
  { expectedCid: expected, mustExist }: Expected,
): Promise<void> {
  if (mustExist === true && old === null)
    throw new ProblemError('conflict', `${shownPath(names)} does not exist`, { currentCid: null });
  if (expected === undefined) return;
  const currentCid = old && cidText((await writeDraft(blocks, old)).cid);
  if (currentCid === (expected && cidText(parseCid(expected, 'expectedCid')))) return;
  const changed = expected === null ? 'exists already' : `has changed to ${currentCid}`;
  const text = `${shownPath(names)} ${old === null ? 'does not exist' : changed}`;
  throw new ProblemError('conflict', text, { currentCid });
}
