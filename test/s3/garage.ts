/**
 * Three Garage nodes on loopback, each a process with a fresh folder. They keep two copies, and sync
 * metadata and data before they answer.
 */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { present } from '#base/assert.ts';
import { until } from '../e2e/ask.ts';
import { freePorts } from '../e2e/ports.ts';
import type { S3Key, S3Target } from '../e2e/s3-requests.ts';

const host = '127.0.0.1';
const nodeCount = 3;
const region = 'garage';
const starting = { deadlineMs: 60_000 };

function startNode(dir: string, [rpcPort, s3Port]: readonly number[], secret: string) {
  mkdirSync(dir);
  const config = join(dir, 'garage.toml');
  const lines = [
    `metadata_dir = "${dir}/meta"`,
    `data_dir = "${dir}/data"`,
    'replication_factor = 2',
    'metadata_fsync = true',
    'data_fsync = true',
    'compression_level = "none"',
    `rpc_secret = "${secret}"`,
    `rpc_bind_addr = "${host}:${rpcPort}"`,
    `rpc_public_addr = "${host}:${rpcPort}"`,
    '[s3_api]',
    `s3_region = "${region}"`,
    `api_bind_addr = "${host}:${s3Port}"`,
  ];
  writeFileSync(config, lines.join('\n'), { mode: 0o600 });
  const log = openSync(`${dir}.log`, 'a');
  const env = { ...process.env, RUST_LOG: 'warn' };
  const child = spawn('garage', ['-c', config, 'server'], { env, stdio: ['ignore', log, log] });
  const run = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)('garage', ['-c', config, ...words], { env })).stdout.trim();
  return { child, exited: once(child, 'exit'), run, url: `http://${host}:${s3Port}` };
}

async function formCluster(nodes: readonly ReturnType<typeof startNode>[], key: S3Key) {
  const first = present(nodes[0], 'a node');
  for (const [at, node] of nodes.entries()) {
    await until('a node of Garage', () => node.run('status').catch(() => null), starting);
    const address = await node.run('node', 'id', '--quiet');
    if (node !== first) await first.run('node', 'connect', address);
    await first.run('layout', 'assign', '-z', `zone-${at}`, '-c', '50G', address.slice(0, 16));
  }
  await first.run('layout', 'apply', '--version', '1');
  const importKey = () =>
    first.run('key', 'import', '--yes', key.accessKeyId, key.secretAccessKey).catch(() => null);
  await until('the layout of Garage', importKey, starting);
  await first.run('key', 'allow', '--create-bucket', key.accessKeyId);
}

export async function startGarageNodes() {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-garage-'));
  const ports = await freePorts(2 * nodeCount);
  const secret = randomBytes(32).toString('hex');
  const nodes = Array.from({ length: nodeCount }, (_, at) =>
    startNode(join(folder, `node-${at + 1}`), ports.slice(2 * at), secret),
  );
  const key = {
    accessKeyId: `GK${randomBytes(12).toString('hex')}`,
    secretAccessKey: randomBytes(32).toString('hex'),
  };

  async function end(): Promise<void> {
    for (const { child } of nodes) child.kill('SIGKILL');
    await Promise.all(nodes.map(({ exited }) => exited));
    rmSync(folder, { recursive: true, force: true });
  }

  await formCluster(nodes, key).catch((thrown) => end().then(() => Promise.reject(thrown)));
  const s3: S3Target = { url: present(nodes[0], 'a node').url, key, region };
  const processes = nodes.map(({ child }, at) => ({ name: `node-${at + 1}`, pid: child.pid }));
  return { name: 'Garage', s3, processes, end };
}
