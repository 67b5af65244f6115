/** Directed scenarios of edits. The leader is the forwarder, and `a` or `b` is the editor. */
import type { Ms } from '#base/brand.ts';
import type { EditOutcome } from '#base/wire/files/edit-message.ts';
import { leaseMs } from '#replication/holder/leases.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { journal } from './edit-checks.ts';
import { begin, edit, made, processOf, stalled, withName } from './edit-steps.ts';
import { attributedEditOf, type EditRequest, removalOf, revoke } from './edit-users.ts';
import { speedUp } from './settings.ts';
import type { Stage } from './stage.ts';

/** A lease, its fence and the drop are over after this time. */
const afterLeaseMs: Ms = leaseMs / speedUp + 1500;

function givenUp(stage: Stage, { expires }: { expires: boolean }): void {
  const { editor, other } = withName(stage);
  const { answer, resume } = stalled(stage, editor, stage.leader, { withinMs: 5000 });
  // No other editor gets the edit through, so the name stays at the version that the first read.
  stage.fleet.delay(other, 'store.prepare');
  const outcome = answer();
  if (!('code' in outcome) || outcome.code === 'outcome-unknown')
    broken(stage.world, 'edit-unsettled', JSON.stringify(outcome));
  if (expires) stage.commit({ type: 'edit.fence', leases: 0, tickets: Number.MAX_SAFE_INTEGER });
  resume();
}

function editorDiesAfterCommit(stage: Stage): void {
  const { editor } = withName(stage);
  stage.disk(stage.leader).isFull = false;
  const before = stage.fleet.edits.record(journal)?.rowVersion;
  editor.applyMs = 50;
  const answer = begin(stage, stage.leader, { file: 'once' });
  stage.waitFor('the entry', () => stage.fleet.edits.record(journal)?.rowVersion !== before);
  stage.world.end(editor.number, 'kill');
  made(stage, answer());
}

function entryAfterLease(stage: Stage): void {
  const { editor, other } = withName(stage);
  const { resume } = stalled(stage, editor, editor, { withinMs: 2000 });
  const state = stage.fleet.folders.cidOf(['first', 'late']);
  stage.waitFor('the state is dropped', () => !stage.disk(other).rows.has(state), 2 * afterLeaseMs);
  resume();
}

/** The state has the tombstone of an earlier pin, and its holder restarts before the entry. */
function leaseBesideTombstone(stage: Stage, { restarts }: { restarts: boolean }): void {
  const { editor, other } = withName(stage);
  const cid = stage.fleet.folders.cidOf(['first', 'late']);
  stage.pin(cid, { min: 1, max: 1 });
  stage.commit({ type: 'pin.rm', cid, expectedVersion: null });
  stage.run(1000);
  const { resume } = stalled(stage, editor, editor, { withinMs: 60_000 });
  if (restarts) {
    stage.world.end(other.number, 'power');
    stage.fleet.delay(other, 'store.leases');
    stage.world.start(other.number);
  }
  stage.run(2000);
  resume();
}

function tokenRevoked(stage: Stage): void {
  const { editor } = withName(stage);
  const { resume } = stalled(stage, editor, editor, { token: 'token' });
  revoke(stage.fleet, processOf(stage, stage.leader), 'token');
  stage.run(300);
  resume();
}

function keyRepeated(stage: Stage): void {
  const { other } = withName(stage);
  edit(stage, { file: 'keyed', hasKey: true });
  made(stage, begin(stage, other, { file: 'keyed', hasKey: true })());
}

function timeIsUpBeforeEntry(stage: Stage): void {
  const { editor } = withName(stage);
  const applying = stage.fleet.delay(editor, 'edit tree.apply');
  const hasty = begin(stage, editor, { file: 'hasty', withinMs: 1000 });
  stage.waitFor('the edit is applied', applying.isCalled);
  const rows = stage.fleet.delay(editor, 'edit query');
  applying.resume();
  hasty();
  rows.resume();
  stage.run(500);
}

function secondCopyMissing(stage: Stage): void {
  const { other } = withName(stage);
  stage.fleet.delay(other, 'store.prepare');
  begin(stage, stage.leader, { file: 'alone', withinMs: 3000 })();
}

function namesShareAState(stage: Stage): void {
  const { fleet } = stage;
  fleet.copiesDefault = { min: 1, max: 1 };
  edit(stage, { name: 'left', file: 'x' });
  fleet.copiesDefault = { min: 2, max: 2 };
  edit(stage, { name: 'right', file: 'x' });
  edit(stage, { name: 'left', file: 'y' });
  stage.run(300);
}

