import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { runExecutable } from '#base/system/run.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { wrapperOf } from '#daemons/kubo/agent-pins.ts';
import { createCluster, getJson } from '../e2e/cluster.ts';
import { ctlFlagsOf, fetchAsOwner } from '../e2e/owner.ts';
import { nodeBinary } from '../e2e/program.ts';
import { embeddedBlocks } from '../e2e/stored-blocks.ts';
import { addFile } from './add-file.ts';
import { daemonBinary } from './binaries.ts';
import { createDaemonCluster } from './daemon-cluster.ts';
import { userOf } from './engine-cluster.ts';
import { startService } from './foreign-daemons.ts';
import { conformanceOnKubo, openLab } from './kubo-engines.ts';

conformanceOnKubo('ipfs-cluster');

const poll = <T>(ask: () => Promise<T>) => expect.poll(ask, { timeout: 60_000, interval: 250 });
const v1 = (cid: string): string => cidText(parseCid(cid, 'cid'));

/** The states that `ipfs-cluster-ctl status` shows for a CID, sorted. */
async function ctlStates(url: string, cid: string): Promise<string[]> {
  const args = [...ctlFlagsOf(url), '--enc', 'json', 'status', cid];
  const text = await runExecutable(daemonBinary('ipfs-cluster-ctl'), args, { timeoutMs: 20_000 });
  const peers: Record<string, { status: string }> = JSON.parse(text).peer_map;
  return Object.values(peers)
    .map(({ status }) => status)
    .sort();
}

