/** Real kubos on loopback, as the servers of a DHT and as strangers who know only that DHT. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { daemonBinary } from '../daemons/binaries.ts';
import { freePorts, until } from '../e2e/cluster.ts';

export interface Kubo {
  /** With its peer id. */
  readonly address: string;
  /** Runs a command, and returns what it prints. */
  run(...words: string[]): Promise<string>;
  start(): Promise<void>;
  kill(): Promise<void>;
}

export interface KuboOptions {
  readonly routing: 'dhtserver' | 'dhtclient' | 'none';
  readonly bootstrap: readonly string[];
  /** A file with the certificates that it trusts. */
  readonly caFile?: string;
  /** The address that it listens on. @default 127.0.0.1 */
  readonly host?: string;
  /** Settings of `ipfs config`, by their keys. */
  readonly settings?: Readonly<Record<string, unknown>>;
}

/** Brings loopback up. Nothing here may run where it could reach the public network. */
export async function enterOwnNetwork(): Promise<void> {
  assert.deepEqual(Object.keys(networkInterfaces()), [], 'it needs a new network namespace');
  await execa('ip', ['link', 'set', 'lo', 'up']);
}

export async function startKubo(repo: string, options: KuboOptions): Promise<Kubo> {
  const program = daemonBinary('ipfs');
  // The stub lets the public DHT take peers on loopback.
  const env = { IPFS_PATH: repo, TEST_DHT_STUB: '1', SSL_CERT_FILE: options.caFile ?? '' };
  const run = async (...words: string[]): Promise<string> =>
    (await execa(program, words, { env, timeout: 600_000 })).stdout;
  await run('init', '--profile=test', '--empty-repo');
  const [port] = await freePorts(1);
  const listen = `/ip4/${options.host ?? '127.0.0.1'}/tcp/${port}`;
  const config = JSON.parse(readFileSync(join(repo, 'config'), 'utf8'));
  config.Addresses.Swarm = [listen];
  config.Bootstrap = options.bootstrap;
  config.Routing = { Type: options.routing };
  // It announces only what a test tells it to.
  config.Provide = { Strategy: 'roots', DHT: { SweepEnabled: false } };
  config.Plugins = { Plugins: { telemetry: { Disabled: true } } };
  writeFileSync(join(repo, 'config'), JSON.stringify(config));
  for (const [key, value] of Object.entries(options.settings ?? {}))
    await run('config', '--json', key, JSON.stringify(value));
  let kill = async (): Promise<void> => undefined;

  async function start(): Promise<void> {
    rmSync(join(repo, 'api'), { force: true });
    const daemon = execa(program, ['daemon'], { env, reject: false, all: true });
    let log = '';
    daemon.all.on('data', (chunk) => {
      log += chunk;
    });
    kill = async () => {
      daemon.kill('SIGKILL');
      await daemon;
    };
    const isReady = () =>
      (log.includes('Daemon is ready') && existsSync(join(repo, 'api'))) || null;
    await until(`kubo in ${repo} is ready`, isReady, { deadlineMs: 60_000, seen: async () => log });
  }

  await start();
  return { address: `${listen}/p2p/${config.Identity.PeerID}`, run, start, kill: () => kill() };
}

/** Servers that know each other. */
export async function startDht(dir: string, count: number): Promise<Kubo[]> {
  const servers: Kubo[] = [];
  for (let at = 0; at < count; at++) {
    const bootstrap = servers.map(({ address }) => address);
    servers.push(await startKubo(join(dir, `dht-${at}`), { routing: 'dhtserver', bootstrap }));
  }
  return servers;
}
