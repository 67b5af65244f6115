/**
 * The interfaces that IPFS users have, against a real kubo: CIDs of import profiles, CAR files in
 * both directions, the gateway, `ipfs pin remote` and the import of kubo's pins.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '#cli/program.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import type { ShownPin } from '#files/pins/listing.ts';
import { type Cluster, createCluster, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { daemonBinary } from './binaries.ts';
import { type ForeignDaemon, startKubo } from './foreign-daemons.ts';

const folder = mkdtempSync(join(tmpdir(), 'bellwether-interfaces-'));
const at = (...names: string[]): string => join(folder, ...names);
const large = randomBytes(700_000);
let kubo: ForeignDaemon;
let cluster: Cluster;

async function ipfs(args: string[], input = '', repo = 'kubo'): Promise<string> {
  const env = { IPFS_PATH: at(repo), IPFS_TELEMETRY: 'off' };
  return (await execa(daemonBinary('ipfs'), args, { env, input })).stdout;
}

async function run(...words: string[]) {
  const said = { out: '', err: '' };
  const exit = await runProgram(words, {
    env: {
      BELLWETHER_URL: cluster.node('master-1').url,
      BELLWETHER_TOKEN: cluster.token('master-1'),
    },
    watched: false,
    out: (text) => {
      said.out += text;
    },
    err: (text) => {
      said.err += text;
    },
  });
  return { exit, ...said };
}

/** Runs a command that must succeed, and returns the first word of its output. */
async function firstWord(...words: string[]): Promise<string> {
  const { exit, out, err } = await run(...words);
  expect(exit, err).toBe(0);
  return out.split(' ')[0] ?? '';
}

const pins = async (...filters: string[]): Promise<ShownPin[]> =>
  JSON.parse((await run('pin', 'ls', '--json', ...filters)).out);

/** Asks the leecher, which holds no copies, once it knows the pin. */
const gateway = (path: string): Promise<Response> =>
  until(
    `the leecher serves ${path}`,
    async () => {
      const response = await fetchAsOwner(`${cluster.node('leecher-1').url}/ipfs/${path}`);
      return response.ok ? response : null;
    },
    { deadlineMs: 15_000 },
  );

async function carFrom(cid: string): Promise<string> {
  const response = await fetchAsOwner(`${kubo.url}/api/v0/dag/export?arg=${cid}`, {
    method: 'POST',
  });
  writeFileSync(at(`${cid}.car`), await response.bytes());
  return at(`${cid}.car`);
}

beforeAll(async () => {
  mkdirSync(at('site', 'deep', 'empty'), { recursive: true });
  writeFileSync(at('site', 'deep', 'large.bin'), large);
  writeFileSync(at('site', 'ü #?.txt'), 'hello');
  writeFileSync(at('site', 'nothing'), '');
  writeFileSync(at('site', '.hidden'), 'left out');
  kubo = await startKubo(at('kubo'));
  cluster = await createCluster({
    names: ['master-1', 'worker-1', 'leecher-1'],
    configOf: (name) =>
      name === 'master-1' ? { daemons: { ipfs: { mode: 'external', url: kubo.url } } } : {},
  });
  cluster.startAll();
  await Promise.all([cluster.leader(), ipfs(['init', '--profile', 'test', '-e'], '', 'empty')]);
}, 90_000);

afterAll(async () => {
  await Promise.all([cluster?.stop(), kubo?.end()]);
  rmSync(folder, { recursive: true, force: true });
});

test.each([
  ['unixfs-v0-2015', []],
  ['kubo-cidv1', ['--cid-version=1']],
  ['kubo-raw-leaves', ['--raw-leaves']],
])(
  'the profile %s gives the CID of ipfs add, also for a sharded folder',
  async (profile, flags) => {
    mkdirSync(at('wide'), { recursive: true });
    for (let i = 0; i < 1000; i++) writeFileSync(at('wide', String(i).padEnd(240, 'x')), 'same');
    for (const path of [at('site'), at('wide')])
      expect(await firstWord('add', '--profile', profile, path)).toBe(
        await ipfs(['add', '-rQn', ...flags, path]),
      );
  },
);

test("a DAG of every codec and hash comes from kubo's CAR, is copied, and goes back", async () => {
  const add = (text: string, ...flags: string[]) =>
    ipfs(['add', '-Q', '--pin=false', ...flags], text);
  const link = (cid: string) => ({ '/': cid });
  const leaves = {
    v0: link(await add('version 0')),
    blake2b: link(await add('blake2b', '--hash=blake2b-256')),
    blake3: link(await add('blake3', '--hash=blake3')),
    sha512: link(await add('sha512', '--hash=sha2-512')),
    inline: link(await add('inline', '--inline', '--cid-version=1')),
  };
  const inner = await ipfs(['dag', 'put', '--store-codec=dag-json'], JSON.stringify(leaves));
  const root = await ipfs(['dag', 'put', '--hash=blake3'], JSON.stringify({ list: [link(inner)] }));
  expect(await firstWord('add', '--car', await carFrom(root), '--wait', '30s')).toBe(root);
  expect(await (await gateway(`${root}/list/0/blake2b`)).text()).toBe('blake2b');
  expect(await (await gateway(`${root}/list/0/inline`)).text()).toBe('inline');

  writeFileSync(at('back.car'), await (await gateway(`${root}?format=car`)).bytes());
  expect(await ipfs(['dag', 'import', at('back.car')], '', 'empty')).toMatch(`${root}\tsuccess`);

  const inline = await run('pin', 'add', leaves.inline['/'], '--wait', '30s');
  expect(inline).toMatchObject({ exit: 0, out: expect.stringContaining('2 copies verified') });
});

