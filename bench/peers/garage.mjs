// Three Garage nodes on loopback, each a process with a fresh folder. They keep two copies, and
// sync metadata and data before they answer. Requests are signed, but their payload is not.
import { execFile, spawn } from 'node:child_process';
import { createHash, createHmac, randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Pool } from 'undici';
import { until } from '../../src/cli/demo/wait.ts';
import { freePorts } from './etcd.mjs';

const host = '127.0.0.1';
const nodeCount = 3;
const region = 'garage';
const bucket = 'bench';
const hmac = (key, text) => createHmac('sha256', key).update(text).digest();

function startNode(folder, { name, rpcPort, s3Port }, secret) {
  const dir = join(folder, name);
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
  const run = async (...words) =>
    (await promisify(execFile)('garage', ['-c', config, ...words], { env })).stdout.trim();
  return { name, child, exited: once(child, 'exit'), run, authority: `${host}:${s3Port}` };
}

/** Returns a function that gives the headers of Signature Version 4 for a request. */
function createSigner({ id, secret }, authority) {
  const keys = new Map();
  const signed = 'host;x-amz-content-sha256;x-amz-date';
  const payload = 'UNSIGNED-PAYLOAD';
  return (method, path) => {
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = [time.slice(0, 8), region, 's3', 'aws4_request'];
    if (!keys.has(scope[0])) keys.set(scope[0], scope.reduce(hmac, `AWS4${secret}`));
    const headers = `host:${authority}\nx-amz-content-sha256:${payload}\nx-amz-date:${time}\n`;
    const request = [method, path, '', headers, signed, payload].join('\n');
    const digest = createHash('sha256').update(request).digest('hex');
    const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), digest].join('\n');
    const fields = [
      `Credential=${id}/${scope.join('/')}`,
      `SignedHeaders=${signed}`,
      `Signature=${hmac(keys.get(scope[0]), text).toString('hex')}`,
    ];
    const authorization = `AWS4-HMAC-SHA256 ${fields.join(', ')}`;
    return { authorization, 'x-amz-content-sha256': payload, 'x-amz-date': time };
  };
}

async function formCluster(nodes, key) {
  const [first] = nodes;
  for (const node of nodes) {
    const isUp = () => node.run('status').catch(() => null);
    await until(`${node.name} of Garage`, 60_000, isUp);
    const address = await node.run('node', 'id', '--quiet');
    if (node !== first) await first.run('node', 'connect', address);
    await first.run('layout', 'assign', '-z', node.name, '-c', '50G', address.slice(0, 16));
  }
  await first.run('layout', 'apply', '--version', '1');
  const importKey = () => first.run('key', 'import', '--yes', key.id, key.secret).catch(() => null);
  await until('the layout of Garage', 60_000, importKey);
  await first.run('bucket', 'create', bucket);
  await first.run('bucket', 'allow', '--read', '--write', bucket, '--key', key.id);
}

export async function startGarage() {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-garage-'));
  const ports = await freePorts(2 * nodeCount);
  const secret = randomBytes(32).toString('hex');
  const nodes = Array.from({ length: nodeCount }, (_, i) => {
    const at = { name: `node-${i + 1}`, rpcPort: ports[2 * i], s3Port: ports[2 * i + 1] };
    return startNode(folder, at, secret);
  });
  const key = {
    id: `GK${randomBytes(12).toString('hex')}`,
    secret: randomBytes(32).toString('hex'),
  };
  const { authority } = nodes[0];
  const pool = new Pool(`http://${authority}`);
  const sign = createSigner(key, authority);

  async function end() {
    await pool.destroy();
    for (const { child } of nodes) child.kill('SIGKILL');
    await Promise.all(nodes.map(({ exited }) => exited));
    rmSync(folder, { recursive: true, force: true });
  }

  /** Returns the body, or null if the request was refused. */
  async function request(method, id, body) {
    const path = `/${bucket}/${id}`;
    const answer = await pool.request({ method, path, headers: sign(method, path), body });
    const bytes = await answer.body.bytes();
    if (answer.statusCode === 403) throw new Error(`Garage: ${Buffer.from(bytes)}`);
    return answer.statusCode === 200 ? [bytes] : null;
  }

  await formCluster(nodes, key).catch((thrown) => end().then(() => Promise.reject(thrown)));
  return {
    name: 'Garage',
    processes: nodes.map(({ name, child }) => ({ name, pid: child.pid })),
    end,
    async add(bytes) {
      const id = randomUUID();
      return (await request('PUT', id, bytes)) && id;
    },
    read: (id) => request('GET', id),
  };
}
