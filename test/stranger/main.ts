/**
 * `main.ts ENGINE FOLDER NGINX` sets up a fleet with its defaults, and lets every kind of stranger
 * try it. It must run in a new network and PID namespace.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { DaemonView } from '#daemons/api.ts';
import { daemonsFolder } from '../daemons/binaries.ts';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { freePorts, getJson, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { localDaemons, portsPerNode } from '../e2e/engine.ts';
import { startAgents, writeFolder } from '../ipfs-network/agents.ts';
import { enterOwnNetwork, startKubo } from '../ipfs-network/kubos.ts';
import { tryAsLocalUser } from './local-user.ts';
import { marker, storeSecrets } from './secrets.ts';

const [engine = '', base = '', nginx = ''] = process.argv.slice(2);
/** kubo takes it for an address of the internet. Nothing leaves this namespace. */
const host = '11.0.0.7';
const [first, removed] = ['master-1', 'worker-1'];
const names = [first, 'master-2', removed, 'leecher-1'];
const dir = join(base, 'fleet');
const hasKubo = engine !== 'embedded';
const faults: string[] = [];

await enterOwnNetwork();
await execa('ip', ['address', 'add', `${host}/32`, 'dev', 'lo']);
mkdirSync(dir);
const perNode = portsPerNode + 4;
const ports = await freePorts(names.length * perNode);

/** Only the engine, and a port for each thing that can have one. */
function configOf(name: string): Record<string, unknown> {
  const [gateway, s3, port, proxyPort, ...rest] = ports.slice(names.indexOf(name) * perNode);
  const { ipfs, ...peers } = localDaemons(rest);
  const daemons = { ipfs: { ports: ipfs.ports }, ...(engine === 'ipfs-cluster' && peers) };
  return {
    content: { engine },
    ...(hasKubo && { daemons }),
    ...(name === first && { gateway: { port: gateway }, s3: { port: s3 } }),
    ...(name === first && { clusterApi: { port, proxyPort } }),
  };
}

const env = { BELLWETHER_DAEMONS_DIR: daemonsFolder() };
const agents = await startAgents({ dir, names, meshHost: host, env, configOf });
const eventually = (what: string, holds: () => Promise<unknown>) =>
  until(what, async () => (await holds()) || null, {
    deadlineMs: 180_000,
    seen: async () => [faults, (await agents.status(first))?.incidents],
  });
const daemonsOf = async (name: string): Promise<DaemonView[]> =>
  (await getJson<{ daemons: DaemonView[] }>(`${agents.node(name).url}/v1/daemons`))?.daemons ?? [];
await agents.voters(3);
for (const name of names)
  await eventually(`the daemons of ${name} run`, async () =>
    (await daemonsOf(name)).every(({ mode, state }) => mode !== 'managed' || state === 'running'),
  );
const secrets = await storeSecrets(agents, first);
const baitPath = `${secrets.bait.cid}/${secrets.bait.path}`;

async function startPlainNginx(): Promise<void> {
  const [port] = await freePorts(1);
  const file = join(dir, 'nginx.conf');
  const server = `listen ${host}:${port}; location / { proxy_pass ${agents.node(first).url}; }`;
  const http = `access_log off; server { ${server} }`;
  writeFileSync(file, `daemon off; user root; pid ${file}.pid; events {} http { ${http} }`);
  void execa(nginx, ['-e', 'stderr', '-c', file]);
  await eventually('nginx answers', () => getJson(`http://${host}:${port}/livez`));
}

async function asLocalUser(): Promise<void> {
  await startPlainNginx();
  const tried = await tryAsLocalUser(agents, secrets);
  assert.ok(tried.readsStatus && tried.ports > 2 * names.length, JSON.stringify(tried));
  faults.push(...tried.faults);
}

async function asDhtServer(): Promise<void> {
  const how = { routing: 'dhtserver', bootstrap: [], host } as const;
  const stranger = await startKubo(join(base, 'stranger'), how);
  for (const name of names) {
    const kubo = (await daemonsOf(name)).find(({ type }) => type === 'ipfs');
    const address = `/ip4/${host}/tcp/${kubo?.ports.swarm}/p2p/${kubo?.finding?.facts.peer_id}`;
    await stranger.run('swarm', 'connect', address).then(
      () => faults.push(`a strange kubo connects to that of ${name}`),
      (error) => assert.match(error.message, /failed to dial/),
    );
  }
  const text = await stranger.run('cat', '--timeout=5s', baitPath).catch(() => '');
  if (text.includes(marker)) faults.push('a strange kubo reads a file');
}

async function asHolderOfBackup(): Promise<void> {
  const [file, key, data] = [join(base, 'backup'), join(base, 'key'), join(base, 'restored')];
  writeFileSync(key, 'correct horse battery');
  await agents.cli('backup', file, '--with-blocks', '--key-file', key);
  const bytes = readFileSync(file);
  if (secrets.texts.some((text) => bytes.includes(text))) faults.push('a backup file shows it');
  await runCommand(agents.program, ['restore', file, '--data', data]);
  if (existsSync(join(data, 'catalog'))) faults.push('a backup is restored without its key');
}

async function asRemovedMachine(): Promise<void> {
  const { data } = agents.node(removed);
  const keyOf = (name: string): string =>
    readFileSync(join(agents.node(name).data, 'network.key'), 'utf8');
  const oldKey = keyOf(removed);
  // Its daemons run on.
  await agents.signal(removed, 'SIGKILL');
  await agents.leader();
  await agents.cli('revoke', removed);
  const isShutOut = async (): Promise<boolean> => {
    const { keys } = await agents.json<{ keys: object[] }>('network-key', 'ls');
    const { incidents = [] } = (await agents.status(first)) ?? {};
    const isExposed = incidents.some(({ code }) => code === 'keys-exposed');
    return keyOf(first) !== oldKey && keys.length === 1 && !isExposed;
  };
  await eventually('the old key is retired', isShutOut).catch(({ message }) =>
    faults.push(message),
  );
  if (!hasKubo) return;
  const folder = writeFolder(join(dir, 'later'), { a: `a later ${marker}` });
  const { cid } = await agents.json<{ cid: string }>('add', folder, '--wait');
  const home = join(data, 'daemons/ipfs/home');
  assert.match(await ipfsIn(home, 'stats', 'bw'), /Bandwidth/, 'its kubo runs');
  const text = await ipfsIn(home, 'cat', '--timeout=5s', `${cid}/a`).catch(() => '');
  if (text.includes(marker)) faults.push('a removed machine reads a new file');
}

if (hasKubo) await asDhtServer();
await asHolderOfBackup();
await asLocalUser();
await asRemovedMachine();
process.stdout.write(JSON.stringify(faults));
// All that it has started ends with the namespace.
process.exit(0);
