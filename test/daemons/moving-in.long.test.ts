/** An operator's own ipfs-cluster peers: adopted and retired, or kept with one shared pinset. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, onTestFinished, test } from 'vitest';
import type { Rebalance } from '#base/wire/cluster/node-message.ts';
import { type Leftovers, takeOver } from '#base/wire/replication/adoption-rows.ts';
import { runProgram } from '#cli/program.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { foreignTemplate } from '#daemons/cluster/template.ts';
import { isAgentsPin } from '#daemons/kubo/agent-pins.ts';
import type { ShownPin } from '#files/pins/listing.ts';
import { createCluster, getJson } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { nodeBinary } from '../e2e/program.ts';
import {
  type ForeignService,
  serveJson,
  startFollow,
  startKubo,
  startService,
} from './foreign-daemons.ts';

const poll = <T>(ask: () => Promise<T>) => expect.poll(ask, { timeout: 60_000, interval: 500 });

interface TheirPin {
  readonly cid: string;
  readonly name: string;
  readonly type: string;
  readonly allocations: string[];
  readonly timestamp: string;
}

type KuboResult = Leftovers & { readonly node: string };

async function linesAt<T>(url: string, init?: RequestInit): Promise<T[]> {
  const answer = await fetchAsOwner(url, init);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${url}: ${text}`);
  return text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)));
}

async function startSite(names: readonly string[], engine: 'kubo' | 'ipfs-cluster') {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-moving-in-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const kubos = await Promise.all(names.map((name) => startKubo(join(folder, name, 'kubo'))));
  onTestFinished(async () => void (await Promise.all(kubos.map((kubo) => kubo.end()))));
  const secret = randomBytes(32).toString('hex');
  const peers: ForeignService[] = [];
  onTestFinished(async () => void (await Promise.all(peers.map((peer) => peer.end()))));
  for (const [i, kubo] of kubos.entries()) {
    const [first] = peers;
    const seed = first && { peer: `/ip4/127.0.0.1/tcp/${first.swarm}/p2p/${first.peerId}` };
    peers.push(
      await startService({ folder: join(folder, `${i}`), kubo: kubo.url, secret, ...seed }),
    );
    for (const { swarm, peerId } of kubos.slice(0, i))
      await kubo.ipfs('swarm', 'connect', `/ip4/127.0.0.1/tcp/${swarm}/p2p/${peerId}`);
  }
  const url = peers[0]?.url ?? '';
  await poll(() => linesAt(`${url}/monitor/metrics/freespace`)).toHaveLength(names.length);
  const cluster = await createCluster({
    names,
    configOf: (name) => {
      const i = names.indexOf(name);
      const peer = { ipfs_cluster_service: { mode: 'external', url: peers[i]?.url } };
      const ipfs = { mode: 'external', url: kubos[i]?.url };
      return { content: { engine }, daemons: { ipfs, ...(engine !== 'kubo' && peer) } };
    },
  });
  onTestFinished(cluster.stop);

  const [name = ''] = names;
  const envOf = () => ({
    BELLWETHER_URL: cluster.node(name).url,
    BELLWETHER_TOKEN: cluster.token(name),
  });

  async function cli(...words: string[]) {
    const said = { out: '', err: '' };
    const code = await runProgram(words, {
      env: envOf(),
      watched: false,
      out: (text) => void Object.assign(said, { out: said.out + text }),
      err: (text) => void Object.assign(said, { err: said.err + text }),
    });
    return { code, ...said };
  }

  async function add(query: string, bytes = randomBytes(100)): Promise<string> {
    const body = new FormData();
    body.set('file', new File([bytes], 'file'));
    const added = await linesAt<TheirPin>(`${url}/add?${query}`, { method: 'POST', body });
    return added.find(({ name }) => name === 'file')?.cid ?? '';
  }

  const theirs = () => linesAt<TheirPin>(`${url}/allocations`);

  /** A peer reports no work for a pin that has not reached it yet. */
  async function settled(): Promise<void> {
    const count = (await theirs()).length;
    for (const peer of peers)
      await poll(() => linesAt(`${peer.url}/allocations`)).toHaveLength(count);
    await poll(() => linesAt(`${url}/pins?filter=queued,pinning,error`)).toEqual([]);
  }

  const ours = async (...filters: string[]): Promise<ShownPin[]> =>
    JSON.parse((await cli('pin', 'ls', '--json', ...filters)).out);
  return {
    folder,
    secret,
    kubos,
    peers,
    cluster,
    url,
    cli,
    envOf,
    rebalance: async () => {
      type Page = { replication: { rebalance?: Rebalance } | null };
      return (await getJson<Page>(`${cluster.node(name).url}/status`))?.replication?.rebalance;
    },
    /** The recursive pins of each kubo, with their names. */
    kuboPins: () =>
      Promise.all(kubos.map((kubo) => kubo.ipfs('pin', 'ls', '--type=recursive', '--names'))),
    add,
    theirs,
    ours,
    their: async (cid: string) => (await theirs()).find((pin) => pin.cid === cid),
    our: async (cid: string) => (await ours()).find((pin) => pin.cid === cidOf(cid)),
    post: (path: string, method = 'POST') => linesAt(`${url}/pins/${path}`, { method }),
    settled,
  };
}

