// The public gateway of a three-node cluster's leader beside kubo's gateway, with the same blocks,
// over plain HTTP. wrk asks for 1,000 files of 10 kB in turn; curl downloads one of 300 MB.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startKubo } from '../../test/daemons/foreign-daemons.ts';
import { createCluster, freePorts } from '../../test/e2e/cluster.ts';
import { jsonOf, runCommand } from '../../test/e2e/command.ts';
import { median, row } from '../harness/figures.mjs';

export const peers = ['wrk'];
export const secondsUsual = 3;

const files = 1000;
const largeMB = 300;
const ratioMin = 0.9;
const execute = promisify(execFile);

function writeSite(folder) {
  for (let n = 0; n < files; n++) {
    mkdirSync(join(folder, `${n % 10}`), { recursive: true });
    writeFileSync(join(folder, `${n % 10}/${n}.png`), randomBytes(10_000));
  }
  writeFileSync(join(folder, 'large.zip'), randomBytes(largeMB * 1e6));
}

const scriptFor = (cid) => `n = 0
request = function()
  n = (n + 1) % ${files}
  return wrk.format("GET", "/ipfs/${cid}/" .. (n % 10) .. "/" .. n .. ".png")
end`;

async function smallFilesPerSecond(port, script, seconds) {
  const args = ['-t1', '-c16', `-d${seconds}s`, '-s', script, `http://127.0.0.1:${port}`];
  const { stdout } = await execute('wrk', args);
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(stdout);
  return Number(/Requests\/sec:\s+(\S+)/.exec(stdout)[1]);
}

async function largeMBPerSecond(port, cid) {
  const url = `http://127.0.0.1:${port}/ipfs/${cid}/large.zip`;
  const args = ['-sf', '--noproxy', '*', '-o', '/dev/null', '-w', '%{size_download} %{time_total}'];
  const [bytes, seconds] = (await execute('curl', [...args, url])).stdout.split(' ').map(Number);
  if (bytes !== largeMB * 1e6) throw new Error(`only ${bytes} bytes came`);
  return largeMB / seconds;
}

export async function run({ rounds, seconds, say }) {
  const [port, kuboPort] = await freePorts(2);
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1'],
    configOf: (name) =>
      name === 'master-1' ? { rank: 9, gateway: { port, host: '127.0.0.1' } } : {},
  });
  let kubo = null;
  try {
    cluster.startAll();
    kubo = await startKubo(join(cluster.dir, 'kubo'), { gatewayPort: kuboPort });
    const folder = join(cluster.dir, 'site');
    const car = join(cluster.dir, 'site.car');
    const script = join(cluster.dir, 'files.lua');
    writeSite(folder);
    await cluster.voters(3);
    await cluster.leads('master-1');
    const cli = (...words) =>
      runCommand(cluster.program, [...words, '--json', '--data', cluster.node('master-1').data]);
    const { cid } = jsonOf(await cli('add', folder, '--public', '--min', '3'));
    await cli('get', cid, '--car', '-o', car);
    await kubo.ipfs('dag', 'import', car);
    await execute('sync');
    writeFileSync(script, scriptFor(cid));
    const termOf = async () => (await cluster.status('master-2')).election.term;
    const term = await termOf();
    const figures = { [port]: { small: [], large: [] }, [kuboPort]: { small: [], large: [] } };
    for (let round = 1; round <= rounds; round++)
      for (const [at, { small, large }] of Object.entries(figures)) {
        small.push(await smallFilesPerSecond(at, script, seconds));
        large.push(await largeMBPerSecond(at, cid));
        say(
          `round ${round}, ${Number(at) === port ? 'ours' : 'kubo'}: ${small.at(-1)}/s, ${large.at(-1).toFixed(0)} MB/s`,
        );
      }
    const both = (kind) => ({
      ours: median(figures[port][kind]),
      peer: median(figures[kuboPort][kind]),
      peerName: 'kubo',
      digits: 0,
    });
    const rows = [
      row({ what: 'files of 10 kB, 16 connections', unit: 'per s', ...both('small') }),
      row({ what: `one file of ${largeMB} MB`, unit: 'MB/s', ...both('large') }),
    ];
    const elections = (await termOf()) - term;
    const ok = elections === 0 && rows.every(({ ratio }) => ratio >= ratioMin);
    const profileText = `${ok ? 'Within' : 'Outside'} the limits of ${ratioMin} times kubo's rate and no election (${elections}).`;
    const [ours, peer] = [port, kuboPort].map((at) => figures[at].large[0]);
    const first = { what: 'its first download', unit: 'MB/s', ours, peer };
    rows.push(row({ ...first, peerName: 'kubo', digits: 0 }));
    return { rows, rounds, ok, profileText };
  } finally {
    await kubo?.end();
    // Only an agent that is not killed writes its profile.
    if (process.env.NODE_OPTIONS) await cluster.signal('master-1', 'SIGTERM');
    await cluster.stop();
  }
}
