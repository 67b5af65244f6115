/** Directed scenarios of replication, for the races that random seeds meet too rarely. */

import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import type { Scenario } from '../scenarios/setup.ts';
import { broken, cutBothWays } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { createSimAddGroups } from './add-groups.ts';
import { settledMs } from './copy-checks.ts';
import { editStories } from './edit-scenarios.ts';
import { holeStories } from './hole-scenarios.ts';
import { lastStateStories } from './last-state-scenarios.ts';
import { moveStories } from './move-scenarios.ts';
import { nameChangeStories } from './name-change-scenarios.ts';
import { nameCopyStories } from './name-copy-scenarios.ts';
import { namePlacementStories } from './name-placement-scenarios.ts';
import { type Stage, staged, stageLimits } from './stage.ts';
import { askAboutStop } from './watch-leaders.ts';

const manyBlocks = 2000;

function spoil({ world, disk }: Stage, node: SimNode, block: CidText): void {
  disk(node).spoil(world.queue.nowMs(), () => disk(node).blocks.set(block, 'corrupt'));
}

function drain({ commit }: Stage, from: SimNode, to: SimNode | null): void {
  if (to !== null) commit({ type: 'drain.clear', peer: to.id });
  commit({ type: 'drain.set', peer: from.id, owner: 'operator', reason: '' });
}

/** `a` holds a pin, and `surplus` has been told to drop its copy and waits to catch up. */
function aboutToDrop(stage: Stage, surplus: SimNode) {
  const cid = stage.hold('file', [stage.a], manyBlocks);
  const catchUp = stage.fleet.delay(surplus, 'catalog.catchUp');
  stage.place(surplus, cid);
  stage.waitFor('the drop begins', catchUp.isCalled);
  return { cid, resume: catchUp.resume };
}

function staleRelease(stage: Stage, { losesContact }: { losesContact: boolean }): void {
  const { cid, resume } = aboutToDrop(stage, stage.b);
  if (losesContact) stage.fleet.delay(stage.b, 'report');
  spoil(stage, stage.a, `${cid}-7`);
  stage.run(8500);
  resume();
  stage.run(300);
}

function provedNodeDies(stage: Stage): void {
  aboutToDrop(stage, stage.b);
  stage.run(3000);
  // The leader's next round would notice the death, so it gets no answer from its catalog.
  stage.leader.applyMs = 2000;
  stage.world.end(stage.a.number, 'power');
  stage.run(1500);
}

function leaderLosesLease(stage: Stage): void {
  const { world, leader, a, b } = stage;
  aboutToDrop(stage, leader);
  for (const other of [a, b]) cutBothWays(world, leader.number, other.number, true);
  stage.waitFor('the lease ends', () => stage.fleet.acting() === null);
  stage.fleet.processOf(leader.id)?.holder.post({ type: 'leader-changed' });
  stage.run(500);
}

function copyMovesBack(stage: Stage): void {
  const { a, b, disk } = stage;
  const cid = stage.hold('file', [a]);
  stage.run(settledMs);
  drain(stage, a, null);
  stage.waitFor('it moves', () => !disk(a).rows.has(cid));
  drain(stage, b, a);
  stage.waitFor('it moves back', () => !disk(b).rows.has(cid));
  stage.fleet.delay(b, 'query');
  drain(stage, a, b);
  stage.run(1000);
}

function allocatedWhileDropping(stage: Stage): void {
  const { a, b, disk } = stage;
  const cid = stage.hold('file', [a]);
  stage.run(settledMs);
  const unpin = stage.fleet.delay(a, 'store.unpin');
  drain(stage, a, null);
  stage.waitFor('the drop begins', unpin.isCalled);
  drain(stage, b, a);
  stage.run(1000);
  unpin.resume();
  stage.waitFor('it moves back', () => disk(a).isWhole(cid) && !disk(b).rows.has(cid));
}

function pinnedAgainUnseen(stage: Stage): void {
  const { a } = stage;
  const cid = stage.hold('file', [a]);
  const query = stage.fleet.delay(a, 'query');
  stage.commit({ type: 'pin.rm', cid, expectedVersion: null });
  stage.run(100);
  a.applyStuck = true;
  stage.disk(stage.b).isFull = true;
  stage.run(300);
  stage.pin(cid, { min: 1, max: 1 });
  stage.run(settledMs + 500);
  query.resume();
  stage.run(500);
}

