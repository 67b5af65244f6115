/** One history, whose answers come from the oracle and are proven by real catalogs. */
import { expect, test } from 'vitest';
import { encodeEnvelope, type SimpleCommand } from '#base/wire/cluster/command.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import { createLogChecks, type LogChecks } from './log-checks.ts';
import { createNodeCatalog } from './world.ts';

const session = 'a'.repeat(32);

/** A session is opened, then the same register is written again and again. */
function entriesTo(last: number): Entry[] {
  const entries: Entry[] = [];
  for (let index = 1; index <= last; index++) {
    const command: SimpleCommand =
      index === 1
        ? { type: 'session.open', node: 'n' }
        : { type: 'index.put', index: 'peer_lists', key: 'k', value: {}, expectedVersion: null };
    const envelope = { v: 1 as const, session, seq: index - 1, atMs: 0, idempotency: null };
    const data = encodeEnvelope({ ...envelope, command });
    const previousHash = entries.at(-1)?.hash ?? chainStart;
    entries.push(makeEntry({ previousHash, epoch: 'e', index, term: 1, kind: 'command', data }));
  }
  return entries;
}

function makeChecks(): LogChecks {
  return createLogChecks((check, detail) => {
    throw new Error(`${check}: ${detail}`);
  }, 2);
}

test('a node behind gives a snapshot of its own place, and another goes on from it', () => {
  const log = makeChecks();
  const entries = entriesTo(6);
  const [ahead, behind, late] = ['a', 'b', 'c'].map((id) => createNodeCatalog(id, log));
  ahead?.apply(entries);
  log.catalogs.settle();
  behind?.apply(entries.slice(0, 3));
  const dump = behind?.dump();
  expect(dump?.index).toBe(3);
  if (dump !== undefined) late?.install(dump);
  expect(late?.versionOf('peer_lists', 'k')).toBe(3);
  expect(late?.apply(entries.slice(3)).map(({ index }) => index)).toEqual([4, 5, 6]);
  log.catalogs.settle();
  expect([6, 2, 1].map((index) => log.catalogs.versionAt('peer_lists', 'k', index))).toEqual([
    6, 2, 0,
  ]);
  log.catalogs.close();
});

test('a loss of power goes back to the last checkpoint', () => {
  const node = createNodeCatalog('a', makeChecks());
  node.apply(entriesTo(2));
  node.checkpoint();
  node.apply(entriesTo(3).slice(2));
  node.losePower();
  expect(node.appliedIndex()).toBe(2);
  expect(() => node.apply(entriesTo(4).slice(3))).toThrow('entry 4 follows 2');
});

test('a real catalog that answers or holds something else is named', () => {
  const log = makeChecks();
  const node = createNodeCatalog('a', log);
  node.apply(entriesTo(2));
  const { answer } = log.history()[1] ?? {};
  answer?.result.fill(0xf6, -1);
  expect(() => log.catalogs.settle()).toThrow(/^answer: entry 2: .*"version":2.*, not/);
  log.catalogs.close();
});

test('another entry at a place that was applied is named', () => {
  const log = makeChecks();
  createNodeCatalog('a', log).apply(entriesTo(2));
  const [first, second] = entriesTo(2) as [Entry, Entry];
  const other = createNodeCatalog('b', log);
  expect(() => other.apply([first, { ...second, hash: 'f'.repeat(64) }])).toThrow(
    /^committed-prefix: entry 2: b applied/,
  );
});
