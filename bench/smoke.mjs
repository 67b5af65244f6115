// node bench/smoke.mjs [NAME...]: runs each benchmark once at its smallest size, and fails if one
// gives no figures. The figures mean nothing at these sizes, so a missed limit is not a failure.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { benchmarks } from './benchmarks.mjs';

const runner = join(import.meta.dirname, 'run.mjs');
const env = { ...process.env, IDLE_SETTLE_MS: '1000', BENCH_SCALE: '5', BENCH_GOSSIP: '5' };
const timeoutMs = 600_000;

/** Writes a collection in which each query names the subject of one document. */
function writeCollection(folder) {
  const subjects = ['bridges', 'volcanoes', 'violins', 'glaciers', 'bees'];
  const write = (name, lines) => writeFileSync(join(folder, name), `${lines.join('\n')}\n`);
  const documents = subjects.map((id) => ({ id, title: id, text: `A short history of ${id}.` }));
  const queries = subjects.map((id) => ({ id, text: id }));
  const judgments = subjects.map((id) => `${id}\t${id}\t1`);
  const asLines = (records) => records.map((record) => JSON.stringify(record));
  write('corpus.jsonl', asLines(documents));
  write('queries.jsonl', asLines(queries));
  write('qrels.tsv', ['query-id\tcorpus-id\tscore', ...judgments]);
}

function hasFigures(stdout) {
  const last = stdout.trimEnd().split('\n').at(-1);
  return last.startsWith('{') && JSON.parse(last).rows.some(({ ours }) => Number.isFinite(ours));
}

function passes(name, corpus) {
  const words = benchmarks[name].smallest.split(' ').filter((word) => word !== '');
  const args = words.map((word) => (word === 'CORPUS' ? corpus : word));
  const beganMs = performance.now();
  const { stdout, error } = spawnSync(
    process.execPath,
    [runner, name, '--rounds', '1', '--json', ...args],
    { env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'], timeout: timeoutMs },
  );
  const hasPassed = error === undefined && hasFigures(stdout);
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  console.log(`${hasPassed ? 'ran' : 'FAIL'} ${name} (${seconds} s)`);
  return hasPassed;
}

const known = Object.keys(benchmarks).filter((name) => benchmarks[name].smallest !== null);
const asked = process.argv.slice(2);
if (asked.some((name) => !known.includes(name))) {
  console.error(`usage: node bench/smoke.mjs [NAME...]; NAME: ${known.join(', ')}`);
  process.exit(2);
}
const corpus = mkdtempSync(join(tmpdir(), 'bellwether-corpus-'));
try {
  writeCollection(corpus);
  const failed = (asked.length > 0 ? asked : known).filter((name) => !passes(name, corpus));
  if (failed.length > 0) process.exitCode = 1;
} finally {
  rmSync(corpus, { recursive: true });
}