test('three peers with 300 mixed pins move in without copying a block', async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  const site = await startSite(names, 'kubo');
  const { kubos, peers, cli, add, url } = site;
  const kinds = [
    'replication=2&meta-team=web',
    'replication=2&cid-version=1',
    'replication=1&expire-in=100h',
    'replication=-1',
  ];
  const cids: string[] = [];
  while (cids.length < 288)
    cids.push(...(await Promise.all(kinds.map((kind) => add(`${kind}&name=n${cids.length}`)))));
  // These make the first node the fullest, wherever the two large files go.
  const heavy: string[] = [];
  while (heavy.length < 8)
    heavy.push(await add(`replication=1&user-allocations=${peers[0]?.peerId}`, randomBytes(8e6)));
  const large = await add('replication=2&cid-version=1', randomBytes(600_000));
  const sharded = await add(
    'replication=2&name=big&shard=true&shard-size=600000',
    randomBytes(1e6),
  );
  const direct =
    (await kubos[0]?.ipfs(
      'object',
      'patch',
      'add-link',
      'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn',
      'a',
      cids[3] ?? '',
    )) ?? '';
  await site.post(`${direct}?mode=direct&replication=2`);
  const named = await add('replication=-1');
  await site.settled();
  await kubos[0]?.ipfs('pin', 'add', '--name=mine', named);
  const blocks = () =>
    Promise.all(kubos.map(async (kubo) => (await kubo.ipfs('refs', 'local')).split('\n').sort()));
  const before = await blocks();

  site.cluster.startAll();
  await site.cluster.voters(3);
  const steadyAtMs = performance.now() + 45_000;
  await poll(async () => (await cli('adopt', 'ipfs-cluster', url, '--dry-run')).out).not.toContain(
    'without a node',
  );
  expect(await cli('adopt', 'ipfs-cluster', url)).toMatchObject({ code: 0 });
  await poll(() => site.ours('--state', 'pinned')).toHaveLength(300);
  const nodeOf = (peer: string) => names[peers.findIndex(({ peerId }) => peerId === peer)];
  const holders = new Map(
    (await site.ours()).map((pin) => [pin.given, pin.copies.map(({ node }) => node).sort()]),
  );
  for (const { cid, type, allocations } of await site.theirs())
    if (type === 'pin' && cid !== direct)
      expect(holders.get(cid), cid).toEqual(
        allocations.length ? allocations.map(nodeOf).sort() : names,
      );
  // Without the adoption, moves would begin once the nodes have been up for 30 s.
  const waiting = { state: 'waiting', waitsFor: 'adoption' };
  await poll(site.rebalance).toMatchObject(waiting);
  await poll(async () => performance.now()).toBeGreaterThan(steadyAtMs);
  expect(await site.rebalance()).toMatchObject(waiting);
  expect((await cli('status')).out).toMatch(/once\s+adopt\s+ipfs-cluster\s+--finish/);
  // The agents add a few blocks of their own, such as the folder that claims a kubo.
  const content = new Set(before.flat());
  const after = (await blocks()).map((own) => own.filter((cid) => content.has(cid)));
  expect(after).toEqual(before);

  const [gone = '', kept = ''] = cids;
  await site.post(gone, 'DELETE');
  expect((await cli('adopt', 'ipfs-cluster', url, '--confirm-many')).out).toContain('removed 1');
  const { err } = await cli('adopt', 'ipfs-cluster', '--finish');
  for (const { swarm } of peers) expect(err).toContain(`(127.0.0.1:${swarm})`);
  await Promise.all(peers.map((peer) => peer.end()));

  // The command and an agent are killed while that agent takes its peer's pins.
  const words = [site.cluster.program, 'adopt', 'ipfs-cluster', '--finish'];
  const command = spawn(nodeBinary(), words, { env: site.envOf(), stdio: 'ignore' });
  onTestFinished(() => void command.kill('SIGKILL'));
  const unnamed = async (): Promise<number> => {
    const path = `${kubos[1]?.url}/api/v0/pin/ls?type=recursive&names=true&stream=true`;
    const pins = await linesAt<{ Name?: string }>(path, { method: 'POST' });
    return pins.filter(({ Name }) => !Name).length;
  };
  const toTake = await unnamed();
  await expect.poll(unnamed, { timeout: 60_000, interval: 20 }).toBeLessThan(toTake - 10);
  command.kill('SIGKILL');
  await site.cluster.signal('master-2', 'SIGKILL');
  expect(await unnamed()).toBeGreaterThan(10);
  await kubos[1]?.ipfs('repo', 'gc');
  const survivors = new Set((await blocks())[1]?.map((cid) => cid.slice(8)));
  const held = [...holders].filter(([cid, on]) => cid !== gone && on.includes('master-2'));
  expect(held.filter(([cid]) => !survivors.has(cidOf(cid).slice(8)))).toEqual([]);
  site.cluster.start('master-2');
  expect(await cli('adopt', 'ipfs-cluster', '--finish')).toMatchObject({ code: 0 });
  await poll(() => site.ours('--state', 'pinned')).toHaveLength(299);
  const lists = await site.kuboPins();
  const others = lists
    .flatMap((list) => list.split('\n'))
    .filter((line) => !/bellwether:|^baguqea|^QmUNLL/.test(line));
  expect(others.filter((line) => !line.startsWith(gone))).toEqual([`${named} recursive mine`]);
  expect(lists.join()).toContain(`${kept} recursive bellwether:`);

  expect(await cli('pin', 'rm', large, sharded, named)).toMatchObject({ code: 0 });
  const left = async (): Promise<boolean[]> => {
    await Promise.all(kubos.map((kubo) => kubo.ipfs('repo', 'gc')));
    const all = (await blocks()).flat().map((cid) => cid.slice(8));
    return [large, sharded, named].map((cid) => all.includes(cidOf(cid).slice(8)));
  };
  await expect.poll(left, { timeout: 120_000, interval: 3000 }).toEqual([false, false, true]);
  await poll(site.rebalance).toMatchObject({ state: 'waiting', waitsFor: 'operator' });
  await cli('config', 'set', 'replication.rebalance', 'true');
  const moved = async () => (await site.kuboPins()).slice(1).join();
  await expect.poll(moved, { timeout: 120_000, interval: 2000 }).toMatch(RegExp(heavy.join('|')));
});

