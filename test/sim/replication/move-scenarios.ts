/** Directed scenarios of refilling, rebalancing and rules, with faults in the middle of a move. */
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import { moveOf } from '#replication/plan/moves.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { tagCommand } from './rule-changes.ts';
import type { Stage } from './stage.ts';

const pinCount = 12;

function check({ world }: Stage, holds: boolean, otherwise: string): void {
  if (!holds) broken(world, 'move', otherwise);
}

const copiesOn = ({ disk }: Stage, node: SimNode, cids: readonly CidText[]): number =>
  cids.filter(disk(node).isWhole).length;

const movesOf = ({ fleet }: Stage) =>
  [...fleet.pins.all().values()].flatMap((pin) => moveOf(pin) ?? []);

/** Pins with two copies, on `a` and the leader. Then `b`, which had no room, gets some. */
function joined(stage: Stage): CidText[] {
  const { leader, a, b, disk } = stage;
  disk(leader).isFull = false;
  disk(b).isFull = true;
  stage.run(300);
  const cids = Array.from({ length: pinCount }, (_, i) => stage.hold(`file${i}`, [a, leader]));
  disk(b).isFull = false;
  return cids;
}

/** Waits until the nodes have these shares, and checks that nothing moves afterwards. */
function expectShares(stage: Stage, cids: readonly CidText[]): void {
  const counts = (): number[] => stage.world.nodes.map((node) => copiesOn(stage, node, cids));
  const isEven = (): boolean => counts().every((count) => count === (2 * pinCount) / 3);
  stage.waitFor('each node has a third', () => isEven() && movesOf(stage).length === 0, 20_000);
  const index = stage.world.log.history().length;
  stage.run(8000);
  const isResting = (cid: CidText): boolean => (stage.allocation(cid)?.version ?? 0) <= index;
  check(stage, cids.every(isResting), `copies move on between even nodes: ${counts()}`);
}

function nodeJoins(stage: Stage): void {
  const { fleet, b } = stage;
  const cids = joined(stage);
  expectShares(stage, cids);
  const { drops } = fleet.checks.tally;
  check(stage, drops === copiesOn(stage, b, cids), `${drops} copies were dropped`);
}

/** Moves begin, and their target fetches nothing. */
function midMove(stage: Stage) {
  const cids = joined(stage);
  const fetching = stage.fleet.delay(stage.b, 'store.pin');
  stage.waitFor('a move begins', () => movesOf(stage).length > 0);
  return { cids, resume: fetching.resume };
}

function targetIsSlow(stage: Stage): void {
  const { cids, resume } = midMove(stage);
  stage.run(1500);
  const kept = copiesOn(stage, stage.a, cids) + copiesOn(stage, stage.leader, cids);
  check(stage, kept === 2 * pinCount, 'an old copy has gone before the new one was there');
  check(stage, movesOf(stage).length > 0, 'a move was given up because its target is slow');
  resume();
}

function targetDies(stage: Stage): void {
  const { world, b } = stage;
  const { cids } = midMove(stage);
  world.end(b.number, 'kill');
  const isUndone = (cid: CidText): boolean => !stage.allocation(cid)?.peers.includes(b.id);
  // The wait ends before the grace time has passed.
  stage.waitFor('the moves are undone', () => cids.every(isUndone), 2500);
}

const restartMidMove =
  (victimOf: (stage: Stage) => SimNode) =>
  (stage: Stage): void => {
    const { cids, resume } = midMove(stage);
    const { number } = victimOf(stage);
    stage.world.end(number, 'kill');
    stage.run(1000);
    resume();
    stage.world.start(number);
    const isTrimmed = (cid: CidText): boolean =>
      stage.world.nodes.filter((node) => stage.disk(node).rows.has(cid)).length === 2 &&
      stage.allocation(cid)?.peers.length === 2;
    const hasMoved = (): boolean => copiesOn(stage, stage.b, cids) >= pinCount / 2;
    stage.waitFor('the moves end', () => hasMoved() && cids.every(isTrimmed), 20_000);
  };

function ruleChangesMidMove(stage: Stage): void {
  const { leader, a, b } = stage;
  const { cids, resume } = midMove(stage);
  for (const cid of cids) stage.pin(cid, { min: 1, max: 2, on: [a.id, leader.id] });
  resume();
  const isHome = (cid: CidText): boolean =>
    !stage.allocation(cid)?.peers.includes(b.id) && !stage.disk(b).rows.has(cid);
  stage.waitFor('the copies are within the rule', () => cids.every(isHome));
  stage.run(8000);
  check(stage, cids.every(isHome), 'a copy has moved out of its rule');
}

