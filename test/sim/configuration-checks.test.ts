/** When a joint configuration may be left, as the disks say. */
import { expect, test } from 'vitest';
import { encodeConfiguration } from '#base/wire/cluster/configuration.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import type { Configuration, PersistJob } from '#cluster/consensus/api.ts';
import { createConfigurationChecks } from './configuration-checks.ts';
import { certificate } from './roster.ts';
import type { SimNode } from './sim-node-api.ts';

const ids = ['a', 'b', 'c'];
const members = ids.map((id) => certificate(id, 'master', 0));

function logOf(...configurations: Pick<Configuration, 'voters' | 'outgoing'>[]): Entry[] {
  const log: Entry[] = [];
  for (const voting of configurations) {
    const previousHash = log.at(-1)?.hash ?? chainStart;
    const link = { previousHash, epoch: 'e', index: log.length + 1, term: 1 };
    const data = encodeConfiguration({ members, ...voting });
    log.push(makeEntry({ ...link, kind: 'config', data }));
  }
  return log;
}

const [first, joint, left] = logOf(
  { voters: ids, outgoing: null },
  { voters: ['a', 'b'], outgoing: ids },
  { voters: ['a', 'b'], outgoing: null },
) as [Entry, Entry, Entry];

/** a leads and leaves the joint configuration, which `writers` have; then only `there` are left. */
function leave(writers: readonly string[], there: readonly string[], bySnapshot = false): string[] {
  const failed: string[] = [];
  const nodes = ids.map((id) => {
    const entries = [first];
    const disk = { durable: () => ({ snapshot: null, entries }) };
    const rest = { leads: () => id === 'a', term: () => 1, maintenance: () => ({ paused: false }) };
    return { entries, node: { id, disk, ...rest } as unknown as SimNode };
  });
  let present = nodes;
  const checks = createConfigurationChecks({
    nowMs: () => 0,
    nodes: () => present.map(({ node }) => node),
    fail: (check) => {
      failed.push(check);
    },
  });
  const write = (id: string, entry: Entry): void => {
    for (const { entries, node } of nodes) {
      if (node.id !== id) continue;
      const job: PersistJob = {
        id: 1,
        hardState: null,
        installSnapshot: null,
        cutBackTo: null,
        append: [entry],
      };
      checks.onPersist(node, job);
      entries.push(entry);
    }
  };
  for (const { node } of nodes) checks.onStart(node);
  for (const id of writers) write(id, joint);
  if (bySnapshot) {
    const configuration = { members, voters: ['a', 'b'], outgoing: ids };
    const installSnapshot = { meta: { configurationIndex: joint.index, configuration } };
    const job = { installSnapshot, cutBackTo: null, append: [] } as unknown as PersistJob;
    for (const { node } of nodes) if (node.id === 'a') checks.onPersist(node, job);
  }
  present = nodes.filter(({ node }) => there.includes(node.id));
  write('a', left);
  return failed;
}

test('a voter that had written it and has come over to another epoch since counts', () => {
  expect(leave(['a', 'b'], ids)).toEqual([]);
  expect(leave(['a', 'b'], ['a', 'c'])).toEqual([]);
});

test('a voter that never had it does not, wherever it is now', () => {
  expect(leave(['a', 'c'], ids)).toEqual(['joint-left-early']);
  expect(leave(['a', 'c'], ['a', 'c'])).toEqual(['joint-left-early']);
});

test('a leader that has it from a snapshot knows no hash of it, and may leave it', () => {
  expect(leave(['a', 'b'], ids, true)).toEqual([]);
});
