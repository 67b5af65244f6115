/** The table of links on its own. Its blocks have rows, and no bytes. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { createBlockLinks, rowsAtOnce } from '#content/stores/block-links.ts';
import { isSpan, nodeOfBlock, wholenessOf } from '#content/stores/stored-states.ts';
import { folderBlock, rawBlock } from '../dag-blocks.ts';
import { keyOf, openMemoryStorage } from '../memory-storage.ts';

const conflict = 'a block was lost or doubted';
const range = (from: number, count: number) => Array.from({ length: count }, (_, at) => from + at);
/** The nodes of the block with this row number, as a file and as a folder. */
const file = (block: number): number => nodeOfBlock(block, 0);
const folder = (block: number): number => nodeOfBlock(block, 1);

/** The block with the row number N has the key `kN`. */
function setUp(blocks = 9) {
  const storage = openMemoryStorage();
  const { db, links } = storage;
  db.sql.exec(`INSERT INTO blocks SELECT value, 'k' || value, 1
    FROM json_each('${JSON.stringify(range(1, blocks))}');
    INSERT INTO loose SELECT id, 0 FROM blocks`);
  const column = (query: string) => db.sql.prepare(query).all().flatMap(Object.values);
  const add = (node: number, children: number[] = [], stamp = 1) =>
    db.together(() => links.add(node, children, stamp));
  const setRoot = (pin: number, root: number, stamp = 1) =>
    db.together(() => links.setRoot(-pin, root, stamp));
  const addFiles = (files: number[]) =>
    db.together(() => {
      for (const node of files) links.add(node, [], 1);
    });

  /** Pin 1 has folder 4 with folder 3 and file 1. Pin 2 has folder 5 with folder 3 and file 2. */
  function addTwoPins(): void {
    addFiles([1, 2, 6].map(file));
    add(folder(3), [file(6)]);
    for (const pin of [1, 2]) {
      add(folder(3 + pin), [folder(3), file(pin)]);
      setRoot(pin, folder(3 + pin));
    }
  }
  return {
    ...storage,
    add,
    addFiles,
    setRoot,
    addTwoPins,
    column,
    release: (pin: number) => db.together(() => links.release(-pin)),
    loose: () => column('SELECT block FROM loose'),
    stamps: () => column('SELECT stamp FROM nodes ORDER BY id'),
    lose: (block: number) => db.sql.exec(`UPDATE blocks SET bytes = -1 WHERE id = ${block}`),
  };
}

test('adding a node says whether its block was loose', () => {
  const { add } = setUp(1);
  expect([add(file(1)), add(folder(1))]).toEqual([true, false]);
});

describe('a release', () => {
  test('loosens only the blocks that no other pin needs, under the present tag', () => {
    const { links, addTwoPins, release, loose, column, contradictions, rows } = setUp(6);
    addTwoPins();
    expect(loose()).toEqual([]);
    const tags = [links.newTag(), links.newTag()] as const;
    release(1);
    expect([loose(), contradictions()]).toEqual([[1, 4], []]);
    expect(tags[1]).toBeGreaterThan(tags[0]);
    expect(column('SELECT DISTINCT collection FROM loose')).toEqual([tags[1]]);
    release(2);
    expect([loose().length, rows('nodes'), rows('links')]).toEqual([6, 0, 0]);
  });

  test('keeps a root that another pin has, and a block that is needed under another codec', () => {
    const { links, add, addTwoPins, setRoot, release, loose, contradictions } = setUp(6);
    addTwoPins();
    setRoot(3, folder(5));
    add(file(4));
    setRoot(4, file(4));
    expect(links.nodesOfBlock(4)).toBe(2);
    expect(links.sizesOf([file(4)])).toEqual([[file(4), 1, 2]]);
    for (const pin of [1, 2]) release(pin);
    expect([loose(), contradictions()]).toEqual([[1], []]);
  });

  test('of a large pin takes several transactions, which start by themselves', async () => {
    const count = rowsAtOnce + 100;
    const { db, links, addFiles, release, rows, loose } = setUp(count + 1);
    const files = range(1, count).map(file);
    addFiles([...files, file(count + 1)]);
    db.together(() => links.attach(-1, files));
    db.together(() => links.attach(-2, [file(count + 1)]));
    expect([...links.partsOf(-1)].map(({ id }) => id)).toEqual(files);
    await links.released();
    release(1);
    expect(rows('loose')).toBe(rowsAtOnce);
    for (let turn = 0; turn < 5; turn++) await nextTurn();
    expect([loose(), links.partIdsOf(-2)]).toEqual([range(1, count), [file(count + 1)]]);
  });

  test('follows when a pin gets its root in place of the nodes that it kept', () => {
    const { db, links, add, addFiles, setRoot, loose, contradictions } = setUp(3);
    addFiles([file(1), file(2)]);
    db.together(() => links.attach(-1, [file(1), file(2)]));
    add(folder(3), [file(1)]);
    setRoot(1, folder(3));
    expect([loose(), contradictions()]).toEqual([[2], []]);
  });
});