function copyWithoutPin(stage: Stage): void {
  const cid = stage.content('restored');
  stage.place(stage.a, cid);
  stage.run(2000);
  if (!stage.disk(stage.a).isWhole(cid))
    broken(stage.world, 'copy-deleted', `${cid} had no reason`);
}

function addedAgain(stage: Stage): void {
  const { a, disk, fleet } = stage;
  const cid = stage.hold('file', [a]);
  stage.commit({ type: 'pin.rm', cid, expectedVersion: null });
  stage.waitFor('it is dropped', () => !disk(a).rows.has(cid));
  const { store, holder } = present(fleet.processOf(a.id), 'a process');
  store.add(cid, () => {
    holder.post({ type: 'add-stored', roots: [{ cid, isNew: true }] });
    store.unclaimAdded(cid);
  });
  stage.run(2000);
  if (!disk(a).isWhole(cid)) broken(stage.world, 'copy-deleted', `${cid} is being added`);
}

function partOfRemovedFolder(stage: Stage): void {
  const { a, b, disk, fleet } = stage;
  const folder = stage.hold('folder', [a], 3);
  const part = `${folder}-0`;
  disk(a).isFull = true;
  fleet.delay(b, 'store.pin');
  stage.run(300);
  stage.pin(part, { min: 1, max: 1 });
  stage.commit({ type: 'pin.rm', cid: folder, expectedVersion: null });
  stage.waitFor('the folder is collected', () => !disk(a).blocks.has(folder));
  if (!disk(a).hasBlocks(part)) broken(stage.world, 'blocks-collected', `${part} is pinned`);
}

function stopOfOnlyWholeCopy(stage: Stage): void {
  const { a, b, fleet } = stage;
  const cid = stage.hold('file', [a, b], manyBlocks);
  spoil(stage, b, `${cid}-7`);
  stage.run(8500);
  askAboutStop(fleet, present(fleet.acting(), 'a leader'), a.id);
  stage.run(1000);
}

function repeatedDamage(stage: Stage): void {
  const { a, b, fleet } = stage;
  const cids = ['1', '2', '3'].map((name) => stage.hold(name, [a, b]));
  const verify = fleet.delay(a, 'store.verify');
  for (const cid of cids.slice(0, 2)) {
    spoil(stage, a, cid);
    fleet.processOf(a.id)?.store.serve(cid);
  }
  stage.run(500);
  verify.resume();
  stage.run(2000);
}

/** A version that comes first in the order of CIDs, and has all blocks of `base`. */
function versionOf({ content, fleet }: Stage, base: CidText): CidText {
  const cid = content('0');
  fleet.contents.set(cid, [cid, ...(fleet.contents.get(base) ?? [])]);
  return cid;
}

function versionDuringUrgentPass(stage: Stage): void {
  const { a, b, fleet } = stage;
  stage.hold('1', [a, b]);
  const base = stage.hold('9', [a, b], 3);
  const verify = fleet.delay(a, 'store.verify');
  fleet.processOf(a.id)?.store.handlers['store.verify']({ cid: base }, () => undefined);
  stage.run(100);
  for (let i = 0; i < 2; i++) {
    const cid = stage.hold(`2${i}`, [a, b]);
    spoil(stage, a, cid);
    fleet.processOf(a.id)?.store.serve(cid);
  }
  stage.run(300);
  const version = versionOf(stage, base);
  stage.place(b, version);
  stage.pin(version, { min: 2, max: 2 });
  stage.waitFor('the version is copied', () => stage.disk(a).rows.get(version)?.state === 'pinned');
  verify.resume();
  stage.run(2000);
}

function addsShareAnEntry(stage: Stage): void {
  const propose = createSimAddGroups(stage.fleet);
  const at = present(stage.fleet.processOf(stage.a.id), 'a process');
  const policy = {
    name: '',
    min: 1,
    max: 2,
    labels: {},
    expiresAtMs: null,
    bytes: null,
    blocks: null,
  };
  const adds = [
    ['same', null],
    ['refused', 1],
    ['same', null],
    ['other', null],
  ] as const;
  const results: (boolean | undefined)[] = [];
  for (const [name, expectedVersion] of adds) {
    const put = { type: 'pin.put', cid: stage.content(name), ...policy, expectedVersion } as const;
    propose(at, [put], (result) => results.push(result?.ok));
  }
  stage.waitFor('two of the adds are made', () => results.join() === 'true,false,false,true');
}

