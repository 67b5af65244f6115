/**
 * Applies a batch of edits as release 0.4 does, while a member runs that release. The new state
 * gets a temporary pin, and the name moves to it once the leader knows of `min` copies.
 */
import type { CidText } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import type { NameRecord } from '../../catalog/names.ts';
import { carHeader, sectionHead } from '../../content/formats/car-file.ts';
import { parseCid } from '../../content/formats/cid-text.ts';
import { timeoutMsDefault } from '../../pins/api.ts';
import { waitForHolders } from '../../pins/holder-wait.ts';
import type { Edit, EditOutcome, Refusal } from '../../wire/edit-message.ts';
import type { NameDeps } from '../api.ts';
import { readName } from '../changes.ts';
import { refusalOf } from '../edit/queue.ts';
import { checkEdit } from '../edit/rules.ts';
import { addOptionsOf, stagingTargetOf } from '../edit-content.ts';
import { applyToTree } from '../edit-tree.ts';
import { moveByEdit } from './edit-move.ts';
import { removeTemporary, temporaryPlanOf } from './temporary-pins.ts';

const attemptsMax = 20;

function refusalBy(name: string, old: NameRecord | null, edit: Edit): Refusal | null {
  try {
    checkEdit(name, old, edit);
    return null;
  } catch (thrown) {
    return refusalOf(thrown);
  }
}

async function* carOf(root: CidText, blocks: Edit['blocks']): AsyncGenerator<Uint8Array> {
  const sections = blocks.flatMap(({ cid, bytes }) => {
    return [sectionHead(parseCid(cid, 'cid').bytes, bytes.length), bytes];
  });
  yield Buffer.concat([carHeader([parseCid(root, 'cid')]), ...sections]);
}

/** Returns null if the name has changed meanwhile, so that the edits must be applied again. */
async function attempt(
  deps: NameDeps,
  name: string,
  edits: readonly Edit[],
  signal: AbortSignal,
): Promise<EditOutcome[] | null> {
  const change = { name, timeoutMs: timeoutMsDefault };
  const old = await readName(deps, change);
  if (old?.versions[0].edit === undefined) await deps.features.require('edits');
  const target = await stagingTargetOf(deps, name, old);
  const early = edits.map((edit) => refusalBy(name, old, edit));
  const allowed = edits.filter((_, at) => early[at] === null);
  const tree = await applyToTree(deps, { name, base: target.current, edits: allowed, quota: null });
  const { root, hasLoss } = tree;
  const refusals = edits.map(
    (edit, at) => early[at] ?? tree.refusals[allowed.indexOf(edit)] ?? null,
  );
  if (root === null) {
    const { cid = '', version = 0 } = old?.versions[0] ?? {};
    return refusals.map((refusal) => refusal ?? { cid, version, moved: false });
  }
  // Without a base, the CAR could not leave out the content that has a pin of its own.
  const how = { ...addOptionsOf(target), replaces: target.current ?? root, staysHere: true };
  const files = edits.flatMap((edit, at) => (refusals[at] === null ? edit.blocks : []));
  const car = carOf(root, [...files, ...tree.blocks]);
  const { result: pinned } = await deps.addCar(car, how, temporaryPlanOf(deps, target));
  try {
    await waitForHolders(deps, pinned, { bytes: 0, signal });
    const state = { cid: pinned.cid, base: old, policy: target.policy, hasLoss };
    const done = await moveByEdit(deps, change, state);
    if (done !== null) return refusals.map((refusal) => refusal ?? done);
  } catch (thrown) {
    void removeTemporary(deps, pinned.made);
    throw thrown;
  }
  void removeTemporary(deps, pinned.made);
  return null;
}

/** Errors that leave the name unchanged, and that a single edit of a batch may cause. */
const singleEditCodes = ['bad-request', 'too-large', 'not-found'];

/** Gives one outcome for each edit, and never rejects. Only the first may expect a version. */
export async function applyEdits(
  deps: NameDeps,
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
    if (edits.length === 1 || !singleEditCodes.includes(asAgentError(thrown).code))
      return edits.map(() => refusalOf(thrown));
    const half = Math.ceil(edits.length / 2);
    const first = await applyEdits(deps, name, edits.slice(0, half), signal);
    return [...first, ...(await applyEdits(deps, name, edits.slice(half), signal))];
  }
}