test("a cluster with a stopped peer and a stranger's follower moves in", async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  const site = await startSite(names, 'kubo');
  const { kubos, cli, add, url } = site;
  const [first, second, stopped] = site.peers as [ForeignService, ForeignService, ForeignService];
  const template = await serveJson(() =>
    foreignTemplate({ clusterName: 'ipfs-cluster' }, site.secret, [
      `/ip4/127.0.0.1/tcp/${first.swarm}/p2p/${first.peerId}`,
    ]),
  );
  onTestFinished(template.close);
  const strangersKubo = await startKubo(join(site.folder, 'stranger'));
  onTestFinished(strangersKubo.end);
  const follower = await startFollow({
    folder: join(site.folder, 'follower'),
    name: 'theirs',
    kubo: strangersKubo.url,
    initUrl: template.url,
  });
  onTestFinished(follower.end);
  const listed = async () => (await linesAt<{ id: string }>(`${url}/peers`)).map(({ id }) => id);
  const addOn = (...peers: ForeignService[]) =>
    add(`replication=${peers.length}&user-allocations=${peers.map(({ peerId }) => peerId)}`);
  const onStopped = await addOn(first, stopped);
  const removed = await addOn(first, second);
  const everywhere: string[] = [];
  while (everywhere.length < 4) everywhere.push(await add('local=true'));
  const addToKubo = async (i: number, ...flags: string[]): Promise<string> => {
    const file = join(site.folder, 'users-file');
    writeFileSync(file, randomBytes(50));
    return (await kubos[i]?.ipfs('add', '-Q', ...flags, file)) ?? '';
  };
  const requested = await addToKubo(0, '--pin=false');
  const body = JSON.stringify({ cid: requested, name: 'asked', meta: { app: 'a' } });
  await fetchAsOwner(`http://127.0.0.1:${first.pinning}/pins`, { method: 'POST', body });
  for (const cid of [onStopped, ...everywhere, requested])
    await poll(async () => (await site.kuboPins())[2]).toContain(cid);
  await poll(async () => (await site.kuboPins())[1]).toContain(removed);
  const named = await addToKubo(1, '--pin-name=mine');
  const unnamed = await addToKubo(1);
  await poll(listed).toContain(follower.peerId);
  await stopped.end();
  await poll(listed).not.toContain(stopped.peerId);

  site.cluster.startAll();
  await site.cluster.voters(3);
  const adopt = (...words: string[]) => cli('adopt', 'ipfs-cluster', ...words);
  await poll(async () => (await adopt(url, '--dry-run')).out).toMatch(
    /master-1.*master-2|master-2.*master-1/s,
  );
  const refused = await adopt(url);
  expect(refused).toMatchObject({ code: 4, out: expect.stringContaining(stopped.peerId) });
  expect(await site.ours()).toEqual([]);
  expect(await adopt(url, '--confirm-unseen')).toMatchObject({ code: 0 });
  await poll(() => site.ours('--state', 'pinned')).toHaveLength(7);
  const { timestamp = '' } = (await site.their(onStopped)) ?? {};
  expect(Date.parse((await site.our(onStopped))?.createdAt ?? '')).toBe(Date.parse(timestamp));
  expect((await cli('config', 'get', 'replication.max')).out).toContain('100');

  // The second peer stops before a removal, so it never unpins that.
  await second.end();
  await site.post(removed, 'DELETE');
  await poll(listed).not.toContain(second.peerId);
  expect((await adopt(url, '--confirm-unseen', '--confirm-many')).out).toContain('removed 1');
  await first.end();
  await poll(() => site.ours('--state', 'pinned')).toHaveLength(6);
  const done = await adopt('--finish', '--json');
  expect([done.code, done.err, follower.alive()]).toEqual([0, '', true]);
  const result = JSON.parse(done.out) as { requests: number; kubos: KuboResult[] };
  const behind = names.map((name) => result.kubos.find(({ node }) => node === name)?.pins ?? []);
  expect(behind[1]).toContainEqual({ cid: removed, isInPinset: false });
  expect(behind[1]).toContainEqual({ cid: unnamed, isInPinset: false });
  expect(behind[2]).toContainEqual({ cid: onStopped, isInPinset: true });
  for (const [i, list] of (await site.kuboPins()).entries()) {
    const others = list
      .split('\n')
      .map((line) => line.split(' '))
      .filter(([cid = '', , name = '']) => !isAgentsPin(cid, name) && !cid.startsWith('QmUNLL'))
      .flatMap(([cid]) => (cid === named ? [] : cid));
    expect(others.sort(), names[i]).toEqual(behind[i]?.map(({ cid }) => cid).sort());
  }
  const { out } = await adopt('--finish');
  expect(out).toContain(`${removed}: not in the pinset`);

  const request = `${site.envOf().BELLWETHER_URL}/pinning/pins/${requested}`;
  const headers = { authorization: `Bearer ${site.envOf().BELLWETHER_TOKEN}` };
  expect(result.requests).toBe(6);
  expect(await (await fetch(request, { headers })).json()).toMatchObject({
    status: 'pinned',
    pin: { name: 'asked', meta: { app: 'a' } },
  });

  // Removing what is listed harms no copy.
  for (const [i, pins] of behind.entries())
    for (const { cid } of pins) await kubos[i]?.ipfs('pin', 'rm', cid);
  await Promise.all(kubos.map((kubo) => kubo.ipfs('repo', 'gc')));
  for (const cid of [onStopped, ...everywhere])
    expect((await cli('pin', 'verify', cid)).code).toBe(0);
  expect((await adopt('--finish')).out).toContain('The kubo of worker-1 has only our pins.');
});

