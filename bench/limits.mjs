// Checks latencies against their limits. Tests only report how long something took (test/timing.ts),
// because that depends on the machine. This benchmark runs those tests one at a time and fails if a
// latency reaches its limit. It needs the real daemons (scripts/install-daemons) and an idle machine.
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { row } from './harness/figures.mjs';

const root = join(import.meta.dirname, '..');

/** The key is the name that a test passes to `reportTiming`. The slowest report counts. */
const limitsMs = {
  'catalog: two pages and the totals of 200,000 pins, median': 50,
  'mesh: second failed redial after kill -9, best of five': 300,
  'mesh: stop with open links': 3000,
  'election: first write after kill -9 of the leader': 5000,
  'rolling restart: longest write gap': 5000,
  'health: member failed after kill -9, less 1 s per step of doubt': 5000,
  'faulty daemon: /livez, median': 50,
  'faulty daemon: status read, median': 50,
  'kubo: kill -9 noticed': 3000,
  'kubo: healthy again after kill -9': 15_000,
  'hung kubo: status read, median': 50,
  'hung kubo: compatibility API read, median': 1000,
  'four hung daemons: read, median': 1000,
  'demo: the failover script': 120_000,
};

/** Runs a command with its output on standard error. Throws if it fails. */
function runOrThrow(file, args, env = {}) {
  const options = { cwd: root, stdio: ['ignore', 2, 2], env: { ...process.env, ...env } };
  const { status } = spawnSync(join(root, file), args, options);
  if (status !== 0) throw new Error(`${file} exited with code ${status}`);
}

function timeTests() {
  const files = globSync('test/**/*.test.ts', { cwd: root }).filter((file) =>
    readFileSync(join(root, file), 'utf8').includes('reportTiming('),
  );
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-limits-'));
  const reports = join(dir, 'timings.ndjson');
  try {
    writeFileSync(reports, '');
    const env = { BELLWETHER_TIMINGS: reports };
    for (const file of files) runOrThrow('node_modules/.bin/vitest', ['run', file], env);
    const lines = readFileSync(reports, 'utf8').split('\n').filter(Boolean);
    // JSON writes an infinite time as null.
    return lines
      .map((line) => JSON.parse(line))
      .map(({ name, ms }) => ({ name, ms: ms ?? Infinity }));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function timeDemo() {
  const startedMs = performance.now();
  runOrThrow('scripts/checks/demo', []);
  return { name: 'demo: the failover script', ms: performance.now() - startedMs };
}

export function run() {
  const timings = Map.groupBy([...timeTests(), timeDemo()], ({ name }) => name);
  const failures = [...timings.keys()]
    .filter((name) => !Object.hasOwn(limitsMs, name))
    .map((name) => `${name}: has no limit`);
  const rows = Object.entries(limitsMs).map(([what, limitMs]) => {
    const reported = timings.get(what)?.map(({ ms }) => ms);
    const ours = reported === undefined ? null : Math.max(...reported);
    if (ours === null) failures.push(`${what}: no test reported it`);
    else if (ours >= limitMs) failures.push(`${what}: over the limit`);
    return row({ what, unit: 'ms', ours, peer: limitMs, peerName: 'limit' });
  });
  const ok = failures.length === 0;
  const profileText = ok ? 'All within their limits.' : `FAILED ${failures.join('\nFAILED ')}`;
  return { rows, ok, profileText };
}
