/**
 * The manual's way to leave a pinning service. A kubo behind Caddy is the service, and only a second
 * kubo's `/routing/v1` knows of it. The agents have a DHT of their own.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { freePorts } from '../e2e/cluster.ts';
import { blocksOf, embeddedBlocks } from '../e2e/stored-blocks.ts';
import { eventually, startAgents, startFront, writeFolder } from './agents.ts';
import { startDht, startKubo } from './kubos.ts';

const count = Number(process.env.BELLWETHER_PINS ?? 1000);
const requestsPerSecond = 20;

/** Passes requests and WebSockets on to kubo, and answers 429 beyond the rate. */
async function startLimiter(port: number, ports: { gateway: number; socket: number }) {
  const seen = { refused: 0, second: 0, served: 0 };
  const server = createServer(({ url: path }, response) => {
    // Caddy asks whether it may make a certificate.
    if (!path?.startsWith('/ipfs/')) return void response.end();
    const second = Math.floor(performance.now() / 1000);
    seen.served = second === seen.second ? seen.served + 1 : 1;
    seen.second = second;
    if (seen.served > requestsPerSecond) {
      seen.refused += 1;
      return void response.writeHead(429, { 'retry-after': '1' }).end();
    }
    request({ host: '127.0.0.1', port: ports.gateway, path }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502)),
    ).end();
  });
  server.on('upgrade', ({ headers }, socket) => {
    const upstream = connect(ports.socket, '127.0.0.1');
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET / HTTP/1.1\r\n${lines.join('')}\r\n`);
    pipeline(socket, upstream, socket, () => undefined);
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return seen;
}

async function startService(dir: string, scheme: 'ws' | 'http') {
  const [routerPort = 0, gateway = 0, socket = 0] = await freePorts(3);
  const front = await startFront(dir);
  const seen = await startLimiter(front.gateway.port, { gateway, socket });
  const router = await startKubo(join(dir, 'router'), {
    routing: 'dhtserver',
    bootstrap: [],
    settings: {
      'Addresses.Gateway': `/ip4/127.0.0.1/tcp/${routerPort}`,
      'Gateway.ExposeRoutingAPI': true,
    },
  });
  const kubo = await startKubo(join(dir, 'service'), {
    routing: 'dhtclient',
    bootstrap: [router.address],
    settings: {
      'Addresses.Swarm': [`/ip4/127.0.0.1/tcp/${socket}/ws`],
      'Addresses.Announce': [`/dns4/localhost/tcp/${front.caddy.port}/tls/${scheme}`],
      'Addresses.Gateway': `/ip4/127.0.0.1/tcp/${gateway}`,
    },
  });
  return { kubo, seen, caFile: front.caFile, routers: [`http://127.0.0.1:${routerPort}`] };
}

async function leaveService(dir: string, scheme: 'ws' | 'http'): Promise<void> {
  const { kubo, seen, caFile, routers } = await startService(dir, scheme);
  async function add(word: string, length: number, ...flags: string[]): Promise<string[]> {
    // One file in a hundred has several blocks.
    const files = Array.from({ length }, (_, at) => [
      `${at}`,
      `${word} ${at}`.repeat(at % 100 ? 100 : 1e5),
    ]);
    const folder = writeFolder(join(dir, word), Object.fromEntries(files));
    return (await kubo.run('add', '-r', '-q', '--cid-version=1', ...flags, folder))
      .split('\n')
      .slice(0, -1);
  }
  const held = await add('held', count - 10);
  const lost = await add('lost', 10, '--only-hash');
  await kubo.run('routing', 'provide', ...held);
  const bootstrap = (await startDht(dir, 1)).map(({ address }) => address);
  const agents = await startAgents({
    dir,
    names: ['master-1', 'master-2', 'worker-1'],
    env: { NODE_EXTRA_CA_CERTS: caFile },
    configOf: () => ({
      ipfsNetwork: { fetch: true, bootstrap, routers, allowPrivateAddresses: true },
    }),
  });
  await agents.voters(3);
  const list = join(dir, 'pins.json');
  writeFileSync(
    list,
    JSON.stringify({ rows: [...lost, ...held].map((cid) => ({ ipfs_pin_hash: cid })) }),
  );
  await agents.cli('pin', 'import', list);

  async function areOnlyLostLeft(): Promise<boolean> {
    const { replication } = await agents.client.getStatus();
    if (replication?.underReplicated !== lost.length) return false;
    const rows =
      (await agents.cli('pin', 'ls', '--state', 'under-replicated')).match(/^baf.*/gm) ?? [];
    const explained = rows.filter((row) => row.includes('no provider was found'));
    return (
      rows.length === lost.length &&
      lost.every((cid) => explained.some((row) => row.startsWith(cid)))
    );
  }
  await eventually(
    agents,
    'only the lost pins are listed, with the reason',
    areOnlyLostLeft,
    500 * count + 30_000,
  );
  const stores = agents.nodes.map(({ data }) => embeddedBlocks(join(data, 'content')));
  for (const cid of held)
    assert.ok(
      stores.filter((store) => blocksOf(cid, [store])).length >= 2,
      `${cid} is on two disks`,
    );
  assert.equal(seen.refused > 0, scheme === 'http');
}

export const serviceByWebSocket = (dir: string): Promise<void> => leaveService(dir, 'ws');
export const serviceByHttp = (dir: string): Promise<void> => leaveService(dir, 'http');
