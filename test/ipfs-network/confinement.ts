/** Restarts an agent with changing settings, and has a stranger's kubo try to read its files. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { DaemonView } from '#daemons/api.ts';
import { daemonsFolder } from '../daemons/binaries.ts';
import { ipfsIn } from '../daemons/foreign-daemons.ts';
import { getJson, until } from '../e2e/cluster.ts';
import { nodeBinary, programIn } from '../e2e/program.ts';
import { startKubo } from './kubos.ts';

/** An address of this namespace that kubo does not take for loopback. */
const outside = '192.0.2.7';
const url = 'http://127.0.0.1:9099';
const ownFilter = '/ip4/198.51.100.0/ipcidr/24';
/** They replace the filters of kubo's server profile, which would keep the stranger out. */
const settings = { 'Swarm.AddrFilters': [ownFilter] };
const content = { engine: 'kubo' };

const status = () => getJson<Answer<'Status'>>(`${url}/status`);
const kuboView = () => getJson<DaemonView>(`${url}/v1/daemons/ipfs`);

async function setUp(dir: string) {
  await execa('ip', ['address', 'add', `${outside}/32`, 'dev', 'lo']);
  const stranger = await startKubo(join(dir, 'stranger'), {
    routing: 'none',
    bootstrap: [],
    host: outside,
  });
  // Like another machine, it can't use the loopback address that it learns from our kubo.
  await stranger.run('swarm', 'filters', 'add', '/ip4/127.0.0.0/ipcidr/8');
  const program = programIn(dir);
  const data = join(dir, 'data');
  const env = { BELLWETHER_DAEMONS_DIR: daemonsFolder(), BELLWETHER_INDEX_ENABLED: 'false' };
  const run = (...words: string[]) =>
    execa(nodeBinary(), [program, ...words, '--data', data], { env });
  const ipfs = (...words: string[]) => ipfsIn(join(data, 'daemons', 'ipfs', 'home'), ...words);
  let agent: ReturnType<typeof run> | null = null;
  let log = '';

  const eventually = (what: string, holds: () => Promise<unknown>) =>
    until(what, async () => (await holds()) || null, {
      deadlineMs: 60_000,
      everyMs: 100,
      seen: async () => [log, await kuboView()],
    });

  /** With null, the agent gets no file. */
  async function restart(config: object | null): Promise<void> {
    agent?.kill();
    await agent;
    const file = join(dir, 'agent.yaml');
    writeFileSync(file, JSON.stringify(config));
    log = '';
    agent = run(
      'agent',
      '--role',
      'master',
      '--start-cluster',
      ...(config ? ['--config', file] : []),
    );
    agent.stderr.on('data', (chunk) => {
      log += chunk;
    });
    await eventually('kubo runs', async () => (await status())?.daemons.ipfs?.state === 'running');
  }

  async function add(): Promise<string> {
    const file = join(dir, 'secret.txt');
    writeFileSync(file, 'secret');
    return JSON.parse((await run('add', file, '--min', '1', '--wait', '--json')).stdout).cid;
  }

  /** Each kubo dials the other. Without a connection, the stranger has nobody to wait for. */
  async function strangerReads(cid: string): Promise<boolean> {
    assert.equal(await ipfs('cat', '--offline', cid), 'secret');
    const id = (await kuboView())?.finding?.facts.peer_id;
    const failed = (error: Error): void => assert.match(error.message, /failed to dial/);
    await ipfs('swarm', 'connect', stranger.address).catch(failed);
    await stranger.run('swarm', 'connect', `/ip4/${outside}/tcp/4001/p2p/${id}`).catch(failed);
    if ((await stranger.run('swarm', 'peers')) === '') return false;
    assert.equal(await stranger.run('cat', '--timeout=60s', cid), 'secret');
    await stranger.run('block', 'rm', cid);
    return true;
  }

  return { data, stranger, run, ipfs, restart, add, strangerReads, eventually, log: () => log };
}

export async function privateKubo(dir: string): Promise<void> {
  const { data, ipfs, restart, add, strangerReads, log } = await setUp(dir);
  await restart({ content, daemons: { ipfs: { settings } } });
  const cid = await add();
  assert.equal(await strangerReads(cid), false, 'it was read from a new kubo');
  // MFS keeps the file in kubo even when the copy has moved out, so no step races with a move.
  await ipfs('files', 'cp', `/ipfs/${cid}`, '/kept');

  await restart(null);
  assert.equal(await strangerReads(cid), false, 'it was read after a start without a file');
  assert.equal((await status())?.content.engine, 'kubo');
  assert.match(log(), /no --config: keeping the engine kubo and the daemons section/);

  await restart({ content, daemons: { ipfs: { network: 'public' } } });
  assert.equal(await strangerReads(cid), false, 'it was read under a file without the line');

  // Release 0.5 left no record, so kubo runs only because it still has copies.
  rmSync(join(data, 'daemons.json'));
  await restart(null);
  assert.equal(await strangerReads(cid), false, 'it was read after a start without a record');
  assert.match(log(), /kubo stays in the private network/);

  await restart({ content, daemons: { ipfs: { privateNetwork: false, settings } } });
  assert.equal(await strangerReads(cid), true, 'an opened kubo serves it');
  assert.equal((await status())?.publishesContent, true);
}

export async function localKubo(dir: string): Promise<void> {
  const { stranger, run, ipfs, restart, add, strangerReads, eventually } = await setUp(dir);
  const [address, ID] = stranger.address.split('/p2p/');
  // Every kubo dials these peers by itself, as 0.43.0 dials those that it has saved.
  const peering = { ...settings, 'Peering.Peers': [{ ID, Addrs: [address] }] };
  await restart({ content, daemons: { ipfs: { network: 'public', settings: peering } } });
  const cid = await add();
  assert.equal(await strangerReads(cid), true, 'a public kubo serves it');

  await restart({
    content,
    daemons: { ipfs: { network: 'local', privateNetwork: false, settings: peering } },
  });
  assert.equal(await strangerReads(cid), false, 'it was read from a local kubo');
  assert.equal((await status())?.publishesContent, false);

  await ipfs('swarm', 'filters', 'rm', '/ip4/128.0.0.0/ipcidr/1');
  assert.equal(await strangerReads(cid), true, 'only the filter keeps the stranger out');
  await eventually('status warns', async () => (await status())?.publishesContent);
  assert.match((await run('daemon', 'status', 'ipfs')).stdout, /\/ip4\/192\.0\.2\.7\//);

  await restart({
    content,
    daemons: { ipfs: { network: 'public', privateNetwork: false, settings } },
  });
  assert.equal(await strangerReads(cid), true, 'an opened kubo serves it');
  assert.deepEqual(JSON.parse(await ipfs('config', 'Swarm.AddrFilters')), [ownFilter]);
}