test.each<[string, (setting: ReturnType<typeof setUp>) => unknown]>([
  ['a child without a node', ({ add }) => add(folder(7), [file(1), file(8)])],
  ['a child below the stamp', ({ add }) => add(folder(7), [file(1)], 2)],
  ['a lost block', ({ add }) => add(file(9))],
  ['a block without a row', ({ add }) => add(file(10))],
  ['a root below the stamp', ({ setRoot }) => setRoot(3, folder(4), 2)],
  ['a kept node that is gone', ({ links }) => links.attach(-3, [file(8)])],
])('%s is not recorded', (_, record) => {
  const setting = setUp();
  setting.addTwoPins();
  setting.lose(9);
  expect(() => record(setting)).toThrow(conflict);
});

describe('a wide node', () => {
  const files = range(1, 200).map(file);

  test('shares its spans, keeps them when it is hashed again, and releases them', () => {
    const { links, add, addFiles, setRoot, release, rows, loose, contradictions } = setUp(202);
    addFiles(files);
    for (const pin of [1, 2]) {
      add(folder(200 + pin), files);
      setRoot(pin, folder(200 + pin));
    }
    const parts = links.partIdsOf(folder(201));
    expect(parts.filter(isSpan).length).toBeGreaterThan(5);
    expect(links.partIdsOf(folder(202))).toEqual(parts);
    links.doubtBelow(-1);
    addFiles(files);
    add(folder(201), files);
    expect([...links.childrenOf(folder(201))].map(({ id }) => id)).toEqual(files);
    expect(contradictions()).toEqual([]);
    for (const pin of [1, 2]) release(pin);
    expect([loose(), rows('nodes')]).toEqual([range(1, 202), 0]);
  });

  /** Three versions, so that the spans of the first are found, and then remembered. */
  function addVersions({ links }: ReturnType<typeof setUp>, children: number[]): void {
    for (const node of children) links.add(node, [], 1);
    for (const pin of [1, 2, 3]) {
      links.add(folder(300 + pin), children, 1);
      links.setRoot(-pin, folder(300 + pin), 1);
    }
  }

  test.each(['released', 'rolled back'])('does not use a span that was %s', (how) => {
    const setting = setUp(309);
    const { db, links, add, addFiles, release } = setting;
    const first = range(1, 100).map(file);
    const others = range(101, 199).map(file);
    function addAndFail(): void {
      addVersions(setting, first);
      throw new Error('full');
    }
    if (how === 'released') addVersions(setting, first);
    else expect(() => db.together(addAndFail)).toThrow('full');
    for (const pin of [1, 2, 3]) release(pin);
    addFiles([...first, ...others]);
    add(folder(304), others);
    add(folder(305), first);
    expect([...links.childrenOf(folder(305))].map(({ id }) => id)).toEqual(first);
  });

  test('stamps its remembered spans again after a doubt', () => {
    const setting = setUp(309);
    const children = range(1, 100).map(file);
    addVersions(setting, children);
    setting.links.doubtBelow(-1);
    setting.addFiles(children);
    expect(() => setting.add(folder(304), children)).not.toThrow();
  });

  test('keeps spans that a search for them no longer finds', () => {
    const { db, links, add, addFiles } = setUp(201);
    addFiles(files);
    add(folder(201), files);
    const parts = links.partIdsOf(folder(201));
    // The search compares only the newest spans that begin with the same child.
    for (const at of range(1, 9))
      db.sql.exec(`INSERT INTO links VALUES (${2 ** 41 + at}, 0, ${files[0]})`);
    const nodes = db.sql.prepare('SELECT count(*) n FROM nodes');
    const before = nodes.get();
    add(folder(201), files);
    expect([links.partIdsOf(folder(201)), nodes.get()]).toEqual([parts, before]);
  });
});