test('with the engine ipfs-cluster, rules and rebalancing move the pins in the kubos', async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  const site = await startSite(names, 'ipfs-cluster');
  const { cli, cluster, peers } = site;
  cluster.startAll();
  await cluster.voters(3);
  async function run(...words: string[]): Promise<string> {
    const { code, out, err } = await cli(...words);
    expect(code, err).toBe(0);
    return out.trim();
  }
  function addOn(node: string, bytes = 200_000): Promise<string> {
    const file = join(cluster.dir, randomBytes(4).toString('hex'));
    writeFileSync(file, randomBytes(bytes));
    return run('add', '-Q', '--no-index', '--on', node, '--min', '1', file);
  }
  /** For each CID: the nodes whose kubos pin it, and those whose peers it is allocated to. */
  async function placesOf(cids: readonly string[]) {
    const [lists, theirs] = await Promise.all([site.kuboPins(), site.theirs()]);
    return cids.map((cid) => {
      const allocations = theirs.find((pin) => pin.cid === cid)?.allocations ?? [];
      return {
        pinned: names.filter((_name, i) => lists[i]?.includes(cid)),
        allocated: names.filter((_name, i) => allocations.includes(peers[i]?.peerId ?? '')),
      };
    });
  }
  const on = (...nodes: string[]) => ({ pinned: nodes, allocated: nodes });
  /** The nodes whose kubos have the block after a collection. */
  async function storing(cid: string): Promise<string[]> {
    await cli('gc', '--yes');
    const lists = await Promise.all(site.kubos.map((kubo) => kubo.ipfs('refs', 'local')));
    return names.filter((_name, i) => lists[i]?.includes(cid));
  }

  const ruled = await addOn('master-2');
  await poll(() => placesOf([ruled])).toEqual([on('master-2')]);
  await run('pin', 'add', ruled, '--on', 'worker-1');
  await poll(() => placesOf([ruled])).toEqual([on('worker-1')]);
  await poll(() => storing(ruled)).toEqual(['worker-1']);
  await run('pin', 'add', ruled, '--on', 'master-2', '--on', 'worker-1', '--everywhere');
  await poll(() => placesOf([ruled])).toEqual([on('master-2', 'worker-1')]);

  const cids: string[] = [];
  while (cids.length < 10) cids.push(await addOn('master-1', 8e6));
  await poll(() => placesOf(cids)).toEqual(cids.map(() => on('master-1')));
  for (const cid of cids) await run('pin', 'add', cid, '--anywhere');
  const isSpread = async (): Promise<boolean> => {
    const places = await placesOf(cids);
    const isSettled = places.every(
      ({ pinned, allocated }) => pinned.length === 1 && pinned.join() === allocated.join(),
    );
    return isSettled && new Set(places.flatMap(({ pinned }) => pinned)).size === names.length;
  };
  await expect.poll(isSpread, { timeout: 120_000, interval: 1000 }).toBe(true);
  // The factors that the mirror writes during a move must not come back as a user's change.
  for (const cid of cids) await poll(() => site.our(cid)).toMatchObject({ max: 1, verified: 1 });
  expect(await placesOf([ruled])).toEqual([on('master-2', 'worker-1')]);
});

