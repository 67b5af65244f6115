// Reads on a leecher whose only holder is 50 ms away. Both announce a proxy's address for their
// content ports, which delays each direction by half of that.
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createLinkProxies } from '../../test/chaos/link-proxy.ts';
import { createCluster, freePorts, until } from '../../test/e2e/cluster.ts';
import { jsonOf, runCommand } from '../../test/e2e/command.ts';
import { median, row } from '../harness/figures.mjs';
import { secondsOf } from '../pins/pins-load.mjs';

const names = ['master-1', 'leecher-1'];
const host = '127.0.0.1';
const proxyHost = '127.0.0.2';
const roundTripMs = 50;
const files = 300;
const largeBytes = 100_000_000;
const secondsMax = 3;

async function startBehindProxies(proxies) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-link-'));
  const ports = await freePorts(3 * names.length);
  const places = names.map((name, at) => {
    const [httpPort, meshPort, contentPort] = ports.slice(3 * at);
    return { host, httpPort, meshPort, contentPort, data: join(dir, name) };
  });
  for (const { meshPort, contentPort } of places)
    for (const port of [meshPort, contentPort])
      await proxies.open({ from: 0, to: 1, host, port }, { host: proxyHost, port });
  proxies.delay(roundTripMs / 2, 0);
  const configOf = (name) => {
    const { meshPort, contentPort: port } = places[names.indexOf(name)];
    const announce = [`/ip4/${proxyHost}/tcp/${meshPort}`];
    return { announce, content: { port }, index: { enabled: false } };
  };
  return createCluster({ names, dir, places, configOf, logLevel: 'warn' });
}

async function measure(cluster, { rounds }) {
  const [holder, reader] = cluster.nodes;
  const folder = join(cluster.dir, 'folder');
  mkdirSync(folder);
  for (let n = 0; n < files; n++) writeFileSync(join(folder, `${n}.bin`), randomBytes(4000));
  writeFileSync(join(cluster.dir, 'large'), randomBytes(largeBytes));

  async function secondsToRead(path, ...options) {
    const words = ['add', path, '--min', '1', ...options, '--json', '--data', holder.data];
    const { cid, bytes } = jsonOf(await runCommand(cluster.program, words));
    const headers = { authorization: `Bearer ${cluster.token(reader.name)}` };
    async function read() {
      const response = await fetch(`${reader.url}/v1/content/${cid}`, { headers });
      let received = 0;
      for await (const chunk of response.body) received += chunk.length;
      if (!response.ok || received < bytes) throw new Error(`${cid} was not read`);
      return true;
    }
    await until('the leecher reaches its holder', () => read().catch(() => null), {
      deadlineMs: 60_000,
    });
    const times = [];
    for (let round = 0; round < rounds; round++) times.push(await secondsOf(read));
    return median(times);
  }

  const small = await secondsToRead(folder);
  const old = await secondsToRead(folder, '--profile', 'unixfs-v0-2015');
  const large = await secondsToRead(join(cluster.dir, 'large'));
  const away = `${roundTripMs} ms away`;
  return {
    ok: Math.max(small, old) < secondsMax,
    limits: `${secondsMax} s`,
    rows: [
      row({ what: `${files} small files, ${away}`, unit: 's', ours: small, digits: 2 }),
      row({ what: 'the same with CIDv0', unit: 's', ours: old, digits: 2 }),
      row({ what: `100 MB, ${away}`, unit: 'MB/s', ours: largeBytes / 1e6 / large, digits: 0 }),
    ],
  };
}

export async function measureSlowLink(options) {
  const proxies = createLinkProxies();
  const cluster = await startBehindProxies(proxies);
  try {
    cluster.startAll();
    await cluster.leader();
    return await measure(cluster, options);
  } finally {
    await cluster.stop();
    proxies.close();
  }
}