function proofOfSharedBlocks(stage: Stage): void {
  const { a, b, fleet } = stage;
  const cid = stage.hold('file', [a], manyBlocks);
  const pass = { id: 'earlier', isUrgent: false };
  fleet.processOf(a.id)?.store.handlers['store.verify']({ cid, pass }, () => undefined);
  stage.run(100);
  spoil(stage, a, `${cid}-7`);
  stage.run(8000);
  stage.place(b, cid);
  stage.run(3000);
}

function storeStaysDown(stage: Stage): void {
  const { a, b, disk } = stage;
  const cid = stage.hold('file', [a]);
  stage.place(b, cid);
  stage.fleet.delay(b, 'store.unpin');
  disk(a).isDown = true;
  stage.waitFor('it is replaced', () => stage.allocation(cid)?.peers.includes(b.id) === true);
}

function rehashNeverEnds(stage: Stage): void {
  const { a, b, fleet } = stage;
  const cid = stage.hold('file', [a]);
  fleet.delay(a, 'store.verify');
  for (let i = 0; i < 2; i++) fleet.processOf(a.id)?.holder.post({ type: 'damage' });
  stage.waitFor('it is copied', () => stage.disk(b).isWhole(cid));
}

function exceptionsInParts(stage: Stage): void {
  const query = stage.fleet.delay(stage.a, 'query');
  pinNothing(stage, stageLimits.window);
  stage.run(300);
  stage.world.network.setSlow(stage.a.number, 150);
  query.resume();
  stage.run(1000);
}

function pinNothing(stage: Stage, count: number): void {
  for (let i = 0; i < count; i++) stage.pin(stage.content(`nothing${i}`), { min: 1, max: 2 });
}

function tooManyExceptions(stage: Stage): void {
  pinNothing(stage, 3 * stageLimits.exceptions);
  stage.run(3000);
  stage.disk(stage.a).callMs = 100;
  stage.world.end(stage.a.number, 'kill');
  stage.world.start(stage.a.number);
  stage.run(2000);
}

function contentNobodyHas(stage: Stage): void {
  const query = stage.fleet.delay(stage.a, 'query');
  stage.pin(stage.content('nothing'), { min: 1, max: 2 });
  stage.run(1000);
  query.resume();
  stage.run(11_000);
}

export const replicationScenarios: readonly Scenario[] = Object.entries<(stage: Stage) => void>({
  'a release expires with its report': (stage) => staleRelease(stage, { losesContact: true }),
  'a proof expires': (stage) => staleRelease(stage, { losesContact: false }),
  'the proof of a dead node releases nothing': provedNodeDies,
  'a leader without a lease releases nothing': leaderLosesLease,
  'a proof ends with its allocation': copyMovesBack,
  'a copy that is being dropped is not proved': allocatedWhileDropping,
  'a lagging catalog drops nothing': pinnedAgainUnseen,
  'a copy without a pin stays': copyWithoutPin,
  'an old removal takes no new add': addedAgain,
  'a pinned part outlives its folder': partOfRemovedFolder,
  'the only whole holder may not stop': stopOfOnlyWholeCopy,
  'repeated damage ends the vouching for what is not re-hashed': repeatedDamage,
  'a version that is made during an urgent pass hashes what it shares': versionDuringUrgentPass,
  'a proof reads the blocks that the scrub has read': proofOfSharedBlocks,
  'each add of an entry has its own result and version': addsShareAnEntry,
  'a store that stays down is replaced': storeStaysDown,
  'a re-hash that never ends is repaired like a loss': rehashNeverEnds,
  'a node vouches with the last of its exceptions': exceptionsInParts,
  'too many exceptions end the vouching': tooManyExceptions,
  'content that nobody has is counted and never shown': contentNobodyHas,
  ...moveStories,
  ...editStories,
  ...nameCopyStories,
  ...namePlacementStories,
  ...nameChangeStories,
  ...holeStories,
  ...lastStateStories,
}).map(([name, play]) => ({ name, play: staged(play) }));
