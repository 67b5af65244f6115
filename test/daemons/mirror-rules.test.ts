/** Two masters with services, a leecher with a follower, and a worker that has no daemons. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';
import { userOf } from './engine-cluster.ts';

const bare = 'worker-1';
const peers = ['master-1', 'master-2', 'leecher-1'];
let cluster: DaemonCluster;
/** Added early, because the mirror pauses between two changes of a pin. */
let toMove: string;

const poll = <T>(ask: () => Promise<T>) => expect.poll(ask, { timeout: 90_000, interval: 250 });
const run = (line: string, node = 'master-1', input = '') =>
  runCommand(cluster.program, [...line.split(' '), '--data', cluster.node(node).data], { input });

async function cli(line: string, node = 'master-1', input = ''): Promise<string> {
  const { exit, out, err } = await run(line, node, input);
  expect(exit, err).toBe(0);
  return out;
}

const add = async (text: string, flags: string, via = 'master-1'): Promise<string> =>
  (await cli(`add - --name ${text} --no-index --wait ${flags}`, via, text)).split(/\s/)[0] ?? '';

async function call(node: string, type: string, path: string, method = 'POST'): Promise<Response> {
  return fetchAsOwner(`${(await cluster.daemon(node, type))?.url}/${path}`, { method });
}

/** The nodes whose kubo answers this request without an error. */
async function kubosWith(request: string): Promise<string[]> {
  const answers = await Promise.all(peers.map((node) => call(node, 'ipfs', `api/v0/${request}`)));
  await Promise.all(answers.map((answer) => answer.text()));
  return peers.filter((_, i) => answers[i]?.ok);
}

const pinning = (cid: string) => poll(() => kubosWith(`pin/ls?type=recursive&arg=${cid}`));
const isListed = async (cid: string): Promise<boolean> =>
  (await call('master-1', 'ipfs_cluster_service', `allocations/${cid}`, 'GET')).ok;

beforeAll(async () => {
  cluster = await createDaemonCluster({
    names: ['master-1', 'master-2', bare, 'leecher-1'],
    workersMayLead: false,
    contentOf: (name) => (name === bare ? {} : { engine: 'ipfs-cluster' }),
    daemonsOf: (name) =>
      name === bare ? { ipfs: {}, ipfs_cluster_service: {}, ipfs_cluster_follow: {} } : {},
    more: { index: { enabled: false } },
  });
  cluster.startAll();
  await cluster.leader();
  for (const name of peers)
    await cluster.runs(name, name === 'leecher-1' ? 'ipfs_cluster_follow' : 'ipfs_cluster_service');
  toMove = await add('moved', '--on master-1 --min 1 --max 1');
});
afterAll(() => cluster.end());

test("the mirror keeps to max and the rules, and takes back all but a user's own pin", async () => {
  const onTwo = `--on ${bare} --on master-1 --min 2 --max 2`;
  const onBare = `--on ${bare} --min 1 --max 1`;
  const [ruled, alone, narrowed, withdrawn] = await Promise.all([
    add('ruled', onTwo, bare),
    add('alone', onBare, bare),
    add('narrowed', '--everywhere'),
    add('withdrawn', '--everywhere'),
  ]);
  for (const cid of [narrowed, withdrawn]) await pinning(cid).toEqual(peers);
  await pinning(ruled).toEqual(['master-1']);

  await userOf(cluster).ipfs('leecher-1', 'pin', 'add', '--name=mine', withdrawn);
  await Promise.all([cli(`pin add ${narrowed} ${onTwo}`), cli(`pin add ${withdrawn} ${onBare}`)]);
  await pinning(narrowed).toEqual(['master-1']);
  await poll(() => isListed(withdrawn)).toBe(false);
  await poll(async () =>
    (await fetchAsOwner(`${cluster.node('leecher-1').url}/v1/events?limit=1000`)).text(),
  ).toContain('kubo-pin-restored');
  await pinning(withdrawn).toEqual(['leecher-1']);

  // A removal there is still followed, and the withdrawal was not taken for one.
  expect(await kubosWith(`block/stat?offline=true&arg=${ruled}`)).toEqual(['master-1']);
  await call('master-1', 'ipfs_cluster_service', `pins/${ruled}`, 'DELETE');
  await poll(
    async () => (await fetchAsOwner(`${cluster.node(bare).url}/v1/pins/${ruled}`)).status,
  ).toBe(404);
  expect(await isListed(alone)).toBe(false);
  expect(await cli('cat alone narrowed withdrawn', bare)).toBe('alonenarrowedwithdrawn');
});

test('a move gives no block to another peer, and leaves only the pin', async () => {
  const cid = toMove;
  await pinning(cid).toEqual(['master-1']);
  await cli(`pin add ${cid} --on master-2 --min 1 --max 1`);
  await pinning(cid).toEqual(['master-2']);
  await poll(async () => {
    const list = await (
      await call('master-2', 'ipfs_cluster_service', 'allocations', 'GET')
    ).text();
    return list.split('\n').flatMap((line) => (line.includes('"moved"') ? JSON.parse(line) : []));
  }).toMatchObject([{ cid, replication_factor_max: 1, metadata: { bellwether: 'pin' } }]);
  const logs = await Promise.all(
    ['master-1', 'master-2'].map((node) => cli('daemon logs ipfs_cluster_service -n 1000', node)),
  );
  expect(logs.join()).toContain(`pinning ${cid} on`);
  expect(logs.join()).not.toContain(`pinning ${cid} everywhere`);
  expect(await kubosWith(`block/stat?offline=true&arg=${cid}`)).not.toContain('leecher-1');
});

test('status names the worker, and the fleet is listed as one', async () => {
  const { warnings } = jsonOf<{ warnings: unknown[] }>(await run('status --json'));
  expect(warnings).toContainEqual({
    code: 'daemons-missing',
    detail: expect.stringContaining(bare),
    remedy: expect.stringContaining('ipfs: {mode: managed, privateNetwork: true, network: local}'),
  });
  expect(await cli('daemon status ipfs')).toMatch(/\nnetwork +(local|private)\n/);
  expect(await cli('daemon status ipfs_cluster_follow', 'leecher-1')).toMatch(/\ngets +the \d pin/);
  const rows = jsonOf<{ type: string }[]>(await run('daemon ls --all --json', bare));
  expect(rows.filter(({ type }) => type === 'ipfs')).toMatchObject(
    peers.map((node) => ({ node, state: 'running', peers: expect.any(Number) })),
  );
});

test('a round of restarts leaves a follower alone whose kubo is down', async () => {
  await cli('daemon stop ipfs', 'leecher-1');
  expect(await run('daemon restart ipfs_cluster_follow --all')).toMatchObject({
    exit: 1,
    err: expect.stringContaining('on leecher-1 was not restarted, because its kubo'),
  });
});
