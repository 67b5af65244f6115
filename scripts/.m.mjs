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
    if (
      ![
        'src/content/stores/block-links.ts:15',
        'src/content/stores/block-links.ts:51',
        'src/content/stores/block-links.ts:52',
        'src/content/stores/block-links.ts:68',
        'src/content/stores/block-links.ts:69',
        'src/content/stores/block-links.ts:174',
        'src/content/stores/block-links.ts:175',
        'src/content/stores/block-links.ts:176',
        'src/content/stores/block-links.ts:177',
        'src/content/stores/block-links.ts:178',
        'src/content/stores/block-links.ts:198',
        'src/content/stores/block-links.ts:202',
        'src/content/stores/block-links.ts:204',
        'src/content/stores/block-links.ts:205',
        'src/content/stores/block-links.ts:206',
        'src/content/stores/block-links.ts:207',
        'src/content/stores/block-links.ts:208',
        'src/content/stores/block-links.ts:249',
        'src/content/stores/block-links.ts:273',
        'src/content/stores/block-links.ts:274',
        'src/content/stores/block-links.ts:275',
        'src/content/stores/block-links.ts:277',
        'src/content/stores/block-links.ts:302',
        'src/content/stores/block-links.ts:303',
        'src/content/stores/block-links.ts:351',
        'src/content/stores/block-links.ts:370',
        'src/content/stores/block-links.ts:376',
        'src/names/edit/editor.ts:25',
        'src/names/edit/editor.ts:66',
        'src/names/edit/editor.ts:67',
        'src/names/edit/editor.ts:143',
        'src/names/edit/editor.ts:144',
        'src/names/edit/editor.ts:145',
        'src/names/edit/editor.ts:146',
        'src/names/edit/editor.ts:147',
        'src/names/edit/editor.ts:148',
        'src/names/edit/editor.ts:204',
        'src/names/edit/editor.ts:205',
        'src/names/edit/editor.ts:206',
        'src/names/edit/editor.ts:213',
        'src/names/edit/editor.ts:217',
        'src/names/edit/editor.ts:218',
        'src/names/edit/editor.ts:219',
        'src/names/edit/editor.ts:220',
        'src/names/edit/editor.ts:223',
        'src/names/edit/editor.ts:224',
        'src/names/edit/editor.ts:225',
        'src/names/edit/editor.ts:281',
        'src/names/edit/editor.ts:288',
        'src/content/stores/block-store.ts:6',
        'src/content/stores/block-store.ts:7',
        'src/content/stores/block-store.ts:19',
        'src/content/stores/block-store.ts:20',
        'src/content/stores/block-store.ts:21',
        'src/content/stores/block-store.ts:22',
        'src/content/stores/block-store.ts:23',
        'src/content/stores/block-store.ts:24',
        'src/content/stores/block-store.ts:25',
        'src/content/stores/block-store.ts:26',
        'src/content/stores/block-store.ts:30',
        'src/content/stores/block-store.ts:51',
        'src/content/stores/block-store.ts:127',
        'src/content/stores/block-store.ts:233',
        'src/content/stores/block-store.ts:234',
        'src/content/stores/block-store.ts:237',
        'src/content/stores/block-store.ts:238',
        'src/content/stores/block-store.ts:239',
        'src/content/stores/block-store.ts:270',
        'src/content/stores/block-store.ts:283',
        'src/content/stores/block-store.ts:341',
        'src/content/stores/block-store.ts:342',
        'src/content/stores/block-store.ts:343',
        'src/content/stores/block-store.ts:344',
        'src/names/edit/copies.ts:17',
        'src/names/edit/copies.ts:20',
        'src/names/edit/copies.ts:71',
        'src/names/edit/copies.ts:72',
        'src/names/edit/copies.ts:123',
        'src/names/edit/copies.ts:235',
        'src/names/edit/copies.ts:261',
        'src/names/edit/copies.ts:262',
        'src/names/edit/copies.ts:265',
        'src/names/edit/copies.ts:266',
        'src/names/edit/copies.ts:270',
        'src/replication/holder/lease-rules.ts:65',
        'src/replication/holder/lease-rules.ts:66',
        'src/replication/holder/lease-rules.ts:67',
        'src/replication/holder/lease-rules.ts:68',
        'src/replication/holder/lease-rules.ts:69',
        'src/replication/holder/lease-rules.ts:70',
        'src/replication/holder/lease-rules.ts:71',
        'src/replication/holder/lease-rules.ts:72',
        'src/replication/holder/lease-rules.ts:73',
        'src/replication/holder/lease-rules.ts:74',
        'src/replication/holder/lease-rules.ts:75',
        'src/replication/holder/lease-rules.ts:87',
        'src/replication/holder/lease-rules.ts:88',
        'src/replication/holder/lease-rules.ts:90',
        'src/replication/holder/lease-rules.ts:91',
        'src/replication/holder/lease-rules.ts:92',
        'src/names/edit/entry.ts:29',
        'src/names/edit/entry.ts:30',
        'src/names/edit/entry.ts:31',
        'src/content/pins/pin-table.ts:24',
        'src/content/pins/pin-table.ts:34',
        'src/content/pins/pin-table.ts:66',
        'src/content/pins/pin-table.ts:67',
        'src/content/pins/pin-table.ts:68',
        'src/content/pins/pin-table.ts:69',
        'src/content/pins/pin-table.ts:70',
        'src/content/pins/pin-table.ts:71',
        'src/content/pins/pin-table.ts:72',
        'src/content/pins/pin-table.ts:73',
        'src/content/pins/pin-table.ts:74',
        'src/content/pins/pin-table.ts:75',
        'src/content/pins/pin-table.ts:163',
        'src/content/pins/pin-table.ts:164',
        'src/content/pins/pin-table.ts:165',
        'src/content/pins/pin-table.ts:166',
        'src/content/pins/pin-table.ts:167',
        'src/content/pins/pin-table.ts:350',
        'src/content/pins/pin-table.ts:351',
        'src/content/pins/pin-table.ts:352',
        'src/content/pins/pin-table.ts:353',
        'src/content/pins/pin-table.ts:354',
        'src/content/pins/pin-table.ts:355',
        'src/content/pins/pin-table.ts:356',
        'src/content/pins/pin-table.ts:359',
        'src/content/pins/pin-table.ts:360',
        'src/content/pins/pin-table.ts:381',
        'src/content/pins/pin-table.ts:382',
        'src/content/pins/pin-table.ts:383',
        'src/content/pins/pin-table.ts:384',
        'src/content/pins/pin-table.ts:385',
        'src/content/pins/pin-table.ts:386',
        'src/content/pins/pin-table.ts:387',
        'src/content/pins/pin-table.ts:388',
        'src/content/pins/pin-table.ts:389',
        'src/content/pins/pin-table.ts:390',
        'src/content/pins/pin-table.ts:391',
        'src/content/pins/pin-table.ts:392',
        'src/content/pins/pin-table.ts:393',
        'src/content/pins/pin-table.ts:394',
        'src/content/pins/pin-table.ts:395',
        'src/content/pins/pin-table.ts:396',
        'src/content/pins/pin-table.ts:397',
        'src/content/pins/pin-table.ts:398',
        'src/content/pins/pin-table.ts:399',
        'src/content/pins/pin-table.ts:400',
        'src/content/pins/pin-table.ts:401',
        'src/content/pins/pin-table.ts:402',
        'src/content/pins/pin-table.ts:403',
        'src/content/pins/pin-table.ts:404',
        'src/content/pins/pin-table.ts:405',
        'src/content/pins/pin-table.ts:406',
        'src/content/pins/pin-table.ts:407',
        'src/content/pins/pin-table.ts:408',
        'src/content/pins/pin-table.ts:409',
        'src/content/pins/pin-table.ts:410',
        'src/content/pins/pin-table.ts:411',
        'src/content/pins/pin-table.ts:412',
        'src/content/pins/pin-table.ts:413',
        'src/content/pins/pin-table.ts:414',
        'src/content/pins/pin-table.ts:415',
        'src/content/pins/pin-table.ts:416',
        'src/content/pins/pin-table.ts:417',
        'src/content/pins/pin-table.ts:418',
        'src/content/pins/pin-table.ts:419',
        'src/content/pins/pin-table.ts:426',
        'src/content/pins/pin-table.ts:510',
        'src/content/pins/pin-table.ts:511',
        'src/replication/holder/leases.ts:150',
        'src/replication/holder/leases.ts:165',
        'src/replication/holder/leases.ts:171',
        'src/replication/holder/leases.ts:173',
        'src/replication/holder/leases.ts:174',
        'src/replication/holder/leases.ts:175',
        'src/replication/holder/leases.ts:176',
        'src/replication/holder/leases.ts:185',
        'src/replication/holder/leases.ts:186',
        'src/names/edit/answers.ts:7',
        'src/names/edit/answers.ts:16',
        'src/names/edit/answers.ts:17',
        'src/names/edit/answers.ts:20',
        'src/names/edit/answers.ts:21',
        'src/names/edit/answers.ts:22',
        'src/names/edit/answers.ts:24',
        'src/names/edit/answers.ts:29',
        'src/names/edit/answers.ts:30',
        'src/names/edit/answers.ts:31',
        'src/names/edit/answers.ts:32',
        'src/names/edit/answers.ts:34',
        'src/names/edit/answers.ts:67',
        'src/names/edit/answers.ts:69',
        'src/names/edit/answers.ts:73',
        'src/names/edit/answers.ts:74',
        'src/names/edit/answers.ts:80',
        'src/names/edit/answers.ts:81',
        'src/names/edit/answers.ts:82',
        'src/names/edit/answers.ts:83',
        'src/names/edit/answers.ts:87',
      ].includes(place)
    )
      continue;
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
