/** Which versions stay so that a removal can be undone, and when they go. */
import { describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import {
  keptAfter,
  namesDue,
  undoMsOf,
  undoPointsMax,
  undoPointsOf,
  unmarkedOf,
} from '#cluster/catalog/names/name-undo.ts';
import {
  type NameRecord,
  type NameVersion,
  namesGet,
  settingsDefault,
  stepsMax,
  writeName,
} from '#cluster/catalog/names/names.ts';
import { namesHeldBack } from '#cluster/catalog/names/query-held-back.ts';
import { versionsMax } from '#files/names/edit/rules.ts';
import recording from '../../../fixtures/formats/undo-1/names.json' with { type: 'json' };
import { allocate, createBench } from '../../cluster/catalog/log-writer.ts';
import { useNodes } from './cluster.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

const version = (number: number, more: Partial<NameVersion> = {}): NameVersion => ({
  cid: `c${number}`,
  version: number,
  atMs: number,
  ...more,
});

/** An undo point for each time, which is also its number. They come oldest first. */
const pointsAt = (timesMs: number[], more: Partial<NameVersion> = {}): NameVersion[] =>
  timesMs.map((ms) => version(ms, { precedesRemoval: true, replacedAtMs: ms, ...more })).reverse();

const range = (count: number, step = 1, from = 0): number[] =>
  Array.from({ length: count }, (_, at) => from + at * step);

const staying = (versions: NameVersion[], wallMs: number): number[] =>
  [...undoPointsOf(versions, settingsDefault, wallMs)].sort((a, b) => a - b);

describe('the rule', () => {
  test.each([
    [{}, dayMs],
    [{ keepForMs: 30 * dayMs }, dayMs],
    [{ keepForMs: hourMs }, hourMs],
    [{ keep: 9 }, 0],
    [{ keep: 50 }, 0],
    [{ isBucket: true }, 0],
  ] as const)('a name with %j keeps an undo point for %d ms', (given, undoMs) => {
    const settings = { ...settingsDefault, ...given };
    expect(undoMsOf(settings)).toBe(undoMs);
    expect(undoPointsOf(pointsAt([5]), settings, 0).size).toBe(undoMs > 0 ? 1 : 0);
  });

  test('an undo point stays for a day after the removal, and no other version does', () => {
    const versions = [version(9, { replacedAtMs: 9 }), ...pointsAt([5])];
    expect([staying(versions, dayMs + 4), staying(versions, dayMs + 5)]).toEqual([[5], []]);
  });

  test('beyond their number, the oldest of each hour stay', () => {
    const newest = range(undoPointsMax, 1, 2 * hourMs + 10);
    const older = [1, hourMs - 1, hourMs, hourMs + 1, 2 * hourMs + 1, 2 * hourMs + 2];
    const versions = pointsAt([...older, ...newest]);
    expect(staying(versions, 3 * hourMs)).toEqual([1, hourMs, 2 * hourMs + 1, ...newest]);
  });

  test('even without a clock, release 0.7 finds too few versions to refuse a sync', () => {
    const times = [...range(100, hourMs), ...range(undoPointsMax, 1, 99 * hourMs + 1)];
    const points = staying(pointsAt(times), Number.NEGATIVE_INFINITY);
    expect(points).toHaveLength(undoPointsMax + 25);
    expect(points.length + settingsDefault.keep + stepsMax).toBeLessThan(versionsMax.unverified);
  });

  test('a version is compared with its successor unless it is marked, passed or a day old', () => {
    const older = [version(50), version(40, { edit: 'passed' }), ...pointsAt([30])];
    const versions = [version(60), ...older, version(20, { replacedAtMs: 25 }), version(10)];
    const record = { versions, settings: settingsDefault } as unknown as NameRecord;
    const found = (one: NameRecord, wallMs: number) =>
      unmarkedOf(one, wallMs).map(({ version, by, atMs }) => [version.version, by.version, atMs]);
    expect(found(record, dayMs + 20)).toEqual([
      [50, 60, 60],
      [20, 30, 25],
    ]);
    expect(found({ ...record, settings: { ...settingsDefault, keep: 2 } }, 0)).toEqual([]);
  });

  test('no fallback reaches across a gap, where it would publish an undo point', () => {
    const versions = [5, 4, 3, 2, 1].map((number) => version(number, { hasPreviousFiles: true }));
    const kept = keptAfter(versions, new Set([3, 2]), new Set([2]));
    expect(kept.map((one) => [one.version, one.hasPreviousFiles])).toEqual([
      [5, true],
      [4, undefined],
      [2, undefined],
      [1, true],
    ]);
  });

  test.each([
    [
      'undo points',
      [...range(10).map((at) => version(100 - at)), ...pointsAt(range(10))],
      'withUndoPoints',
    ],
    [
      'old steps that are undo points',
      [version(9), ...pointsAt(range(6), { edit: 'step' })],
      'withUndoPoints',
    ],
    ['old steps', [version(9), ...range(6).map((at) => version(8 - at, { edit: 'step' }))], 'due'],
    ['a passed state', [version(9), version(8, { edit: 'passed' }), ...pointsAt([1])], 'due'],
    ['eleven versions', range(11).map((at) => version(100 - at)), 'due'],
  ])('a name with %s in surplus', (_, versions, list) => {
    const bench = createBench();
    for (const one of writeName('a', null, { versions, settings: settingsDefault })) bench.run(one);
    const found = namesDue(bench.db, { wallMs: hourMs });
    expect(found).toEqual({ due: [], withUndoPoints: [], [list]: ['a'] });
    expect(namesHeldBack(bench.db, { wallMs: hourMs })).toEqual([]);
  });
});

describe("the leader's round", () => {
  const nodeOf = useNodes();

  /** Moves the name through these folders, and then through ten that remove nothing. */
  async function movedThrough(...folders: Record<string, string>[]) {
    const node = nodeOf();
    const later = range(10).map((at) => ({ ...folders.at(-1), later: `${at}` }));
    const cids: string[] = [];
    for (const files of [...folders, ...later]) {
      const { root } = await node.store(files);
      node.verified.add(root);
      await node.set('home', root);
      cids.push(root);
    }
    const old = cids.slice(0, folders.length);
    const record = () => present(namesGet(node.bench.db, { name: 'home' }), 'the name');
    const movedMs = record().versions[0].atMs;
    node.agent.reachedWallMs = () => movedMs;
    const pinned = async () => (await node.pinnedOf(...old)).map((cid) => old.indexOf(cid));
    return { ...node, old, pinned, record, movedMs };
  }
  const [withThesis, without] = [{ 'a/thesis': 'x', 'a/b': '1' }, { 'a/b': '1' }];

  test('keeps the versions before a removal for a day, and releases the others', async () => {
    const changed = { ...withThesis, 'a/b': '2' };
    const node = await movedThrough(changed, withThesis, without, { a: 'a file now' });
    expect(await node.pinned()).toEqual([1, 2]);
    const { rowVersion } = node.record();
    expect([await node.pinned(), node.record().rowVersion]).toEqual([[1, 2], rowVersion]);
    expect(await node.history('home')).toHaveLength(12);
    expect((await node.call('GET', '/v1/names/home')).body.undoMs).toBe(dayMs);
    node.agent.reachedWallMs = () => node.movedMs + dayMs - 1000;
    expect(await node.pinned()).toEqual([1, 2]);
    node.agent.reachedWallMs = () => node.movedMs + dayMs;
    expect(await node.pinned()).toEqual([]);
  });

  test('keeps a version that it cannot compare', async () => {
    const node = await movedThrough({ a: '1' }, { a: '2' });
    node.blocks.delete(String(node.old[0]));
    expect(await node.pinned()).toEqual([0]);
  });

  test('releases them once --keep is set', async () => {
    const node = await movedThrough(withThesis, without);
    expect(await node.pinned()).toEqual([0]);
    await node.set('home', '@home', 9);
    expect(await node.pinned()).toEqual([]);
  });

  test('releases those on a full store, and keeps the last ten', async () => {
    const node = await movedThrough(withThesis, without);
    const { agent, bench, old } = node;
    expect(await node.pinned()).toEqual([0]);
    bench.run(allocate(String(old[0]), ['peer-1'], 0));
    const members = [1, 2].map((number) => ({ name: `n${number}`, peerId: `peer-${number}` }));
    async function pinnedDuring(code: string, name: string): Promise<number[]> {
      agent.status = async () => ({ members, incidents: [{ code, nodes: [name] }] }) as never;
      return node.pinned();
    }
    expect(await pinnedDuring('store-full', 'n2')).toEqual([0]);
    expect(await pinnedDuring('store-down', 'n1')).toEqual([0]);
    expect(await pinnedDuring('store-full', 'n1')).toEqual([]);
    expect(await node.history('home')).toHaveLength(10);
  });
});

test('the recording undo-1 has an undo point, which its bucket does not keep', () => {
  const bench = createBench();
  for (const command of recording.commands as Command[]) bench.run(command);
  const points = ['home', 'bucket'].map((name) => {
    const { versions, settings } = present(namesGet(bench.db, { name }), 'the name');
    return [...undoPointsOf(versions, settings, hourMs)];
  });
  expect(points).toEqual([[20], []]);
});
