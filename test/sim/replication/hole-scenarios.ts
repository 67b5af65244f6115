/** Directed scenarios in which a name is edited although no running node has one of its blocks. */
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { edit, processOf, withName } from './edit-steps.ts';
import { blockOfFile } from './model-folders.ts';
import type { Stage } from './stage.ts';

const lost = blockOfFile('first');

function loseBlock(stage: Stage, node: SimNode): void {
  const disk = stage.disk(node);
  disk.spoil(stage.world.queue.nowMs(), () => disk.blocks.set(lost, 'corrupt'));
  processOf(stage, node).store.serve(lost);
}

function holesAreNoCopies(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 2, max: 2 };
  const { editor, other } = withName(stage);
  for (const node of [editor, other]) loseBlock(stage, node);
  const cid = edit(stage, { file: 'beside' });
  for (const node of [editor, other])
    if (!stage.disk(node).blocks.has(blockOfFile('beside')))
      broken(stage.world, 'edit-lost', node.id);
  if (stage.fleet.query('pins.get', { cid })?.positions?.stored.length !== 0)
    broken(stage.world, 'holes-counted', cid);
}

function lastStateHasHoles(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { editor, other } = withName(stage);
  for (const node of [editor, other]) loseBlock(stage, node);
  const cid = edit(stage, { file: 'beside' });
  stage.waitFor('both holders have the state', () => stage.disk(other).withHoles.has(cid));
  stage.run(300);
  stage.disk(other).isFull = true;
  edit(stage, { file: 'missed' });
  stage.run(2000);
  if (!stage.disk(other).rows.has(cid)) broken(stage.world, 'last-state-deleted', cid);
}

function absentHolderFillsHoles(stage: Stage): void {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { editor, other } = withName(stage);
  stage.disk(other).isDown = true;
  loseBlock(stage, editor);
  const cid = edit(stage, { file: 'beside' });
  stage.run(1000);
  stage.disk(other).isDown = false;
  stage.waitFor('the holes are filled', () => stage.disk(editor).isWhole(cid));
}

export const holeStories: Record<string, (stage: Stage) => void> = {
  'holders with holes count for an edit, and not as copies': holesAreNoCopies,
  'a holder that falls behind keeps its last state with holes': lastStateHasHoles,
  'a returning holder fills the holes of later states': absentHolderFillsHoles,
};
