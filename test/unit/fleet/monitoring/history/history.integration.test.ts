/** The history with its real journal and child process. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loopRecords } from '#base/system/loop-registry.ts';
import { createHistory } from '#fleet/monitoring/history/history.ts';

const nowMs = 1_800_000_000_000;
const query = { metric: 'pins', node: null, fromMs: nowMs, toMs: nowMs + 60_000, stepMs: 10_000 };

test('samples survive a restart, a full journal is emptied, and damage is overcome', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'bellwether-history-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const dir = join(parent, 'history');
  const open = () => {
    const onFailure = (text: string, error: unknown) => expect.unreachable(`${text}: ${error}`);
    const history = createHistory({ dir, bytesMax: 4e6, wallMs: () => nowMs, onFailure });
    onTestFinished(history.stop);
    return history;
  };
  const first = open();
  await first.record({ atMs: nowMs, nodes: { '': { pins: 1 } } });
  await first.stop();
  expect(existsSync(join(dir, 'history.sqlite'))).toBe(false);

  const second = open();
  await second.record({ atMs: nowMs + 10_000, nodes: { '': { pins: 2, ['x'.repeat(3e5)]: 0 } } });
  expect(existsSync(join(dir, 'recent.jsonl'))).toBe(false);
  expect(await second.points(query)).toEqual([
    [nowMs, 1],
    [nowMs + 10_000, 2],
  ]);
  await second.stop();

  writeFileSync(join(dir, 'history.sqlite'), Buffer.alloc(8192, 'damage'));
  const third = open();
  await third.record({ atMs: nowMs + 20_000, nodes: { '': { pins: 3 } } });
  expect(await third.points(query)).toEqual([[nowMs + 20_000, 3]]);
});

test('a sample that is not written is a failure in the registry of loops', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'bellwether-history-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const dir = join(parent, 'history');
  writeFileSync(dir, 'no folder');
  const history = createHistory({ dir, bytesMax: 4e6, wallMs: () => nowMs, onFailure: () => {} });
  onTestFinished(history.stop);
  await history.record({ atMs: nowMs, nodes: {} });
  const failure = { name: 'write-history', failures: 1 };
  expect(loopRecords()).toContainEqual(expect.objectContaining(failure));
});
