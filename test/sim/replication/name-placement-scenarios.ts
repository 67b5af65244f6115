/** Directed scenarios in which the leader changes, or keeps, the holders of a busy name. */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { journal } from './edit-checks.ts';
import { begin, made, processOf, stalled, withName, writerOn } from './edit-steps.ts';
import { changeInTurn } from './name-changes.ts';
import { graceMs, speedUp } from './settings.ts';
import type { Stage } from './stage.ts';

const stageGraceMs: Ms = graceMs / speedUp;

const headOf = ({ fleet }: Stage): PinRecord =>
  present(fleet.query('edits.base', { name: journal }).pin, 'the state of the journal');

const holds = (stage: Stage, { id }: SimNode): boolean =>
  headOf(stage).allocation.peers.includes(id);

interface BusyName {
  readonly editor: SimNode;
  readonly other: SimNode;
  /** Keeps writing. Returns whether the condition came true within that time. */
  writeUntil(isReached: () => boolean, msMax: Ms, pauseMs?: Ms): boolean;
}

/** The name is on the two followers, and the leader has room for a further copy. */
function withBusyName(stage: Stage, copies: Copies): BusyName {
  stage.fleet.copiesDefault = copies;
  const { editor, other } = withName(stage);
  const write = writerOn(stage);
  const { queue } = stage.world;
  write();
  stage.disk(stage.leader).isFull = false;
  stage.run(300);
  return {
    editor,
    other,
    writeUntil: (isReached, msMax, pauseMs = 20) => {
      const endMs = queue.nowMs() + msMax;
      while (!isReached() && queue.nowMs() < endMs) {
        write();
        stage.run(pauseMs);
      }
      return isReached();
    },
  };
}

function replacedAfterGrace(stage: Stage): void {
  const { other, writeUntil } = withBusyName(stage, { min: 1, max: 2 });
  stage.world.end(other.number, 'kill');
  if (writeUntil(() => holds(stage, stage.leader), stageGraceMs / 2))
    broken(stage.world, 'replaced-early', other.id);
  if (!writeUntil(() => holds(stage, stage.leader) && !holds(stage, other), stageGraceMs))
    broken(stage.world, 'never-replaced', other.id);
}

/** The entries' times measure the failure, and the simulator does not speed those up. */
function fullHolderIsReplaced(stage: Stage): void {
  const { other, writeUntil } = withBusyName(stage, { min: 1, max: 2 });
  stage.disk(other).isFull = true;
  if (!writeUntil(() => !holds(stage, other), graceMs + stageGraceMs, stageGraceMs / 2))
    broken(stage.world, 'never-replaced', other.id);
}

function lastStateIsNamed(stage: Stage): void {
  const { editor, other, writeUntil } = withBusyName(stage, { min: 1, max: 2 });
  const { cid } = headOf(stage);
  const stranded = () => stage.fleet.acting()?.machine.summary()?.stranded;
  stage.world.end(other.number, 'kill');
  writeUntil(() => false, 100);
  stage.disk(editor).isDown = true;
  stage.world.start(other.number);
  stage.waitFor('the last state is named', () => stranded()?.[0]?.cid === cid);
  stage.disk(editor).isDown = false;
  stage.waitFor('the name is whole again', () => stranded() === undefined);
}

function planOvertakenByEdits(stage: Stage): void {
  const { other, writeUntil } = withBusyName(stage, { min: 1, max: 2 });
  const proposal = stage.fleet.delay(stage.leader, 'leader propose');
  stage.commit({ type: 'drain.set', peer: other.id, owner: 'operator', reason: '' });
  stage.waitFor('the leader proposes', proposal.isCalled);
  writeUntil(() => false, 100);
  proposal.resume();
  stage.fleet.delay(stage.leader, 'leader propose');
  stage.run(200);
  if (!holds(stage, stage.leader)) broken(stage.world, 'plan-lost', 'an edit has undone a repair');
}