test('get --car writes what ipfs dag export writes, and a cut-off CAR pins nothing', async () => {
  const cid = await ipfs(['add', '-rQ', '--pin=false', '--chunker=size-100000', at('site')]);
  const car = readFileSync(await carFrom(cid));
  writeFileSync(at('cut.car'), car.subarray(0, 400_000));
  const cut = await run('add', '--car', at('cut.car'));
  expect(cut).toMatchObject({ exit: 2, err: expect.stringContaining('cut off') });
  expect((await pins()).map((pin) => pin.cid)).not.toContain(cidOf(cid));

  expect(await firstWord('add', '--car', at(`${cid}.car`), '--name', 'moved in')).toBe(cid);
  expect(await pins('--name', 'MOVED')).toMatchObject([
    { cid: cidOf(cid), given: cid, labels: {} },
  ]);
  await firstWord('get', '--car', cid, '-o', at('out.car'));
  expect(readFileSync(at('out.car')).equals(car)).toBe(true);
  expect(large.equals(await (await gateway(`${cid}/deep/large.bin`)).bytes())).toBe(true);
});

test('ipfs pin remote adds, lists and removes, and leaves a pin that was made another way', async () => {
  const remote = (verb: string, ...more: string[]) =>
    ipfs(['pin', 'remote', verb, '--service=bw', ...more]);
  const url = `${cluster.node('worker-1').url}/pinning`;
  await ipfs(['pin', 'remote', 'service', 'add', 'bw', url, cluster.token('worker-1')]);
  const site = await firstWord('add', '--profile', 'unixfs-v0-2015', at('site'));
  const part = await ipfs(['add', '-Q', '--pin=false', at('site', 'deep', 'large.bin')]);
  await ipfs(['add', '-rQ', '--pin=false', at('site')]);
  expect(await remote('add', '--name=site', site)).toMatch(/Status:\s+pinned/);
  expect(await remote('add', '--name=part', part)).toMatch(/Status:\s+pinned/);
  expect(await remote('ls')).toBe(`${part}\tpinned\tpart\n${site}\tpinned\tsite`);
  await remote('rm', '--force');
  expect(await remote('ls')).toBe('');
  const left = (await pins()).map(({ given }) => given);
  expect([left.includes(site), left.includes(part)]).toEqual([true, false]);
});

test("a pinning request names the node's kubo, which dials the request's origins", async () => {
  const origin = await startKubo(at('origin'));
  try {
    const origins = ['nonsense', `/ip4/127.0.0.1/tcp/${origin.swarm}/p2p/${origin.peerId}`];
    const answer = await fetch(`${cluster.node('master-1').url}/pinning/pins`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token('master-1')}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify({ cid: await ipfs(['add', '-Q'], 'far away', 'origin'), origins }),
    });
    expect(await answer.json()).toMatchObject({
      delegates: [`/ip4/127.0.0.1/tcp/${kubo.swarm}/p2p/${kubo.peerId}`],
    });
    const isLinked = async () => (await ipfs(['swarm', 'peers'])).includes(origin.peerId) || null;
    await until('the kubos are connected', isLinked, { deadlineMs: 15_000 });
  } finally {
    await origin.end();
  }
});

test('a real ipfs-cluster reads pin export, and pin import reads its state export', async () => {
  const env = { IPFS_CLUSTER_PATH: at('service') };
  const service = (...args: string[]) => execa(daemonBinary('ipfs-cluster-service'), args, { env });
  const cid = await ipfs(['add', '-Qn'], 'in the state');
  await firstWord('pin', 'add', cid, '--name=state', '--min=1', '--max=4', '--label=from=cluster');
  const { out: exported } = await run('pin', 'export', '--name=state');
  writeFileSync(at('ours.json'), exported);
  await service('init');
  await service('state', 'import', '--force', at('ours.json'));
  await service('state', 'export', '--file', at('theirs.json'));
  await firstWord('pin', 'rm', cid);
  expect(await firstWord('pin', 'import', at('theirs.json'))).toBe('1');
  expect((await run('pin', 'export', '--name=state')).out).toBe(exported);
});

test("pin import takes kubo's pins, and reads what pin export wrote", async () => {
  const cid = await ipfs(['add', '-Q', '--pin-name=from kubo'], 'pinned in kubo');
  expect(await run('pin', 'import', '--from-kubo', '--min', '1')).toMatchObject({
    exit: 0,
    err: '',
  });
  expect(await pins('--name', 'from kubo')).toMatchObject([{ given: cid, min: 1 }]);
  await firstWord(
    'pin',
    'add',
    cid,
    '--label',
    'team=a',
    '--label',
    'tier=1',
    '--expire-in',
    '30d',
  );
  const filter = ['--label', 'team=a', '--label', 'tier'];
  const { out: exported } = await run('pin', 'export', ...filter);
  expect(JSON.parse(exported)).toMatchObject({ cid, metadata: { team: 'a', tier: '1' } });
  await firstWord('pin', 'rm', cid);
  writeFileSync(at('pins.txt'), `${exported}not-a-cid\n`);
  const again = await run('pin', 'import', at('pins.txt'));
  expect(again).toMatchObject({ exit: 1, err: expect.stringContaining('line 2: ') });
  expect((await run('pin', 'export', ...filter)).out).toBe(exported);
});
