// Plants one small bug at a time in the files that test/mutants.ts lists, in a copy of the checkout,
// and runs their tests. It fails if a bug survives without a reason, or a reason is out of date.
// Usage: node scripts/mutate.mjs [--list] [--from N] [--match PATTERN] [FILE...]
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { targets } from '../test/mutants.ts';

const root = join(import.meta.dirname, '..');
/** A run that takes this many times as long as the one without a bug counts as hanging. */
const slownessMax = 4;

/** Each match in a line of code gives one mutant. The upper-case ones are for SQL. */
const operators = [
  [/ && /g, ' || '],
  [/ \|\| /g, ' && '],
  [/ === /g, ' !== '],
  [/ !== /g, ' === '],
  [/ > /g, ' <= '],
  [/ < /g, ' >= '],
  [/ >= /g, ' < '],
  [/ <= /g, ' > '],
  [/(?<=[ (])!(?=\w)/g, ''],
  [/(?<=^ +)(?:(?:if|for) \(.*\) |else )?(?:await |throw |yield\* )?[\w.?]+\(.*\);$/g, ';'],
  [/(?<=^ +)if \(.*\) (?:return|continue|throw)\b.*;$/g, ';'],
  [/(?<=^ +)\w+ \+?= .*;/g, ';'],
  [/(?<=^ +)(?:(?:if|for) \(.*\) )?\w+\.[\w.]+ \+?= .*;$/g, ';'],
  [/(?<=\|\| |=> )\w+(?:\.has)?\(key\)/g, 'false'],
  [/\bNOT /g, ''],
  [/(?<!BETWEEN \S+) AND /g, ' OR '],
];

/** The `if (...)` that the line begins with, or an empty text. */
function conditionOf(line) {
  if (!/^\s*(else )?if \(/.test(line)) return '';
  let depth = 0;
  for (const { index, 0: bracket } of line.matchAll(/[()]/g)) {
    depth += bracket === '(' ? 1 : -1;
    if (depth === 0) return line.slice(0, index + 1);
  }
  return '';
}

function* mutantsOf({ file, only, except }) {
  const lines = readFileSync(join(root, file), 'utf8').split('\n');
  const seen = new Set();
  for (const [at, line] of lines.entries()) {
    const isCode = !/^\s*(\/\/|\/?\*|import )/.test(line);
    if (!isCode || only?.test(line) === false || except?.test(line)) continue;
    for (const [pattern, replacement] of operators)
      for (const { index, 0: found } of line.matchAll(pattern)) {
        const changed = line.slice(0, index) + replacement + line.slice(index + found.length);
        const isDropped = changed.trim() === ';';
        // An `else` without its `if` is a syntax error, which any test would catch.
        const keepsCondition = isDropped && /^\s*else\b/.test(lines[at + 1]);
        const planted = keepsCondition ? `${conditionOf(line)};` : changed;
        const source = lines.with(at, planted).join('\n');
        if (seen.has(`${at} ${changed}`)) continue;
        seen.add(`${at} ${changed}`);
        const text = isDropped ? `without ${found}` : changed.trim();
        yield { place: `${file}:${at + 1}`, text, source };
      }
  }
}

function copyCheckout() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-mutants-'));
  process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
  for (const name of ['src', 'test', 'package.json'])
    cpSync(join(root, name), join(dir, name), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  // Node strips the types itself and caches the result, which halves the time of a run.
  const test = { pool: 'threads', isolate: false, maxWorkers: 1, bail: 1, testTimeout: 20_000 };
  const experimental = { viteModuleRunner: false, nodeLoader: false };
  const config = JSON.stringify({ test: { ...test, experimental } });
  writeFileSync(join(dir, 'vitest.config.mjs'), `export default ${config};\n`);
  return dir;
}

function runTests(dir, tests, timeout) {
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  const env = { ...process.env, NODE_COMPILE_CACHE: join(dir, 'compiled'), TMPDIR: dir };
  const how = { cwd: dir, env, timeout, killSignal: 'SIGKILL', encoding: 'utf8' };
  return spawnSync(process.execPath, [vitest, 'run', ...tests], how);
}

/** Returns the time limit of a mutant's run. */
function checkOriginal(dir, tests) {
  const begunMs = performance.now();
  const { status, stdout, stderr } = runTests(dir, tests);
  if (status !== 0) throw new Error(`the tests fail without a bug:\n${stdout}${stderr}`);
  return Math.ceil((performance.now() - begunMs) * slownessMax);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    list: { type: 'boolean', default: false },
    from: { type: 'string', default: '1' },
    match: { type: 'string', default: '' },
  },
});
const isChosen = ({ file }) =>
  positionals.length === 0 || positionals.some((part) => file.includes(part));
const chosen = targets.filter(isChosen);
if (chosen.length === 0) throw new Error(`test/mutants.ts lists no ${positionals.join(' or ')}`);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const dir = values.list ? null : copyCheckout();
const counts = { caught: 0, hung: 0, excused: 0, SURVIVED: 0, 'NEEDLESS REASON': 0 };
let number = 0;

for (const target of chosen) {
  const { file, tests, reasons = {} } = target;
  let timeoutMs = null;
  for (const { place, text, source } of mutantsOf(target)) {
    number += 1;
    if (number < Number(values.from) || !new RegExp(values.match).test(text)) continue;
    if (dir === null) {
      console.log(`${number} ${place} ${text}`);
      continue;
    }
    timeoutMs ??= checkOriginal(dir, tests);
    writeFileSync(join(dir, file), source);
    const { status, error } = runTests(dir, tests, timeoutMs);
    // A signal ends the run here. Otherwise the tests that it has killed would count as failed.
    await nextTurn();
    cpSync(join(root, file), join(dir, file));
    const caught = error?.code === 'ETIMEDOUT' ? 'hung' : 'caught';
    const verdicts = status === 0 ? ['SURVIVED', 'excused'] : [caught, 'NEEDLESS REASON'];
    const verdict = verdicts[Number(text in reasons)];
    counts[verdict] += 1;
    console.log(`${number} ${verdict} ${place} ${text}`);
  }
}
if (dir !== null) console.log(counts);
process.exitCode = counts.SURVIVED + counts['NEEDLESS REASON'] > 0 ? 1 : 0;
