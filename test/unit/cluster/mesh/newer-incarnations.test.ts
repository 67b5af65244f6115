/** Two machines ran with one key, and the one with the higher incarnation is gone. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nextIncarnation } from '#cluster/mesh/identity.ts';
import { createNewerIncarnations } from '#cluster/mesh/newer-incarnations.ts';

function run(take: (atLeast: number) => Promise<number> = async (atLeast) => atLeast) {
  const time = { monoMs: 0 };
  const seen = { suspicions: 0 };
  const runs = createNewerIncarnations({
    incarnation: 100,
    take,
    monoMs: () => time.monoMs,
    onSuspicion: () => {
      seen.suspicions += 1;
    },
  });
  return { runs, time, seen };
}

test('a node exceeds the incarnation of a vanished copy of itself, also at its next start', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-runs-'));
  try {
    const { runs, time } = run((atLeast) => nextIncarnation(dir, atLeast));
    await runs.round(3);
    expect(runs.incarnation()).toBe(100);
    runs.heard({ incarnation: 500, seq: 1 });
    time.monoMs = 20_000;
    runs.heard({ incarnation: 500, seq: 2 });
    time.monoMs = 40_000;
    await runs.round(3);
    // It spoke 20 s ago: two that both live don't chase each other upwards.
    expect(runs.incarnation()).toBe(100);
    // Its last word comes again with every exchange, and is no sign of life.
    runs.heard({ incarnation: 500, seq: 2 });
    time.monoMs = 50_000;
    await runs.round(3);
    expect(runs.incarnation()).toBe(501);
    expect(await nextIncarnation(dir, 0)).toBe(502);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test('in a large cluster, where each speaks less often, silence takes longer', async () => {
  const { runs, time } = run();
  runs.heard({ incarnation: 500, seq: 1 });
  time.monoMs = 50_000;
  await runs.round(50);
  expect(runs.incarnation()).toBe(100);
  time.monoMs = 300_000;
  await runs.round(50);
  expect(runs.incarnation()).toBe(501);
});

test('an implausible incarnation is not exceeded, and a failed write is tried again', async () => {
  const stolen = run();
  stolen.runs.heard({ incarnation: Number.MAX_SAFE_INTEGER, seq: 1 });
  stolen.time.monoMs = 60_000;
  await stolen.runs.round(3);
  expect(stolen.runs.incarnation()).toBe(100);
  let full = true;
  const { runs, time } = run(async (atLeast) => {
    if (full) throw new Error('ENOSPC');
    return atLeast;
  });
  runs.heard({ incarnation: 500, seq: 1 });
  time.monoMs = 60_000;
  await runs.round(3);
  expect(runs.incarnation()).toBe(100);
  full = false;
  await runs.round(3);
  expect(runs.incarnation()).toBe(501);
});

test('the same record raises the suspicion of a second machine only once', () => {
  const { runs, time, seen } = run();
  expect(runs.suspected()).toBe(false);
  runs.heard({ incarnation: 100, seq: 7 });
  expect(runs.suspected()).toBe(false);
  runs.heard({ incarnation: 500, seq: 1 });
  expect([runs.suspected(), seen.suspicions]).toEqual([true, 1]);
  time.monoMs = 3_600_000;
  runs.heard({ incarnation: 500, seq: 1 });
  expect([runs.suspected(), seen.suspicions]).toEqual([false, 1]);
});
