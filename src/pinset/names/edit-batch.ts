/**
 * Applies a batch of edits to a name as one new state. The state gets a temporary pin, and the name
 * moves to it only once `min` holders have it. If it moved earlier, the loss of this node would
 * leave a version that nobody can read or edit.
 */
import { AgentError, asAgentError } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import type { NameRecord } from '../../catalog/names.ts';
import { carHeader, sectionHead } from '../../content/formats/car-file.ts';
import { cidText, parseCid } from '../../content/formats/cid-text.ts';
import { cidOfWalkKey } from '../../content/formats/dag-walk.ts';
import { applyChanges } from '../../content/formats/tree-edit/changes.ts';
import {
  asFolder,
  type Draft,
  newFolder,
  writeDraft,
} from '../../content/formats/tree-edit/draft.ts';
import {
  createFolderBlocks,
  type FolderBlocks,
  type Linked,
} from '../../content/formats/tree-edit/folder-blocks.ts';
import type { Edit, EditOutcome } from '../../wire/edit-message.ts';
import { type PinsetDeps, timeoutMsDefault } from '../api.ts';
import { blockLoader } from '../references.ts';
import { currentPinOf, moveByEdit, readName } from './changes.ts';
import {
  addOptionsOf,
  type Home,
  policyOf,
  removeTemporary,
  temporaryPlanOf,
  waitForHolders,
} from './edit-content.ts';
import { checkEdit } from './rules.ts';

const attemptsMax = 20;
/** Copies cost nothing, so a few edits could describe more bytes than a number holds. */
const treeBytesMax = 2 ** 50;

export function refusalOf(thrown: unknown): EditOutcome {
  const { code, message } = asAgentError(thrown);
  return { code, message, members: thrown instanceof ProblemError ? thrown.members : {} };
}

interface Applied {
  readonly blocks: FolderBlocks;
  /** null if no edit has changed anything. */
  readonly root: Linked | null;
  readonly hasLoss: boolean;
  /** For each edit its refusal, or null. */
  readonly refusals: readonly (EditOutcome | null)[];
}

async function applyAll(
  deps: PinsetDeps,
  name: string,
  old: NameRecord | null,
  edits: readonly Edit[],
): Promise<Applied> {
  const base = old && parseCid(old.versions[0].cid, 'cid');
  const blocks = createFolderBlocks((cid) => blockLoader(deps, base ?? cid)(cid));
  const first = base === null ? newFolder : await asFolder(blocks, { cid: base, size: 0 });
  if (first === null)
    throw new AgentError('conflict', `name ${name} points to a file, and only a folder is edited`);
  let root: Draft = first;
  let hasLoss = false;
  const refusals: (EditOutcome | null)[] = [];
  for (const edit of edits)
    try {
      checkEdit(name, old, edit);
      const changed = await applyChanges(blocks, root, edit.changes);
      root = changed.root;
      hasLoss ||= changed.hasLoss;
      refusals.push(null);
    } catch (thrown) {
      refusals.push(refusalOf(thrown));
    }
  const isSame = old === null ? !refusals.includes(null) : root === first;
  const written = isSame ? null : await writeDraft(blocks, root);
  if (written !== null && written.size > treeBytesMax)
    throw new AgentError('too-large', `name ${name} would have more than 2^50 bytes`);
  return { blocks, root: written?.cid.equals(base) ? null : written, hasLoss, refusals };
}

async function* carOf(root: Linked, { blocks, refusals }: Applied, edits: readonly Edit[]) {
  const files = edits.flatMap((edit, at) => (refusals[at] === null ? edit.blocks : []));
  const sections = [
    ...files.map(({ cid, bytes }) => [parseCid(cid, 'cid'), bytes] as const),
    ...[...blocks.written].map(([key, bytes]) => [cidOfWalkKey(key), bytes] as const),
  ].flatMap(([cid, bytes]) => [sectionHead(cid.bytes, bytes.length), bytes]);
  yield Buffer.concat([carHeader([root.cid]), ...sections]);
}

/** Returns null if the name has changed meanwhile, so that the edits must be applied again. */
async function attempt(
  deps: PinsetDeps,
  name: string,
  edits: readonly Edit[],
  signal: AbortSignal,
): Promise<EditOutcome[] | null> {
  const change = { name, timeoutMs: timeoutMsDefault };
  const old = await readName(deps, change);
  if (old?.versions[0].edit === undefined) await deps.features.require('edits');
  const applied = await applyAll(deps, name, old, edits);
  const { root, refusals, hasLoss } = applied;
  if (root === null) {
    const { cid = '', version = 0 } = old?.versions[0] ?? {};
    return refusals.map((refusal) => refusal ?? { cid, version, moved: false });
  }
  const home: Home = { name, pin: await currentPinOf(deps, old) };
  // Without a base, the CAR could not leave out the content that has a pin of its own.
  const replaces = old?.versions[0].cid ?? cidText(root.cid);
  const how = { ...addOptionsOf(deps, home), replaces, staysHere: true };
  const car = carOf(root, applied, edits);
  const { result: pinned } = await deps.addCar(car, how, temporaryPlanOf(deps, home));
  try {
    await waitForHolders(deps, pinned, { bytes: 0, signal });
    const state = { cid: pinned.cid, base: old, policy: policyOf(deps, home), hasLoss };
    const done = await moveByEdit(deps, change, state);
    if (done !== null) return refusals.map((refusal) => refusal ?? done);
  } catch (thrown) {
    void removeTemporary(deps, pinned.made);
    throw thrown;
  }
  void removeTemporary(deps, pinned.made);
  return null;
}

/** With these the name has not moved, and one edit alone may be the cause. */
const ownFaults = ['bad-request', 'too-large', 'not-found'];

/** Gives one outcome for each edit, and never rejects. Only the first may expect a version. */
export async function applyEdits(
  deps: PinsetDeps,
  name: string,
  edits: readonly Edit[],
  signal: AbortSignal,
): Promise<EditOutcome[]> {
  try {
    for (let count = 0; count < attemptsMax; count++) {
      const outcomes = await attempt(deps, name, edits, signal);
      if (outcomes !== null) return outcomes;
    }
    throw new AgentError('overloaded', `too many changes of name ${name} at once; try again`);
  } catch (thrown) {
    if (edits.length === 1 || !ownFaults.includes(asAgentError(thrown).code))
      return edits.map(() => refusalOf(thrown));
    const half = Math.ceil(edits.length / 2);
    const first = await applyEdits(deps, name, edits.slice(0, half), signal);
    return [...first, ...(await applyEdits(deps, name, edits.slice(half), signal))];
  }
}
