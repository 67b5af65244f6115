/** Counts the steps of agent processes from outside, with two preloaded counters. Linux. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { systemCode } from '#base/error.ts';

export const kinds = {
  statements: 'SQL statements',
  changes: 'SQL statements that write',
  commits: 'commits',
  syncs: 'syncs',
  messages: 'thread messages',
  frames: 'mesh frames',
  timers: 'timers that rang',
  bytes: 'bytes written',
};

/** How often each step was taken. A step's name begins with its kind. */
export type Steps = Record<string, number>;

export function sumOf(all: readonly Steps[]): Steps {
  const sum: Steps = {};
  for (const [step, count] of all.flatMap(Object.entries)) sum[step] = (sum[step] ?? 0) + count;
  return sum;
}

export const totalOf = (steps: Steps, kind: string): number =>
  Object.entries(steps).reduce(
    (sum, [step, count]) => sum + (step.startsWith(kind) ? count : 0),
    0,
  );

async function stepsOfThread(socket: string): Promise<Steps> {
  try {
    return JSON.parse((await text(connect(socket))) || '{}');
  } catch (thrown) {
    const hasEnded = ['ECONNREFUSED', 'ECONNRESET', 'ENOENT'].includes(systemCode(thrown));
    if (hasEnded) return {};
    throw thrown;
  }
}

export function createCounters() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-cost-'));
  const library = join(dir, 'disk-counter.so');
  const source = join(import.meta.dirname, 'disk-counter.c');
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, source]);
  let disk = Buffer.alloc(16);
  writeFileSync(join(dir, 'disk'), disk);

  return {
    /** For the agents. */
    env: {
      COST_COUNTERS: dir,
      LD_PRELOAD: library,
      NODE_OPTIONS: `--require "${join(import.meta.dirname, 'step-counter.cjs')}"`,
    },
    /** The steps of all agents since the last call. */
    async take(): Promise<Steps> {
      const threads = await Promise.all(globSync(join(dir, '*.socket')).map(stepsOfThread));
      const earlier = disk;
      disk = readFileSync(join(dir, 'disk'));
      const growthAt = (at: number) =>
        Number(disk.readBigUInt64LE(at) - earlier.readBigUInt64LE(at));
      return sumOf([...threads, { syncs: growthAt(0), bytes: growthAt(8) }]);
    },
    remove: () => rmSync(dir, { recursive: true, force: true }),
  };
}
