/**
 * Cluster of clusters with the real programs: masters run ipfs-cluster-service, a worker that may
 * not lead follows; nobody is told a secret or an address by hand.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { getJson, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { addFile } from './add-file.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';

let cluster: DaemonCluster;

beforeAll(async () => {
  cluster = await createDaemonCluster({
    names: ['master-1', 'master-2', 'worker-1'],
    workersMayLead: false,
  });
  cluster.startAll();
});
afterAll(() => cluster.end());

async function statusOf(name: string) {
  return (await cluster.status(name)) as unknown as {
    federation: { mirror: { state: string; code: string | null; queued: number } } | null;
  } | null;
}

test('all daemons get running, the follower hears the leader, its pinset is in sync', async () => {
  const leader = await cluster.leader();
  const cid = await addFile(cluster, leader, 'hello', { min: 2, max: 3 });
  const seen = async () =>
    Promise.all(
      cluster.nodes.map(async ({ name }) => [await statusOf(name), await cluster.daemons(name)]),
    );
  await until(
    'every daemon runs',
    async () => {
      const views = await Promise.all(cluster.nodes.map(({ name }) => cluster.daemons(name)));
      const managed = views.flat().filter(({ mode }) => mode === 'managed');
      return managed.length === 6 && managed.every(({ state }) => state === 'running')
        ? true
        : null;
    },
    { deadlineMs: 120_000, everyMs: 500, seen },
  );
  await until(
    'the pinset of the follower is in sync',
    async () => {
      const facts = (await cluster.daemon('worker-1', 'ipfs_cluster_follow'))?.finding?.facts;
      return facts?.pinset_in_sync === true && facts.pinset_expected === 1 ? facts : null;
    },
    { deadlineMs: 200_000, everyMs: 500, seen },
  );
  await until(
    'the mirror of whoever leads by now has nothing left to do',
    async () => {
      const mirror = (await statusOf(await cluster.leader()))?.federation?.mirror;
      return mirror?.state === 'mirroring' && mirror.queued === 0 ? true : null;
    },
    { deadlineMs: 60_000, everyMs: 500, seen },
  );
  expect(cid).toMatch(/^baf/);
});

test("the follower's settings are made anew over HTTP, and no answer shows its token", async () => {
  const name = 'worker-1';
  const token = cluster.token(name);
  const call = async (method: string, path: string, body?: object) => {
    const response = await fetchAsOwner(`${cluster.node(name).url}/api/dashboard${path}`, {
      method,
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    expect([path, response.status, text.includes(token)]).toEqual([path, 200, false]);
    return JSON.parse(text).data;
  };
  const logs = await call('GET', '/logs/ipfs_cluster_follow?lines=1000');
  const lines = (logs.logs as { message: string }[]).map(({ message }) => message);
  expect(lines.find((line) => line.includes('loading configuration'))).toContain('http://***@');
  const settings = await call('GET', '/cluster/config/follow');
  expect(settings.service_config.source).toMatch(/^http:\/\/\*\*\*@.*service\.json$/);
  const act = (action: string) =>
    call('POST', '/daemon/action', { daemon_name: 'ipfs_cluster_follow', action });
  const before = (await cluster.daemon(name, 'ipfs_cluster_follow'))?.finding?.facts.peer_id;
  expect((await act('stop')).success).toBe(true);
  const made = await call('POST', '/cluster/config/create', {
    service_type: 'follow',
    cluster_name: 'bellwether',
    overwrite: true,
  });
  expect(made).toMatchObject({ success: true, identity_created: false, errors: [] });
  expect((await act('start')).success).toBe(true);
  await until(
    'the follower is in sync again',
    async () => {
      const facts = (await cluster.daemon(name, 'ipfs_cluster_follow'))?.finding?.facts;
      return facts?.pinset_in_sync === true && facts.peer_id === before ? true : null;
    },
    {
      deadlineMs: 120_000,
      everyMs: 300,
      seen: () => cluster.daemon(name, 'ipfs_cluster_follow'),
    },
  );
  const libp2p = await call('GET', '/backends/libp2p/status');
  expect(libp2p.detailed_info.total_bytes_received).toBeGreaterThan(0);
  expect(libp2p.detailed_info.total_bytes_sent).toBeGreaterThan(0);
});

test("a user's kubo pins survive the mirror and garbage collection", async () => {
  const names = cluster.nodes.map(({ name }) => name);
  const leader = await cluster.leader();
  const kubo = async (name: string, path: string, body: FormData | null = null) => {
    const { url } = (await cluster.daemon(name, 'ipfs')) ?? {};
    return (await fetchAsOwner(`${url}/api/v0/${path}`, { method: 'POST', body })).text();
  };
  const saw = (name: string, type: string, cid: string) =>
    until(
      `${type} of ${cid} on ${name}`,
      async () => {
        const url = `${cluster.node(name).url}/v1/events?limit=1000`;
        type Events = { events: { type: string; data: { cid?: string } }[] };
        const events = (await getJson<Events>(url))?.events ?? [];
        return events.some((one) => one.type === type && one.data.cid === cid) || null;
      },
      { deadlineMs: 60_000, everyMs: 200, seen: () => statusOf(leader) },
    );
  const form = new FormData();
  form.append('file', new Blob(['mine'.repeat(1000)]));
  for (const name of names) await kubo(name, 'add?cid-version=1', form);
  const mine = await addFile(cluster, leader, 'mine', { min: 1, max: 1 });
  const other = await addFile(cluster, leader, 'other', { min: 3, max: 3 });
  await kubo('worker-1', `pin/add?arg=${mine}&name=precious`);
  const isPinned = async (name: string, cid: string) =>
    (await kubo(name, `pin/ls?arg=${cid}&type=recursive`)).includes('"Keys"');
  const everywhere = (cid: string, wanted: boolean) =>
    until(
      `${cid} is ${wanted ? 'pinned' : 'unpinned'} in every kubo`,
      async () => {
        const found = await Promise.all(names.map((name) => isPinned(name, cid)));
        return found.every((one) => one === wanted) || null;
      },
      { deadlineMs: 60_000, everyMs: 200 },
    );
  await saw(leader, 'cluster-pin', mine);
  await everywhere(other, true);
  await everywhere(mine, true);
  for (const cid of [mine, other]) {
    const headers = { authorization: `Bearer ${cluster.token(leader)}` };
    const url = `${cluster.node(leader).url}/v1/pins/${cid}`;
    expect((await fetch(url, { method: 'DELETE', headers })).ok).toBe(true);
    await saw(leader, 'cluster-unpin', cid);
  }
  await everywhere(other, false);
  for (const name of names) await kubo(name, 'repo/gc');
  for (const name of names) await saw(name, 'kubo-pin-restored', mine);
  await everywhere(mine, true);
  expect(await kubo('worker-1', 'pin/ls?type=recursive&names=true')).toContain('precious');
  for (const name of names) {
    const isClean = async () => !(await kubo(name, 'files/ls')).includes(mine) || null;
    await until(`the MFS of ${name} is as before`, isClean, { deadlineMs: 30_000 });
    expect([await isPinned(name, mine), await isPinned(name, other)]).toEqual([true, false]);
  }
});