function standInDuringPause(stage: Stage): void {
  const { other, writeUntil } = withBusyName(stage, { min: 2, max: 2 });
  stage.commit({ type: 'pause.set', owner: 'operator', reason: '', expiresAtMs: null });
  stage.world.end(other.number, 'kill');
  if (!writeUntil(() => holds(stage, stage.leader), 500))
    broken(stage.world, 'no-stand-in', other.id);
}

function absentHolderKeepsPlace(stage: Stage): void {
  const { other, writeUntil } = withBusyName(stage, { min: 2, max: 2 });
  stage.world.end(other.number, 'kill');
  if (writeUntil(() => !holds(stage, other), stageGraceMs / 2))
    broken(stage.world, 'replaced-early', other.id);
}

function standInIsCancelled(stage: Stage): void {
  const { editor, other, writeUntil } = withBusyName(stage, { min: 2, max: 2 });
  stage.fleet.delay(stage.leader, 'store.prepare');
  stage.world.end(other.number, 'kill');
  const answer = begin(stage, editor, { file: 'waiting', withinMs: 60_000 });
  stage.waitFor('a stand-in is allocated', () => holds(stage, stage.leader));
  stage.world.start(other.number);
  made(stage, answer());
  if (!writeUntil(() => !holds(stage, stage.leader), 1500) || !holds(stage, other))
    broken(stage.world, 'stand-in-kept', `${headOf(stage).allocation.peers}`);
}

/** The edit is stored on one node alone, which the leader takes out before the entry. */
function editOnFormerHolder(stage: Stage): void {
  const { editor, other } = withBusyName(stage, { min: 1, max: 2 });
  const storing = stage.fleet.delay(other, 'store.prepare');
  const early = stalled(stage, editor, editor, { withinMs: 120_000 });
  stage.commit({ type: 'drain.set', peer: editor.id, owner: 'operator', reason: '' });
  stage.waitFor('the holder is trimmed', () => !holds(stage, editor));
  const copying = stage.fleet.delay(stage.leader, 'store.prepare');
  const { cid } = headOf(stage);
  early.resume();
  if (headOf(stage).cid !== cid) broken(stage.world, 'edit-on-stranger', editor.id);
  storing.resume();
  copying.resume();
  made(stage, early.answer());
}

function ruleChanges(stage: Stage): void {
  const { editor, other, writeUntil } = withBusyName(stage, { min: 2, max: 2 });
  const copying = stage.fleet.delay(stage.leader, 'store.prepare');
  const copies = { min: 2, max: 2, on: [editor.id, stage.leader.id] };
  const change = { name: journal, settings: { copies }, delayMs: 0 };
  changeInTurn(stage.fleet, processOf(stage, editor), change);
  if (!writeUntil(copying.isCalled, 1000)) broken(stage.world, 'never-replaced', other.id);
  if (writeUntil(() => !holds(stage, other), 500)) broken(stage.world, 'replaced-early', other.id);
  copying.resume();
  if (!writeUntil(() => !holds(stage, other), 2000))
    broken(stage.world, 'never-replaced', other.id);
}

function busyNameHasItsCopies(stage: Stage): void {
  const { writeUntil } = withBusyName(stage, { min: 2, max: 2 });
  const isShort = (): boolean => stage.fleet.acting()?.machine.summary()?.underReplicated !== 0;
  if (writeUntil(isShort, 1000)) broken(stage.world, 'false-shortfall', journal);
}

export const namePlacementStories: Record<string, (stage: Stage) => void> = {
  'an absent holder of a busy name is replaced after the grace time': replacedAfterGrace,
  'a full holder of a busy name is replaced after the grace time': fullHolderIsReplaced,
  'the leader names the newest state of a name whose current one is gone': lastStateIsNamed,
  'a repair of a name outlasts the edits that overtake it': planOvertakenByEdits,
  'an edit gets a stand-in during a pause': standInDuringPause,
  'an absent holder keeps its place beside a stand-in': absentHolderKeepsPlace,
  'a stand-in is cancelled if the holder returns first': standInIsCancelled,
  'no edit relies on a node that has left the allocation': editOnFormerHolder,
  'a holder outside a new rule counts until its successor is close': ruleChanges,
  'a healthy busy name never counts as short of copies': busyNameHasItsCopies,
};
