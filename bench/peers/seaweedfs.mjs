// One SeaweedFS master and three volume servers on loopback, each a process with a fresh folder.
// A file is an assignment by the master and a PUT with fsync; a large one is stored as parts.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent } from 'undici';
import { until } from '#cli/demo/wait.ts';
import { jsonOf } from '../harness/http-writer.mjs';
import { inLanes } from '../pins/pins-load.mjs';
import { freePorts } from './etcd.mjs';

const host = '127.0.0.1';
const serverCount = 3;
const partBytes = 4_000_000;
const partsAtOnce = 4;

function startServer(folder, { name, port, grpcPort }, words) {
  const dir = join(folder, name);
  mkdirSync(dir);
  const log = openSync(`${dir}.log`, 'a');
  const listen = [`-ip=${host}`, `-ip.bind=${host}`, `-port=${port}`, `-port.grpc=${grpcPort}`];
  const child = spawn('weed', ['-logtostderr', ...words, ...listen], {
    cwd: dir,
    stdio: ['ignore', log, log],
  });
  return { name, child, exited: once(child, 'exit'), url: `http://${host}:${port}` };
}

export async function startSeaweedFs() {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-seaweedfs-'));
  const ports = await freePorts(2 * (serverCount + 1));
  const at = (name, i) => ({ name, port: ports[2 * i], grpcPort: ports[2 * i + 1] });
  const masterWords = ['master', '-mdir=.', '-peers=none', '-telemetry=false'];
  const master = startServer(folder, at('master', 0), masterWords);
  const masterAddress = `${host}:${ports[0]}.${ports[1]}`;
  // With `local`, a server answers only from its own store.
  const volumeWords = [
    'volume',
    '-dir=.',
    '-max=16',
    '-readMode=local',
    `-master=${masterAddress}`,
  ];
  const volumes = Array.from({ length: serverCount }, (_, i) =>
    startServer(folder, at(`volume-${i + 1}`, i + 1), volumeWords),
  );
  const servers = [master, ...volumes];
  const dispatcher = new Agent();
  /** The server that took each file. A client looks that up once for each volume. */
  const homes = new Map();

  async function end() {
    await dispatcher.destroy();
    for (const { child } of servers) child.kill('SIGKILL');
    await Promise.all(servers.map(({ exited }) => exited));
    rmSync(folder, { recursive: true, force: true });
  }

  /** Returns the file id, or null if the write was refused. */
  async function put(body, copies) {
    const path = `/dir/assign?replication=00${copies - 1}`;
    const assigned = await dispatcher.request({ origin: master.url, method: 'GET', path });
    const { fid, url } = await assigned.body.json();
    if (fid === undefined) return null;
    const stored = await dispatcher.request({
      origin: `http://${url}`,
      method: 'PUT',
      path: `/${fid}?fsync=true`,
      headers: { 'content-type': 'application/octet-stream' },
      body,
    });
    await stored.body.text();
    homes.set(fid, `http://${url}`);
    return stored.statusCode < 300 ? fid : null;
  }

  async function read(fids) {
    const parts = [];
    for (const fid of fids) {
      const answer = await dispatcher.request({
        origin: homes.get(fid),
        method: 'GET',
        path: `/${fid}`,
      });
      parts.push(await answer.body.bytes());
      if (answer.statusCode !== 200) return null;
    }
    return parts;
  }

  try {
    await until('the volume servers of SeaweedFS', 60_000, async () => {
      const status = await jsonOf('GET', `${master.url}/dir/status`);
      const racks = status?.Topology?.DataCenters?.[0]?.Racks;
      return racks?.[0]?.DataNodes?.length === serverCount || null;
    });
  } catch (thrown) {
    await end();
    throw thrown;
  }
  return {
    name: 'SeaweedFS',
    processes: servers.map(({ name, child }) => ({ name, pid: child.pid })),
    end,
    async add(bytes, { copies }) {
      const fids = [];
      await inLanes(Math.ceil(bytes.length / partBytes), partsAtOnce, async (n) => {
        fids[n] = await put(bytes.subarray(n * partBytes, (n + 1) * partBytes), copies);
      });
      return fids.includes(null) ? null : fids;
    },
    read,
  };
}
