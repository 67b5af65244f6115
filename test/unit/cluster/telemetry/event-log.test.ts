import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openEventStore } from '#cluster/log/event-store.ts';
import { createUntypedLog } from './untyped-log.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-events-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('what happened before the store was open is stored too, and numbers go on', async () => {
  const first = createUntypedLog(() => 0);
  first.append('early', { n: 1 });
  expect(first.nextSeq()).toBeNull();
  const store = await openEventStore({ dir });
  await first.attach(store);
  first.append('late', { n: 2 });
  expect(first.after(0, 10).map(({ seq, type }) => [seq, type])).toEqual([
    [1, 'early'],
    [2, 'late'],
  ]);
  expect(first.nextSeq()).toBe(3);
  await store.close();

  const second = createUntypedLog(() => 1000);
  second.append('again', {});
  const reopened = await openEventStore({ dir });
  await second.attach(reopened);
  expect(second.after(1, 10).map(({ seq, at, type }) => [seq, at.slice(11, 19), type])).toEqual([
    [2, '00:00:00', 'late'],
    [3, '00:00:01', 'again'],
  ]);
  expect(second.after(0, 1)).toHaveLength(1);
  await reopened.close();
});

test('the ring has a maximum and listeners can leave', () => {
  const log = createUntypedLog(() => 0);
  const heard: number[] = [];
  const leave = log.onEvent((event) => heard.push(event.seq));
  for (let i = 0; i < 2001; i++) log.append('x', {});
  leave();
  log.append('x', {});
  expect(heard).toHaveLength(2001);
  expect(log.newest().length).toBeLessThanOrEqual(2000);
  expect(log.newest().at(-1)?.seq).toBe(2002);
});

test('a listener that has missed more than memory holds gets the rest from the disk', async () => {
  const log = createUntypedLog(() => 0);
  const store = await openEventStore({ dir });
  await log.attach(store);
  for (let n = 1; n <= 2500; n++) log.append('x', { n });
  const heard: number[] = [];
  for (;;) {
    const page = await log.since(heard.at(-1) ?? 0, 100);
    if (page.length === 0) break;
    heard.push(...page.map(({ seq }) => seq));
  }
  expect(heard).toEqual(Array.from({ length: 2500 }, (_, i) => i + 1));
  // What the disk has lost is passed over.
  rmSync(dir, { recursive: true });
  const [first] = await log.since(0, 10);
  expect(first).toEqual(log.newest()[0]);
  await store.close();
});
