/** Resource usage, from copies of the files that Linux has in /proc and /sys/fs/cgroup. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { childMegabytes } from '#base/system/cgroup.ts';
import { createResources } from '#cluster/health/resources.ts';

type Files = Readonly<Record<string, string | number>>;
const mebibyte = 2 ** 20;

/** Starts with `before`, and reads the resources two seconds later, with `changes` made. */
async function resourcesOf(before: Files, changes: Files = {}) {
  const root = mkdtempSync(join(tmpdir(), 'bellwether-resources-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (files: Files): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `${String(text).replaceAll('ROOT', root)}\n`);
    }
  };
  write(before);
  let nowMs = 0;
  const read = createResources(root, join(root, 'proc'), () => nowMs);
  nowMs = 2000;
  await read();
  write(changes);
  nowMs = 4000;
  return read();
}

const v2 = {
  'proc/self/cgroup': '0::/pod/agent',
  'proc/self/mountinfo': '35 24 0:30 / ROOT/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw',
  'cgroup/pod/agent/memory.max': 'max',
  'cgroup/pod/agent/cpu.max': 'max 100000',
};

test("cgroup v2: an ancestor's limits count, and the page cache does not", async () => {
  const before = {
    ...v2,
    'cgroup/pod/memory.max': 400 * mebibyte,
    'cgroup/pod/memory.current': 400 * mebibyte,
    'cgroup/pod/memory.stat': `inactive_file ${200 * mebibyte}\nactive_file ${100 * mebibyte}`,
    'cgroup/pod/cpu.max': '50000 100000',
    'cgroup/pod/cpu.stat': 'usage_usec 1000000',
  };
  expect(await resourcesOf(before, { 'cgroup/pod/cpu.stat': 'usage_usec 1900000' })).toMatchObject({
    memoryPercent: 25,
    cpuPercent: 90,
    capacity: { cores: 1, memoryBytes: 400 * mebibyte },
  });
});

test("cgroup v1: a container sees its own group as each mount's root", async () => {
  const before = {
    'proc/self/cgroup': '4:memory:/docker/a\n2:cpu,cpuacct:/docker/a\n0::/',
    'proc/self/mountinfo': [
      '40 30 0:31 /docker/a ROOT/memory ro master:1 - cgroup cgroup rw,memory',
      '41 30 0:32 /docker/a ROOT/cpu ro master:2 - cgroup cgroup rw,cpu,cpuacct',
    ].join('\n'),
    'memory/memory.limit_in_bytes': 200 * mebibyte,
    'memory/memory.usage_in_bytes': 200 * mebibyte,
    'memory/memory.stat': `active_file 0\ntotal_inactive_file ${10 * mebibyte}\ntotal_active_file 0`,
    'cpu/cpu.cfs_quota_us': 25_000,
    'cpu/cpu.cfs_period_us': 100_000,
    'cpu/cpuacct.usage': 0,
  };
  expect(await resourcesOf(before, { 'cpu/cpuacct.usage': 100e6 })).toMatchObject({
    memoryPercent: 95,
    cpuPercent: 20,
  });
});

test('without limits the machine counts, and waiting for the disk is not processor time', async () => {
  const before = {
    ...v2,
    'proc/self/status': 'Cpus_allowed_list:\t1',
    'proc/stat': 'cpu0 0 0 0 0 0 0 0 0 0 0\ncpu1 0 0 0 0 0 0 0 0 0 0',
  };
  const stat = 'cpu0 200 0 0 0 0 0 0 0 0 0\ncpu1 10 0 10 0 180 0 0 0 0 0';
  expect(await resourcesOf(before, { 'proc/stat': stat })).toMatchObject({
    cpuPercent: 10,
    capacity: { memoryBytes: totalmem() },
  });
});

test("a child process gets at most its share of the container's memory", () => {
  const limits = [null, { bytes: 2048 * mebibyte }, { bytes: 16_384 * mebibyte }];
  expect(limits.map((limit) => childMegabytes(768, 0.25, limit))).toEqual([768, 512, 768]);
});