describe('agents', () => {
  const ends: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  test('with ipfs-cluster, the peers pin what the leader allocates', async () => {
    const names = ['master-1', 'master-2', 'worker-1'];
    const engine = 'ipfs-cluster';
    const cluster = await createDaemonCluster({ names, workersMayLead: true, engine });
    ends.push(cluster.end);
    const user = userOf(cluster);
    cluster.startAll();
    for (const name of names) await cluster.runs(name, 'ipfs_cluster_service');
    const api = (await cluster.daemon('master-1', 'ipfs_cluster_service'))?.url ?? '';
    const cids = [
      await user.ipfs('master-1', 'add', '-Q', user.file(1, 700_000)),
      await user.ipfs('master-1', 'add', '-Q', '--cid-version=1', user.file(2, 700_000)),
    ];
    for (const cid of cids) await user.pin('master-2', cid, 2);
    const added = await addFile(cluster, 'worker-1', 'hello', { min: 2, max: 2 });
    for (const cid of [...cids.map(v1), added]) {
      const holders = await user.holders('master-2', cid, 2);
      // The service replaces a peer that has sent no metric yet, until the mirror corrects that.
      for (const holder of holders) await poll(() => user.kuboPins(holder)).toContain(cid);
      await poll(() => ctlStates(api, cid)).toEqual(['pinned', 'pinned', 'remote']);
    }
    expect(await user.ipfs('master-1', 'cat', added)).toBe('hello'.repeat(1000));

    for (const cid of [...cids, added]) await user.unpin('master-2', cid);
    for (const cid of [...cids.map(v1), added])
      await poll(() => ctlStates(api, cid)).toEqual(['unpinned', 'unpinned', 'unpinned']);
    // The holds of the removed copies stay for up to a minute.
    for (const name of names)
      await expect
        .poll(async () => (await user.kuboPins(name)).sort(), { timeout: 120_000, interval: 250 })
        .toEqual(name === 'master-1' ? [...cids].sort() : []);
  });

  test("a follower's copies are shown", async () => {
    const names = ['master-1', 'leecher-1'];
    const engine = 'ipfs-cluster';
    const cluster = await createDaemonCluster({ names, workersMayLead: false, engine });
    ends.push(cluster.end);
    cluster.startAll();
    await cluster.runs('leecher-1', 'ipfs_cluster_follow');
    const cid = await addFile(cluster, 'master-1', 'hello', { min: 1, max: 1 });
    const api = (await cluster.daemon('master-1', 'ipfs_cluster_service'))?.url ?? '';
    await fetchAsOwner(`${api}/pins/${cid}?replication=-1`, { method: 'POST' });
    await poll(async () => (await userOf(cluster).report('master-1', cid))?.followerCopies).toEqual(
      [{ node: 'leecher-1', state: 'pinned', bytes: 5000 }],
    );
    await poll(() => cluster.status('master-1')).toMatchObject({
      federation: { followers: [{ node: 'leecher-1', pins: 1, bytes: expect.any(Number) }] },
    });
  });

  test("an operator's own ipfs-cluster peer gets the allocations", async () => {
    const lab = await openLab();
    ends.push(lab.close);
    const kubo = await lab.kubo('own');
    const peer = await startService({ folder: join(lab.base, 'service'), kubo: kubo.url });
    ends.push(peer.end);
    const cluster = await createCluster({
      names: ['master-1'],
      daemons: {
        ipfs: { mode: 'external', url: kubo.url },
        ipfs_cluster_service: { mode: 'external', url: peer.url },
      },
      configOf: () => ({ content: { engine: 'ipfs-cluster' } }),
    });
    ends.push(cluster.stop);
    cluster.startAll();
    await cluster.leader();
    const cid = await addFile(cluster, 'master-1', 'hello', { min: 1, max: 1 });
    await poll(() => ctlStates(peer.url, cid)).toEqual(['pinned']);
    await kubo.ipfs('pin', 'rm', cid, `${wrapperOf(parseCid(cid, 'cid'))}`);
    await poll(() => kubo.ipfs('pin', 'ls')).toContain(`${cid} recursive`);
    await userOf(cluster).unpin('master-1', cid);
    await poll(() => kubo.ipfs('pin', 'ls')).not.toContain(cid);
  });

  test('with kubo, copies are trimmed and drained, and a backup has their blocks', async () => {
    const names = ['master-1', 'master-2', 'worker-1'];
    const cluster = await createDaemonCluster({ names, workersMayLead: false, engine: 'kubo' });
    ends.push(cluster.end);
    const user = userOf(cluster);
    cluster.startAll();
    for (const name of names) await cluster.runs(name, 'ipfs');
    await cluster.leader();
    const { url, data } = cluster.node('master-1');
    const cli = (...args: string[]) =>
      runExecutable(nodeBinary(), [cluster.program, ...args], { timeoutMs: 60_000 });
    const agent = ['--url', url, '--data', data];
    const cid = await addFile(cluster, 'master-1', 'hello', { min: 3, max: 3 });
    const pinning = async (): Promise<string[]> => {
      const all = await Promise.all(names.map(user.kuboPins));
      return names.filter((_name, i) => all[i]?.join().includes(cid));
    };
    await user.holders('master-1', cid, 3);
    await user.pin('master-1', cid, 1);
    await poll(pinning).toHaveLength(1);
    const [holder = ''] = await pinning();
    await cli('drain', holder, '--wait', ...agent);
    await poll(pinning).not.toContain(holder);
    expect(await pinning()).toHaveLength(1);

    const backup = join(cluster.dir, 'backup');
    await cli('backup', backup, '--with-blocks', ...agent);
    await cli('restore', backup, '--data', join(cluster.dir, 'restored'));
    expect(embeddedBlocks(join(cluster.dir, 'restored/content')).keys()).toHaveLength(1);
  });

  test('mixed engines work, a shared kubo is one copy, and a dead one is unavailable', async () => {
    const lab = await openLab();
    ends.push(lab.close);
    const [shared, side] = await Promise.all([lab.kubo('shared'), lab.kubo('side')]);
    const cluster = await createCluster({
      names: ['master-1', 'master-2', 'worker-1'],
      configOf: (name) => ({
        content: { engine: name === 'worker-1' ? 'embedded' : 'kubo' },
        daemons: {
          unresponsiveMs: 2000,
          ipfs: { mode: 'external', url: name === 'worker-1' ? side.url : shared.url },
        },
      }),
    });
    ends.push(cluster.stop);
    const user = userOf(cluster);
    cluster.startAll();
    await cluster.leader();
    const refused = async (): Promise<string[]> => {
      const pages = cluster.nodes.map(({ url }) => getJson<object>(`${url}/status`));
      const texts = (await Promise.all(pages)).map((page) => JSON.stringify(page));
      return cluster.nodes.flatMap(({ name }, i) =>
        texts[i]?.includes('already stores the copies of') ? name : [],
      );
    };
    await poll(refused).toHaveLength(1);
    const owner = (await refused())[0] === 'master-1' ? 'master-2' : 'master-1';

    const cid = await side.ipfs('add', '-Q', user.file(3, 700_000));
    // The node that shares its kubo takes no copy, so the third never comes.
    await user.pin('worker-1', cid, 3, '?wait=false');
    expect(await user.holders('worker-1', cid, 2)).toEqual([owner, 'worker-1']);
    expect(await shared.ipfs('pin', 'ls', '--names', cid)).toContain('bellwether:');

    await shared.end();
    const copy = async () =>
      (await user.report('worker-1', cid))?.copies.find(({ node }) => node === owner);
    await poll(copy).toMatchObject({
      verified: false,
      status: { state: 'unavailable', lastError: expect.stringContaining('kubo is') },
    });
    await shared.restart();
    expect(await user.holders('worker-1', cid, 2)).toEqual([owner, 'worker-1']);
  });
});
