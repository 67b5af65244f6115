/** Directed scenarios in which a holder of an edited name stops, is drained or returns. */
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import type { StopImpact } from '#replication/leader/api.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { isSafeToStop } from './copy-checks.ts';
import { begin, made, stalled, withName, writerOn } from './edit-steps.ts';
import type { Stage } from './stage.ts';
import { askAboutStop } from './watch-leaders.ts';

const triesMax = 20;

/** Asks the leader, and calls `meanwhile` until it has answered. */
export function impactOf(stage: Stage, node: SimNode, meanwhile: () => unknown): StopImpact {
  const answers: StopImpact[] = [];
  const leader = present(stage.fleet.acting(), 'a leader');
  askAboutStop(stage.fleet, leader, node.id, (impact) => answers.push(impact));
  while (answers.length === 0 && leader.mayAct()) meanwhile();
  return present(answers[0], 'an answer');
}

export function drain(stage: Stage, node: SimNode, meanwhile: () => unknown): void {
  stage.commit({ type: 'drain.set', peer: node.id, owner: 'operator', reason: '' });
  for (let tries = 0; tries < triesMax; tries++) {
    const impact = impactOf(stage, node, meanwhile);
    if (impact.isSealed && isSafeToStop(impact)) return;
  }
  broken(stage.world, 'never-drained', node.id);
}

function onlyHolderInStep(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { editor, other } = withName(stage);
  const write = writerOn(stage);
  stage.disk(other).isFull = true;
  write();
  if (isSafeToStop(impactOf(stage, editor, write))) broken(stage.world, 'unsafe-stop', editor.id);
}

function busyNameIsDrained(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 1, max: 1 };
  const { editor, other, cid } = withName(stage);
  const holder = stage.disk(editor).rows.has(cid) ? editor : other;
  const write = writerOn(stage);
  drain(stage, holder, write);
  for (let tries = 0; tries < 10 * triesMax && stage.disk(holder).rows.size > 0; tries++) {
    write();
    stage.run(50);
  }
  if (stage.disk(holder).rows.size > 0) broken(stage.world, 'last-state-kept', holder.id);
}

/** The other holder stores nothing more, so the edit could only rely on the drained one. */
function editAfterDrain(stage: Stage, { isUnderWay }: { isUnderWay: boolean }): void {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { editor, other } = withName(stage);
  const storing = stage.fleet.delay(other, 'store.prepare');
  const early = isUnderWay ? stalled(stage, editor, editor, { withinMs: 120_000 }) : null;
  drain(stage, editor, () => stage.run(10));
  early?.resume();
  const answer = early?.answer ?? begin(stage, editor, { file: 'late', withinMs: 120_000 });
  stage.run(500);
  if (stage.allocation(stage.fleet.folders.cidOf(['first', 'late'])) !== undefined)
    broken(stage.world, 'edit-on-drained', `only ${editor.id} has the edit`);
  storing.resume();
  made(stage, answer());
}

/** A holder is replaced while it is away. Returns it with its last state, and the other holder. */
function replaced(stage: Stage): { away: SimNode; staying: SimNode; last: CidText } {
  stage.fleet.copiesDefault = { min: 2, max: 2 };
  const { editor, other, cid } = withName(stage);
  stage.world.end(other.number, 'kill');
  stage.disk(stage.leader).isFull = false;
  stage.run(1500);
  const write = writerOn(stage);
  for (let tries = 0; tries < triesMax; tries++)
    if (stage.allocation(write())?.peers.includes(other.id)) stage.run(200);
    else return { away: other, staying: editor, last: cid };
  return broken(stage.world, 'never-replaced', other.id);
}

function returnWithoutHolders(stage: Stage): void {
  const { away, staying, last } = replaced(stage);
  const holders = [staying, stage.leader].map(stage.disk);
  for (const disk of holders) disk.isDown = true;
  stage.world.start(away.number);
  stage.run(5000);
  if (!stage.disk(away).isWhole(last)) broken(stage.world, 'last-state-deleted', last);
  for (const disk of holders) disk.isDown = false;
  stage.waitFor('the last state is dropped', () => !stage.disk(away).rows.has(last));
}

function returnBeforeRehash(stage: Stage): void {
  const { away, staying, last } = replaced(stage);
  const rehash = stage.fleet.delay(staying, 'store.verify');
  stage.world.start(away.number);
  stage.run(3000);
  if (!stage.disk(away).isWhole(last)) broken(stage.world, 'last-state-deleted', last);
  rehash.resume();
  stage.waitFor('the last state is dropped', () => !stage.disk(away).rows.has(last));
}

export const nameCopyStories: Record<string, (stage: Stage) => void> = {
  'the only holder that keeps up with a busy name may not stop': onlyHolderInStep,
  'a drain moves a busy name, and leaves no state behind': busyNameIsDrained,
  'no edit relies on a drained node': (stage) => editAfterDrain(stage, { isUnderWay: false }),
  'an edit from before a drain does not rely on the drained node': (stage) =>
    editAfterDrain(stage, { isUnderWay: true }),
  'a returning node keeps its last state until the holders are back': returnWithoutHolders,
  'a returning node keeps its last state until the holders have re-hashed': returnBeforeRehash,
};
