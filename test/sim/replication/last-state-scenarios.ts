/** Directed scenarios in which a node returns with the only surviving state of a name. */
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import { writeName } from '#cluster/catalog/names/names.ts';
import { holdForName } from '#cluster/catalog/pins/holds.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { isSafeToStop } from './copy-checks.ts';
import { edit, withName } from './edit-steps.ts';
import { removalOf } from './edit-users.ts';
import { drain, impactOf } from './name-copy-scenarios.ts';
import type { Stage } from './stage.ts';

/** The checks of the journal expect only edits. */
const name = 'notes';

interface Stranding {
  readonly survivor: SimNode;
  /** It has the current state, and its store is down. */
  readonly lost: SimNode;
  readonly last: CidText;
}

/** `meanwhile` runs while the survivor is away, before the edit that it misses. */
function strand(stage: Stage, meanwhile?: () => void): Stranding {
  stage.fleet.copiesDefault = { min: 1, max: 2 };
  const { editor, other, cid } = withName(stage, name);
  stage.world.end(other.number, 'kill');
  meanwhile?.();
  edit(stage, { name, file: 'missed' });
  stage.disk(editor).isDown = true;
  stage.world.start(other.number);
  stage.run(1000);
  return { survivor: other, lost: editor, last: cid };
}

/** Points the name to other content, which that node has. */
function move(stage: Stage, holder: SimNode): void {
  const cid = stage.content('moved');
  stage.place(holder, cid);
  const record = present(stage.fleet.query('names.get', { name }), 'the name');
  const holds = present(stage.fleet.query('holds.get', { cids: [cid] })[0], 'the holds');
  const put = pinPut(cid, { min: 1, max: 2, name, labels: {}, expiresAtMs: null });
  const value = { versions: [{ cid }, ...record.versions], settings: record.settings };
  const commands = [...writeName(name, record, value), ...holdForName(holds, put, name)];
  stage.commit({ type: 'batch', commands });
}

/** The state has only its lease until `resume`, because the leader's entries are held back. */
function strandUnpinned(stage: Stage): Stranding & { resume(): void } {
  const delays: { resume(): void }[] = [];
  const stranding = strand(stage, () => {
    delays.push(stage.fleet.delay(stage.leader, 'leader propose'));
  });
  return { ...stranding, resume: present(delays[0], 'the delay').resume };
}

/** Waits until the leader's own store has the state too. */
function strandAndCopy(stage: Stage): Stranding {
  const stranding = strand(stage);
  stage.disk(stage.leader).isFull = false;
  stage.waitFor('the stranded state is copied', () =>
    stage.disk(stage.leader).isWhole(stranding.last),
  );
  return stranding;
}

const isKept = ({ world, disk }: Stage, cid: CidText): boolean =>
  world.nodes.some((node) => !disk(node).isDown && disk(node).isWhole(cid));

function moveKeepsLastState(stage: Stage): void {
  const { survivor, lost, last, resume } = strandUnpinned(stage);
  move(stage, survivor);
  stage.run(3000);
  if (!stage.disk(survivor).rows.has(last)) broken(stage.world, 'last-state-deleted', last);
  resume();
  stage.disk(lost).isDown = false;
  stage.waitFor('the last state is dropped', () => !stage.disk(survivor).rows.has(last));
}

/** After the move the name is not busy, so only its last state speaks against the stop. */
function survivorMayNotStop(stage: Stage): void {
  const { survivor } = strandUnpinned(stage);
  stage.disk(stage.leader).isFull = false;
  move(stage, stage.leader);
  stage.run(1000);
  const impact = impactOf(stage, survivor, () => stage.run(10));
  if (isSafeToStop(impact)) broken(stage.world, 'unsafe-stop', survivor.id);
}

function removedStateGoes(stage: Stage): void {
  const remove = (): void =>
    stage.commit({ type: 'batch', commands: removalOf(stage.fleet, name) });
  const { survivor, last } = strand(stage, remove);
  stage.waitFor('the removed state is dropped', () => !stage.disk(survivor).rows.has(last));
}

function survivorIsDrained(stage: Stage): void {
  const { survivor, last } = strandAndCopy(stage);
  drain(stage, survivor, () => stage.run(10));
  stage.disk(survivor).isDown = true;
  stage.run(1000);
  if (!isKept(stage, last)) broken(stage.world, 'last-state-deleted', last);
}

function moveKeepsStrandedPin(stage: Stage): void {
  const { survivor, last } = strandAndCopy(stage);
  move(stage, survivor);
  stage.run(3000);
  if (!isKept(stage, last)) broken(stage.world, 'last-state-deleted', last);
  stage.commit({ type: 'batch', commands: removalOf(stage.fleet, name) });
  stage.waitFor('the state of the removed name is dropped', () => !isKept(stage, last));
}

function strandedPinAwaitsRehash(stage: Stage): void {
  const { lost, last } = strand(stage);
  stage.waitFor('the state is pinned', () => stage.allocation(last) !== undefined);
  const rehashes = stage.world.nodes.map((node) => stage.fleet.delay(node, 'store.verify'));
  stage.disk(lost).isDown = false;
  stage.run(3000);
  if (stage.allocation(last) === undefined) broken(stage.world, 'last-state-deleted', last);
  for (const rehash of rehashes) rehash.resume();
  stage.waitFor('the stranded state is dropped', () => !isKept(stage, last));
}

export const lastStateStories: Record<string, (stage: Stage) => void> = {
  'a move does not replace the only surviving state': moveKeepsLastState,
  'the node with the only surviving state may not stop': survivorMayNotStop,
  'a state of a removed name is no state of the next one': removedStateGoes,
  'a stranded state is copied, and its node is drained': survivorIsDrained,
  'a stranded state outlasts a move, and goes with its name': moveKeepsStrandedPin,
  'a stranded state stays until a later one is re-hashed': strandedPinAwaitsRehash,
};