test('a walk yields each node once, and nothing below a skipped one', async () => {
  const { links, add, addTwoPins } = setUp();
  addTwoPins();
  add(folder(7), [folder(4), folder(5)]);
  const keysBelow = async (skipped: string) => {
    const nodes = await Array.fromAsync(links.below(folder(7), ({ key }) => key === skipped));
    return nodes.map(({ key }) => key).sort();
  };
  expect(await keysBelow('')).toEqual(['k1', 'k2', 'k3', 'k4', 'k5', 'k6']);
  expect(await keysBelow('k3')).toEqual(['k1', 'k2', 'k4', 'k5']);
});

test('a leaf that gets links makes everything above it heavier', () => {
  const { add, addFiles, setRoot, column, contradictions } = setUp(4);
  addFiles([file(1), folder(2)]);
  add(folder(3), [folder(2)]);
  add(folder(4), [folder(3)]);
  setRoot(1, folder(4));
  add(folder(2), [file(1)], 0);
  expect([column('SELECT weight FROM nodes'), contradictions()]).toEqual([[1, 2, 3, 4], []]);
});

describe('stamps', () => {
  test('damage breaks what is above it, and a doubt reaches what is below', () => {
    const { links, addTwoPins, stamps } = setUp();
    addTwoPins();
    expect(links.breakAbove('k1')).toEqual([1]);
    expect(stamps()).toEqual([-1, 1, 1, -1, 1, 1]);
    links.doubtBelow(-1);
    expect(stamps()).toEqual([-1, 1, 0, -1, 1, 0]);
    expect([...links.childrenOf(folder(5))].map(links.isWhole)).toEqual([false, true]);
  });

  test('a pass raises only whole nodes, keeps its stamp, and an urgent one doubts all', async () => {
    const { db, links, addTwoPins, stamps } = setUp();
    addTwoPins();
    links.breakAbove('k1');
    const pass = { id: 'a', isUrgent: false };
    const stamp = links.stampOf(pass);
    await links.restamp([file(1), file(2)], stamp);
    expect(stamps()).toEqual([-1, stamp, 1, -1, 1, 1]);
    expect([links.stampOf(pass), links.floor()]).toEqual([stamp, 1]);
    links.stampOf({ id: 'b', isUrgent: true });
    const floor = createBlockLinks(db).floor();
    expect([links.floor(), wholenessOf({ bytes: 1, stamp }, floor)]).toEqual([floor, 'doubted']);
  });
});

test.each<[string, (setting: ReturnType<typeof setUp>, key: string) => unknown, number]>([
  ['is released', ({ release }) => release(1), 0],
  ['is doubted', ({ links }) => links.doubtBelow(-1), 0],
  ['is damaged', ({ links }, key) => links.breakAbove(key), 7],
  [
    'is found to be lost',
    ({ lose, add }) => {
      lose(1);
      expect(() => add(folder(9), [file(1)])).toThrow(conflict);
    },
    7,
  ],
])('a remembered node that %s is no longer whole', (_, event, left) => {
  const setting = setUp();
  const { db, links, addFiles } = setting;
  const blocks = range(1, 8).map((at) => rawBlock(`${at}`));
  for (const [at, block] of blocks.entries())
    db.sql.exec(`UPDATE blocks SET key = '${keyOf(block)}' WHERE id = ${at + 1}`);
  addFiles(range(1, 8).map(file));
  links.attach(-1, range(1, 8).map(file));
  const below = blocks.map(({ cid }) => ({ cid, bytes: null }));
  expect(links.findWhole(below).size).toBe(8);
  event(setting, keyOf(rawBlock('1')));
  expect(links.findWhole(below).size).toBe(left);
});

test('a remembered leaf that gets links is found with its new weight', () => {
  const { db, links, add, addFiles } = setUp();
  const { cid } = folderBlock({});
  db.sql.exec(`UPDATE blocks SET key = '${keyOf(folderBlock({}))}' WHERE id = 2`);
  addFiles([file(1), folder(2)]);
  const below = range(1, 8).map(() => ({ cid, bytes: null }));
  const weights = () => new Set([...links.findWhole(below).values()].map(({ weight }) => weight));
  expect(weights()).toEqual(new Set([1]));
  add(folder(2), [file(1)]);
  expect(weights()).toEqual(new Set([2]));
});
