// npm run bench -- NAME [--rounds N] [--seconds S] [--json]: installs the programs that a benchmark
// compares with, runs it and prints a table. With --json the last line of the output is one object:
// {name, machine, peers: {name: version}, rows: [{what, unit, ours, peer, peerName, ratio}], ...}.
// --node-flags='--cpu-prof --cpu-prof-dir=DIR' passes flags to every Node process that it starts.
import { readFileSync } from 'node:fs';
import { arch, cpus, platform, release, totalmem } from 'node:os';
import { parseArgs } from 'node:util';
import { benchmarks } from './benchmarks.mjs';
import { preparePeers } from './peers/peers.mjs';

function machine() {
  const [cpu] = cpus();
  return {
    cpu: `${cpus().length} x ${cpu?.model.trim() ?? 'unknown'}`,
    memoryGB: Math.round(totalmem() / 1e9),
    system: `${platform()} ${release()} ${arch()}`,
    node: process.version,
    loadBefore: readFileSync('/proc/loadavg', 'utf8').split(' ').slice(0, 3).map(Number),
  };
}

function tableOf(rows) {
  const text = (value) => (value === null ? '-' : String(value));
  const lines = [
    '| what | unit | ours | peer | ours / peer |',
    '|---|---|---|---|---|',
    ...rows.map(({ what, unit, ours, peer, peerName, ratio }) => {
      const named = peer === null ? '-' : `${peer} (${peerName})`;
      return `| ${what} | ${unit} | ${text(ours)} | ${named} | ${text(ratio)} |`;
    }),
  ];
  return lines.join('\n');
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  allowNegative: true,
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string' },
    corpus: { type: 'string' },
    count: { type: 'string' },
    only: { type: 'string' },
    release: { type: 'string' },
    peer: { type: 'boolean', default: true },
    'node-flags': { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const [name = ''] = positionals;
const bench = Object.hasOwn(benchmarks, name)
  ? await import(`./${benchmarks[name].folder}/${name}.mjs`)
  : {};
const rounds = Number(values.rounds);
const { run, secondsUsual = 5, peers = [], indexes = false, isPeerOptional } = bench;
if (!indexes) process.env.BELLWETHER_INDEX_ENABLED = 'false';
const seconds = Number(values.seconds ?? secondsUsual);
if (!run || !Number.isInteger(rounds) || rounds < 1 || !(seconds > 0)) {
  const names = Object.keys(benchmarks).join(', ');
  console.error(`usage: npm run bench -- NAME [--rounds N] [--seconds S] [--json]; NAME: ${names}`);
  process.exit(2);
}
if (!values.peer && !isPeerOptional) {
  console.error(`${name} does not take --no-peer`);
  process.exit(2);
}
if (values['node-flags'] !== undefined) process.env.NODE_OPTIONS = values['node-flags'];
const versions = preparePeers(values.peer ? peers : []);
if (versions === null) {
  console.error(`${name} compares with ${peers.join(' and ')}: not run without.`);
  process.exit(1);
}
const before = machine();
const result = await run({ ...values, rounds, seconds, say: (text) => console.error(text) });
const table = `${tableOf(result.rows)}\n\n${result.profileText}`;
if (values.json) console.log(JSON.stringify({ name, machine: before, peers: versions, ...result }));
else console.log(table);
if (result.ok === false) process.exitCode = 1;