function staleRefusal(stage: Stage): void {
  const { editor, other } = withName(stage, 'left');
  const take = (
    at: SimNode,
    request: Omit<EditRequest, 'name'>,
  ): (EditOutcome | null) | undefined => {
    const edits = [{ edit: attributedEditOf({ name: 'left', ...request }), withinMs: 20_000 }];
    const ticket = { id: `${at.id} ${request.file}`, since: at.catalog.appliedIndex() };
    const outcomes: (EditOutcome | null)[] = [];
    processOf(stage, at).editor.request('take', { name: 'left', ticket, edits }, (taken) => {
      if (taken.ok) outcomes.push(...taken.value.outcomes);
    });
    stage.waitFor('an outcome', () => outcomes.length > 0);
    return outcomes[0];
  };
  take(editor, { file: 'x' });
  editor.applyMs = 400;
  stage.fleet.delay(editor, 'query');
  take(stage.leader, { file: 'y' });
  const outcome = take(editor, { file: 'y', removes: true });
  if (outcome && 'code' in outcome)
    broken(stage.world, 'stale-refusal', `${other.id}: ${outcome.code}`);
}

function holderFallsBehind(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { other, cid } = withName(stage);
  stage.fleet.delay(other, 'store.prepare');
  for (const file of ['b', 'c', 'd']) edit(stage, { file });
  stage.run(1500);
  if (!stage.disk(other).rows.has(cid)) broken(stage.world, 'last-state-dropped', cid);
}

function nothingIsLeft(stage: Stage): void {
  const { editor } = withName(stage, 'left');
  edit(stage, { name: 'left', file: 'x' });
  stalled(stage, editor, editor, { name: 'left' });
  stage.commit({ type: 'batch', commands: removalOf(stage.fleet, 'left') });
  const isEmpty = (node: SimNode): boolean => stage.disk(node).rows.size === 0;
  stage.waitFor('the stores are empty', () => [stage.a, stage.b].every(isEmpty), afterLeaseMs / 3);
}

function leaseOfOtherEpoch(stage: Stage): void {
  const { a, world } = stage;
  const cid = stage.content('lost-entry');
  world.end(a.number, 'kill');
  stage.place(a, cid);
  stage.disk(a).leases.set(cid, { name: journal, index: 1, epoch: 'earlier' });
  world.start(a.number);
  withName(stage);
  stage.run(afterLeaseMs);
  if (!stage.disk(a).rows.has(cid)) broken(world, 'copy-deleted', cid);
}

function addCutOff(stage: Stage): void {
  const { a, world } = stage;
  const cid = stage.content('cut-off', 3);
  processOf(stage, a).store.add(cid, () => undefined);
  stage.waitFor('the add is stored', () => stage.disk(a).rows.has(cid));
  world.end(a.number, 'kill');
  world.start(a.number);
  stage.run(afterLeaseMs / 2);
  if (!stage.disk(a).rows.has(cid)) broken(world, 'copy-deleted', `${cid} may still get its entry`);
  stage.waitFor('the copy is dropped', () => !stage.disk(a).rows.has(cid), afterLeaseMs);
}

function editInPause(stage: Stage): void {
  withName(stage);
  stage.commit({ type: 'pause.set', owner: 'operator', reason: '', expiresAtMs: null });
  stage.run(300);
  edit(stage, { file: 'paused' });
  edit(stage, { name: 'left', file: 'new' });
}

export const editStories: Record<string, (stage: Stage) => void> = {
  'an edit that its forwarder has given up never lands': (stage) =>
    givenUp(stage, { expires: false }),
  'an edit whose ticket has expired never lands': (stage) => givenUp(stage, { expires: true }),
  'a forwarder learns what its dead editor has made': editorDiesAfterCommit,
  'no entry comes for a state whose lease has ended': entryAfterLease,
  'a lease outweighs an old tombstone': (stage) => leaseBesideTombstone(stage, { restarts: false }),
  'a lease outlasts a restart': (stage) => leaseBesideTombstone(stage, { restarts: true }),
  'a waiting edit ends with its token': tokenRevoked,
  'a repeated key gets the first answer': keyRepeated,
  'an edit whose time is up is in no entry': timeIsUpBeforeEntry,
  'a name moves only once its copies are stored': secondCopyMissing,
  'a name keeps its policy beside another with the same state': namesShareAState,
  'a refusal rests on the current version': staleRefusal,
  'a holder that is behind keeps its last state': holderFallsBehind,
  'a removed name leaves no state, with an entry or without': nothingIsLeft,
  'a lease of another epoch deletes nothing': leaseOfOtherEpoch,
  'an add that a crash has cut off leaves no copy': addCutOff,
  'a pause stops no edit': editInPause,
};