test('with the engine ipfs-cluster both sides have one pinset', async () => {
  const site = await startSite(['master-1', 'master-2'], 'ipfs-cluster');
  const { add, cli, our, their, post } = site;
  const old = await add('replication=1&name=old&meta-team=web');
  // A twin of release 0.2.0. The peer allocates it once it has every metric of the other one.
  await poll(() => post(`${cidOf(old)}?replication=2&meta-bellwether=pin`)).toHaveLength(1);
  await site.settled();
  site.cluster.startAll();
  await poll(() => our(old)).toMatchObject({
    given: old,
    max: 1,
    labels: { team: 'web' },
    verified: 1,
  });
  await poll(site.theirs).toMatchObject([{ cid: old, metadata: { team: 'web' } }]);
  const taken = await cli('index', 'get', 'content_metadata', takeOver.at().key);
  expect(taken.code, taken.err).toBe(0);

  const added = await add('replication=2&name=new');
  const leaving = await add('replication=2&cid-version=1');
  await poll(() => our(added)).toMatchObject({ name: 'new', verified: 2 });
  await poll(() => our(leaving)).toMatchObject({ verified: 2 });
  await cli('pin', 'add', old, '--min', '1', '--max', '2', '--label', 'team=data');
  await post(`${added}?replication=1&name=renamed`);
  await post(leaving, 'DELETE');
  const changed = { replication_factor_min: 1, replication_factor_max: 2, name: 'old' };
  await poll(() => their(old)).toMatchObject({ ...changed, allocations: { length: 2 } });
  const bellwether = expect.stringMatching(/^rewritten-/);
  await poll(() => their(old)).toHaveProperty('metadata', { team: 'data', bellwether });
  await poll(() => our(added)).toMatchObject({ name: 'renamed', min: 1, max: 1 });
  await poll(() => our(leaving)).toBeUndefined();
  expect(await our(old)).toMatchObject({ min: 1, max: 2, labels: { team: 'data' } });

  await cli('pin', 'rm', old);
  await post(added, 'DELETE');
  await poll(site.theirs).toEqual([]);
  await poll(() => site.ours()).toEqual([]);
  for (const kubo of site.kubos)
    await poll(() => kubo.ipfs('pin', 'ls', '--type=recursive')).not.toMatch(
      new RegExp([old, cidOf(old), added, leaving].join('|')),
    );
});