function ruleKeepsCopies(stage: Stage): void {
  const { world, leader, a, b, disk } = stage;
  const cids = joined(stage);
  disk(b).isFull = true;
  for (const cid of cids) stage.pin(cid, { min: 1, max: 2, on: [a.id, leader.id] });
  const isHome = (cid: CidText): boolean => !stage.allocation(cid)?.peers.includes(b.id);
  stage.waitFor('the copies are within the rule', () => cids.every(isHome));
  stage.run(300);
  const index = world.log.history().length;
  disk(b).isFull = false;
  stage.run(20_000);
  const isResting = (cid: CidText): boolean => (stage.allocation(cid)?.version ?? 0) <= index;
  check(stage, cids.every(isResting), 'a copy has moved out of its rule');
}

function tagMoves(stage: Stage): void {
  const { a, b, disk } = stage;
  stage.commit(tagCommand(a.id, { disk: 'ssd' }));
  const cid = stage.hold('file', [a]);
  stage.pin(cid, { min: 1, max: 1, on: ['disk=ssd'] });
  stage.commit(tagCommand(a.id, {}));
  stage.run(4000);
  const peers = present(stage.allocation(cid), 'the pin').peers;
  check(stage, disk(a).isWhole(cid) && peers.length === 1, 'a rule that no node meets has acted');
  stage.commit(tagCommand(b.id, { disk: 'ssd' }));
  stage.waitFor('it follows the tag', () => disk(b).isWhole(cid) && !disk(a).rows.has(cid));
}

function deadNodeIsReplaced(stage: Stage): void {
  const { world, leader, a, b, disk } = stage;
  const cid = stage.hold('file', [a, b]);
  disk(leader).isFull = false;
  world.end(a.number, 'kill');
  stage.waitFor('the spare has a copy', () => disk(leader).isWhole(cid));
  stage.waitFor('it is trimmed', () => stage.allocation(cid)?.peers.length === 2);
  world.start(a.number);
  stage.waitFor('the surplus goes', () => !disk(a).rows.has(cid));
}

/** `a` was killed, its copy was replaced, and the other two have become fuller than it. */
function replacedWhileAway(stage: Stage): CidText {
  const { world, leader, a, b, disk } = stage;
  const cid = stage.hold('file', [a, b], 200);
  stage.pin(cid, { min: 2, max: 2 });
  disk(leader).isFull = false;
  world.end(a.number, 'kill');
  stage.waitFor('it is replaced', () => !stage.allocation(cid)?.peers.includes(a.id));
  // This repair also uses up the budget, so a move has to wait.
  const other = stage.hold('other', [b], 6000);
  stage.pin(other, { min: 2, max: 2, bytes: 6e6, on: [leader.id, b.id] });
  stage.waitFor('the other pin is copied', () => disk(leader).isWhole(other));
  return cid;
}

function nodeReturns(stage: Stage): void {
  const { world, leader, a, b, disk } = stage;
  const cid = replacedWhileAway(stage);
  world.start(a.number);
  const hasMoved = (): boolean => {
    check(stage, disk(a).rows.has(cid), 'a node has dropped a copy that it is to hold');
    return [leader, b].some((node) => !disk(node).rows.has(cid));
  };
  stage.waitFor('a holder gives up its copy', hasMoved);
}

function nodeReturnsDamaged(stage: Stage): void {
  const { world, a, disk } = stage;
  const cid = replacedWhileAway(stage);
  disk(a).spoil(world.queue.nowMs(), () => disk(a).blocks.set(`${cid}-7`, 'corrupt'));
  stage.run(8500);
  world.start(a.number);
  const holders = (): SimNode[] => world.nodes.filter((node) => disk(node).rows.has(cid));
  stage.waitFor('one copy goes', () => holders().length === 2);
  const areWhole = holders().every((node) => disk(node).isWhole(cid));
  check(stage, areWhole, 'a damaged copy has taken the place of a whole one');
}

export const moveStories: Readonly<Record<string, (stage: Stage) => void>> = {
  'a node that joins receives its share, and nothing else moves': nodeJoins,
  'a move waits for its new copy': targetIsSlow,
  'a move whose target dies is undone': targetDies,
  'a move outlasts a kill of its source': restartMidMove(({ a }) => a),
  'a move outlasts a kill of the leader': restartMidMove(({ leader }) => leader),
  'a rule that is set during a move takes the copy back': ruleChangesMidMove,
  'an empty node outside the rule receives nothing': ruleKeepsCopies,
  'a copy follows its tag, and stays while no node has it': tagMoves,
  'a dead node is replaced up to the maximum, and loses its surplus': deadNodeIsReplaced,
  'an emptier node that returns keeps its copy': nodeReturns,
  'a damaged copy that returns displaces no whole one': nodeReturnsDamaged,
};
