// Two nodes that replicate between two kubos: ipfs-cluster peers, or agents with the engine kubo.
// Both get the same kubos, set up as for the tests, and offer the same three operations.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '#cli/demo/wait.ts';
import { daemonBinary } from '../../test/daemons/binaries.ts';
import { startKubo, startService } from '../../test/daemons/foreign-daemons.ts';
import { createCluster, getJson } from '../../test/e2e/cluster.ts';

const run = async (program, args) => (await promisify(execFile)(program, args)).stdout.trim();
const dialOf = ({ swarm, peerId }) => `/ip4/127.0.0.1/tcp/${swarm}/p2p/${peerId}`;

async function withKubos(start) {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-bench-'));
  const ends = [() => rmSync(folder, { recursive: true, force: true })];
  const end = async () => {
    for (const one of ends.reverse()) await one();
  };
  try {
    const kubos = await Promise.all(['a', 'b'].map((name) => startKubo(join(folder, name))));
    ends.push(...kubos.map((kubo) => kubo.end));
    await kubos[0].ipfs('swarm', 'connect', dialOf(kubos[1]));
    return { ...(await start(kubos, folder, ends)), ipfs: kubos[0].ipfs, end };
  } catch (thrown) {
    await end();
    throw thrown;
  }
}

export const startIpfsCluster = () =>
  withKubos(async ([a, b], folder, ends) => {
    const secret = randomBytes(32).toString('hex');
    const first = await startService({ folder: join(folder, 'peer-a'), kubo: a.url, secret });
    ends.push(first.end);
    const peer = dialOf(first);
    const other = await startService({ folder: join(folder, 'peer-b'), kubo: b.url, secret, peer });
    ends.push(other.end);
    await until('both peers report their free space', 120_000, async () =>
      (await getJson(`${first.url}/monitor/metrics/freespace`))?.length === 2 ? true : null,
    );
    const host = `/ip4/127.0.0.1/tcp/${new URL(first.url).port}`;
    const ctl = (...args) => run(daemonBinary('ipfs-cluster-ctl'), ['--host', host, ...args]);
    const layout = ['--cid-version', '1', '--chunker', 'size-1048576'];
    return {
      add: (path) => ctl('add', '-Q', '-r', '--rmin', '2', '--rmax', '2', ...layout, path),
      pin: (cid) => fetch(`${first.url}/pins/${cid}?replication=2`, { method: 'POST' }),
      hasTwo: async (cid) => {
        const { peer_map: peers = {} } = (await getJson(`${first.url}/pins/${cid}`)) ?? {};
        return Object.values(peers).filter(({ status }) => status === 'pinned').length === 2;
      },
    };
  });

export const startKuboEngine = () =>
  withKubos(async (kubos, _folder, ends) => {
    const names = ['master-1', 'master-2'];
    const cluster = await createCluster({
      names,
      configOf: (name) => ({
        content: { engine: 'kubo' },
        index: { enabled: false },
        daemons: { ipfs: { mode: 'external', url: kubos[names.indexOf(name)].url } },
      }),
    });
    ends.push(cluster.stop);
    cluster.startAll();
    await cluster.leader();
    const { url, data } = cluster.node('master-1');
    const headers = {
      authorization: `Bearer ${cluster.token('master-1')}`,
      'content-type': 'application/json',
    };
    const body = JSON.stringify({ min: 2, max: 2 });
    const flags = ['--json', '--min', '2', '--max', '2', '--url', url, '--data', data];
    return {
      add: async (path) =>
        JSON.parse(await run(process.execPath, [cluster.program, 'add', path, ...flags])).cid,
      pin: (cid) => fetch(`${url}/v1/pins/${cid}`, { method: 'PUT', headers, body }),
      hasTwo: async (cid) => (await getJson(`${url}/v1/pins/${cid}`))?.verified === 2,
    };
  });
