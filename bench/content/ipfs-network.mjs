// In a network namespace: pins a folder that only a stranger's kubo has, beside another kubo's
// `pin add`, and announces public roots in a DHT of 1,000 servers, beside a Go client. --count N:
// the files of 200 kB (default 5,000), and a fifth as many roots. --only fetch or announce.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { debianProgram } from '../../test/debian-programs.ts';
import { largeDhtProgram } from '../../test/ipfs-network/large-dht.ts';
import { withNetwork } from '../../test/machine.ts';
import { row } from '../harness/figures.mjs';

export const peers = ['kubo'];
const speedRatioMin = 0.5;
const announcerMbMax = 250;

async function measure(part, count) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-bench-'));
  const [file, ...args] = withNetwork;
  const script = join(import.meta.dirname, 'ipfs-network-parts.ts');
  try {
    const { stdout } = await execa(file, [...args, process.execPath, script, part, dir, count]);
    return JSON.parse(stdout);
  } finally {
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
  }
}

export async function run({ count = '5000', only = 'fetch,announce' }) {
  const rows = [];
  let ok = true;
  if (only.includes('fetch')) {
    const { ours, kubo, megabytes } = await measure('fetch', count);
    const what = `pin of ${count} files; ours with three verified copies`;
    rows.push(row({ what, unit: 'MB/s', ours, peer: kubo, peerName: 'kubo' }));
    rows.push(
      row({ what: 'peak memory of the process that fetches', unit: 'MB', ours: megabytes }),
    );
    ok &&= ours / kubo >= speedRatioMin;
  }
  if (only.includes('announce')) {
    await debianProgram('caddy');
    await largeDhtProgram();
    const roots = `${Math.ceil(count / 5)}`;
    const { seconds, megabytes, elections, found, sixteen } = await measure('announce', roots);
    const { ours, theirs, holders, theirHolders } = sixteen;
    const peerName = 'Go client';
    rows.push(
      row({ what: 'announcing 16 roots at once', unit: 's', ours, peer: theirs, peerName }),
    );
    const what = 'fewest holders among the 20 closest';
    rows.push(row({ what, unit: 'peers', ours: holders, peer: theirHolders, peerName }));
    rows.push(row({ what: `publishing and announcing ${roots} roots`, unit: 's', ours: seconds }));
    rows.push(row({ what: 'those that a Go client finds', unit: 'roots', ours: found }));
    rows.push(
      row({ what: 'peak memory of the process that announces', unit: 'MB', ours: megabytes }),
    );
    rows.push(row({ what: 'elections meanwhile', unit: 'elections', ours: elections }));
    ok &&= megabytes < announcerMbMax && elections === 0;
    ok &&= ours <= 3 * theirs && holders >= 15 && found === Number(roots);
  }
  const profileText = `Limits: ${speedRatioMin} of kubo's speed, 3 times the Go client's time, 15 holders, all found, ${announcerMbMax} MB, no election.`;
  return { rows, ok, profileText };
}
