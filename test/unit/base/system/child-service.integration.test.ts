import { readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { sharesCpuBySession } from '#base/system/child-priority.ts';
import { type ChildOptions, createChildService } from '#base/system/child-service.ts';
import type { Misbehaving } from './misbehaving-child.ts';

function childWith(options: Partial<ChildOptions>) {
  const file = new URL('./misbehaving-child.ts', import.meta.url);
  const child = createChildService<Misbehaving>({
    name: 'it',
    file,
    idleMs: 60_000,
    callMsMax: 60_000,
    ...options,
  });
  onTestFinished(child.stop);
  return child;
}

test('a child passes errors on, ends when idle and starts again', async () => {
  const child = childWith({ idleMs: 1 });
  await expect(child.call('refuse')).rejects.toMatchObject({ code: 'bad-request', message: 'no' });
  const first = await child.call('pid');
  await expect.poll(child.isRunning).toBe(false);
  expect(await child.call('pid')).not.toBe(first);
});

test('a child has a low priority, also among sessions', async () => {
  const pid = await childWith({}).call('pid');
  expect(getPriority(pid)).toBeGreaterThanOrEqual(10);
  if (!sharesCpuBySession()) return;
  const groupOf = (of: number): string => readFileSync(`/proc/${of}/autogroup`, 'latin1');
  await expect.poll(() => groupOf(pid), { timeout: 20_000 }).toMatch(/nice 1\d/);
  expect(groupOf(process.pid)).not.toBe(groupOf(pid));
});

test('a child that exceeds its deadline is killed', async () => {
  await expect(childWith({ callMsMax: 500 }).call('spin')).rejects.toThrow(
    'it took longer than 0.5 s',
  );
});

test('a child that exceeds its memory is killed, and the next call works', async () => {
  const child = childWith({ megabytesMax: 250 });
  await expect(child.call('hoard')).rejects.toThrow('it needed over 250 MB of memory');
  expect(await child.call('pid')).toBeGreaterThan(0);
});

test('a child that works unasked is killed for its memory between calls too', async () => {
  const child = childWith({ megabytesMax: 250, worksUnasked: true });
  await child.call('growLater');
  await expect.poll(child.isRunning, { timeout: 20_000 }).toBe(false);
});