test('adopting 100,000 pins keeps each agent under 500 MB, and causes no election', async () => {
  const { cluster, cli, peers, url } = await startSite(
    ['master-1', 'master-2', 'worker-1'],
    'kubo',
  );
  const peerList = await (await fetchAsOwner(`${url}/peers`)).text();
  await Promise.all(peers.map((peer) => peer.end()));
  // Real peers would take an hour to make these pins. Their blocks are inside their CIDs.
  const lines = Array.from({ length: 100_000 }, (_, n) => {
    const cid = CID.createV1(0x55, identity.digest(Buffer.from(`the file with number ${n}`)));
    const allocations = peers.filter((_peer, i) => i !== n % 3).map(({ peerId }) => peerId);
    const factors = { replication_factor_min: 2, replication_factor_max: 2 };
    const pin = { cid: `${cid}`, name: `file ${n}`, ...factors, allocations, metadata: { a: 'b' } };
    return `${JSON.stringify(pin)}\n`;
  }).join('');
  const server = createServer((request, response) =>
    response.end(request.url === '/peers' ? peerList : lines),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  cluster.startAll();
  await cluster.voters(3);
  // A take-over by rank would count as an election.
  await cluster.leads('master-1');
  const termOf = async () => (await cluster.status('master-1'))?.election.term;
  const term = await termOf();
  const { port } = server.address() as AddressInfo;
  const { code, out } = await cli('adopt', 'ipfs-cluster', `127.0.0.1:${port}`, '--json');
  expect([code, JSON.parse(out).new]).toEqual([0, 100_000]);
  const peaks = cluster.nodes.map(({ pid }) => {
    const status = readFileSync(`/proc/${pid()}/status`, 'utf8');
    return (Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1024) / 1e6;
  });
  console.log(`peak memory in MB: ${peaks.map(Math.round).join(', ')}`);
  expect(Math.max(...peaks)).toBeLessThan(500);
  expect(await termOf()).toBe(term);
});
