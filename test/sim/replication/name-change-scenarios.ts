/** Directed scenarios in which a busy name gets other settings. */
import type { Ms } from '#base/brand.ts';
import { turnMs } from '#files/names/edit/turns.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { journal } from './edit-checks.ts';
import { begin, made, processOf, stalled, withName } from './edit-steps.ts';
import { submitEdit } from './edit-users.ts';
import { changeInTurn } from './name-changes.ts';
import { speedUp } from './settings.ts';
import type { Stage } from './stage.ts';

/** Many edits fit into this time. */
const distantMs: Ms = turnMs / speedUp / 3;

/** Each edit follows the answer to the last, and none may be refused. Returns their count. */
function keepBusy(stage: Stage, forwarder: SimNode): () => number {
  let count = 0;
  function write(): void {
    const request = { name: journal, file: `busy${count}` };
    submitEdit(stage.fleet, processOf(stage, forwarder), request, (outcome) => {
      made(stage, outcome);
      count += 1;
      stage.world.queue.in(0, write);
    });
  }
  write();
  stage.waitFor('edits are made', () => count > 3);
  return () => count;
}

/** Returns the function that waits for the change, which must not lose its race. */
function beginChange(stage: Stage, at: SimNode, keep: number): () => void {
  const results: boolean[] = [];
  const change = { name: journal, settings: { keep }, delayMs: distantMs };
  changeInTurn(stage.fleet, processOf(stage, at), change, (isMade) => results.push(isMade));
  return () => {
    stage.waitFor('the change has ended', () => results.length > 0);
    if (!results[0]) broken(stage.world, 'change-lost', 'an edit has come between');
  };
}

function changesWin(stage: Stage): void {
  const { editor } = withName(stage);
  const count = keepBusy(stage, editor);
  for (let keep = 1; keep <= 10; keep++) {
    const before = count();
    beginChange(stage, stage.leader, keep)();
    if (keep > 1 && count() === before) broken(stage.world, 'edits-starved', journal);
  }
}

function turnFollowsProposal(stage: Stage): void {
  const { editor } = withName(stage);
  const early = stalled(stage, editor, editor);
  const changed = beginChange(stage, stage.leader, 5);
  stage.run(distantMs / 2);
  early.resume();
  changed();
  made(stage, early.answer());
}

function turnOfDeadNode(stage: Stage): void {
  const { editor, other } = withName(stage);
  beginChange(stage, other, 5);
  stage.run(distantMs / 2);
  stage.world.end(other.number, 'kill');
  stage.world.start(other.number);
  made(stage, begin(stage, editor, { file: 'next' })());
}

export const nameChangeStories: Record<string, (stage: Stage) => void> = {
  'slow changes of a busy name win, and its edits go on between them': changesWin,
  'a turn begins after the entry that is under way': turnFollowsProposal,
  'the turn of a node that has died ends': turnOfDeadNode,
};
