/** The rules of the profile `fleet` accept what the design permits, and fail on false histories. */
import { expect, test } from 'vitest';
import {
  type Engine,
  type Fate,
  type FileHistory,
  fateOf,
  findingsOf,
  type MachineReading,
  type Request,
  type Step,
} from './rules.ts';

const cid = 'bafkfile';
const add: Request = { type: 'pin', through: 'bellwether', outcome: 'done' };
const remove: Request = { ...add, type: 'unpin' };
const clusterPin: Request = { ...add, through: 'ipfs-cluster' };
const clusterUnpin: Request = { ...clusterPin, type: 'unpin' };
const listed: Step = { type: 'listed' };
const unanswered = (request: Request): Request => ({ ...request, outcome: 'unknown' });
const quiet = (request: Request): Request => ({ ...request, outcome: 'quiet' });
const at = (seconds: number, request: Request): Request => ({ ...request, atMs: seconds * 1000 });
const restored = (isPinned: boolean): Step => ({ type: 'restored', isPinned });

test.each<[string, Step[], Fate]>([
  ['an add', [add], 'kept'],
  ['a removal', [add, remove], 'removed'],
  ['a removal of a pin from ipfs-cluster', [clusterPin, remove], 'removed'],
  ['an unpin in ipfs-cluster', [add, clusterUnpin], 'either'],
  ['an add after that unpin', [add, clusterUnpin, add], 'kept'],
  ['a pin in ipfs-cluster after that unpin', [add, clusterUnpin, clusterPin, listed], 'either'],
  ['that unpin in a quiet fleet', [add, quiet(clusterUnpin)], 'removed'],
  ['that unpin after a removal', [add, remove, clusterUnpin], 'removed'],
  ['a pin in ipfs-cluster', [clusterPin], 'offered'],
  ['that pin once the catalog lists it', [clusterPin, listed], 'kept'],
  ['that pin after an add', [add, clusterPin], 'kept'],
  ['an unanswered add after an add', [add, unanswered(add)], 'kept'],
  ['an add that an unanswered removal may overtake', [add, unanswered(remove), add], 'either'],
  ['a removal that an unanswered add may overtake', [unanswered(add), remove], 'either'],
  ['a removal 9 s after a pin there', [at(0, clusterPin), at(9, remove)], 'either'],
  ['a removal 10 s after a pin there', [at(0, clusterPin), at(10, remove)], 'removed'],
  ['a removal just after an add', [at(0, add), at(1, remove)], 'removed'],
  ['a restore with the file', [add, unanswered(remove), restored(true)], 'kept'],
  ['a restore without the file', [unanswered(add), restored(false)], 'removed'],
])('the fate after %s', (_, steps, fate) => {
  expect(fateOf(steps, 'ipfs-cluster')).toBe(fate);
});

test('with a mirror, requests to ipfs-cluster change no fate', () => {
  expect(fateOf([add, clusterUnpin], 'embedded')).toBe('kept');
  expect(fateOf([clusterPin], 'embedded')).toBe('absent');
});

const all = ['a', 'b', 'c', 'follower'];
type Holders = Partial<Record<Exclude<keyof MachineReading, 'name' | 'isFollower'>, string[]>>;
const inKuboOf = (...names: string[]): Holders => ({ kuboPins: names, inKubo: names });
const pinned: Holders = { catalog: all, pinset: all, ...inKuboOf('a', 'b'), inStore: ['a', 'b'] };

function kindsOf(
  file: Partial<FileHistory>,
  holders: Holders,
  engine: Engine = 'ipfs-cluster',
): string[] {
  const machines = all.map((name): MachineReading => {
    const part = (names: string[] = []) => new Set(names.includes(name) ? [cid] : []);
    return {
      name,
      isFollower: name === 'follower',
      catalog: part(holders.catalog),
      pinset: part(holders.pinset),
      allocated: part(holders.allocated),
      kuboPins: part(holders.kuboPins),
      inKubo: part(holders.inKubo),
      inStore: part(holders.inStore),
    };
  });
  const history = { cid, steps: [], ownPinOn: null, sourceOn: null, ...file };
  return findingsOf([history], machines, engine).map((text) => text.replace(/:.*/, ''));
}

const kept = { steps: [add] };
const removed = { steps: [add, remove] };
const unpinned = { steps: [add, clusterUnpin] };
const own = { ...removed, ownPinOn: 'c' };

test.each<[string, Partial<FileHistory>, Holders]>([
  ['a kept file', kept, pinned],
  ['a removed file', removed, {}],
  ['a followed unpin', unpinned, {}],
  ["a follower's old entry for other peers", removed, { pinset: ['follower'], allocated: all }],
  ['an undone unpin', unpinned, pinned],
  ['a pin that ipfs-cluster forgot', { steps: [clusterPin] }, inKuboOf('a')],
  ["a user's own pin of a removed file", own, inKuboOf('c')],
  ['the source of a removed file', { ...removed, sourceOn: 'c' }, { inKubo: ['c'] }],
])('%s passes', (_, file, holders) => {
  expect(kindsOf(file, holders)).toEqual([]);
});

test.each<[string, Partial<FileHistory>, Holders]>([
  ['lost', kept, {}],
  ['short', kept, { ...pinned, inStore: ['a', 'follower'] }],
  ['short', unpinned, { ...pinned, inStore: [] }],
  ['not shared', unpinned, { ...pinned, pinset: [] }],
  ['diverged', kept, { ...pinned, pinset: ['a', 'b', 'c'] }],
  ['diverged', kept, { ...pinned, catalog: ['a'] }],
  ['came back', removed, pinned],
  ['still listed', removed, { pinset: all }],
  ['still listed', unpinned, { pinset: all }],
  ['not freed', removed, { inKubo: ['follower'] }],
  ['not unpinned', { ...removed, sourceOn: 'c' }, inKuboOf('c')],
  ['own pin gone', own, { inKubo: ['c'] }],
  ['own pin gone', own, { kuboPins: ['c'] }],
])('a false history is found as "%s"', (kind, file, holders) => {
  expect(kindsOf(file, holders)).toEqual([kind]);
});

test('a follower must give up an old entry for itself', () => {
  expect(kindsOf(removed, { pinset: ['follower'] })).toEqual(['diverged', 'still listed']);
});

test("a mirror leaves the entries of ipfs-cluster's users, and must remove its own", () => {
  const entry = { pinset: all, ...inKuboOf('a') };
  expect(kindsOf({ steps: [add, clusterPin, remove] }, entry, 'embedded')).toEqual([]);
  expect(kindsOf(removed, entry, 'embedded')).toEqual(['still listed']);
});

test('the engine kubo needs no pinset', () => {
  expect(kindsOf(kept, { ...pinned, pinset: [] }, 'kubo')).toEqual([]);
});
