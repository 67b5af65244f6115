/**
 * A private fleet rotates its keys in turn, and so shuts out a revoked machine whose daemons run on.
 * Each test goes on from the fleet that the last one has left.
 */
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { getJson } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { needs } from '../machine.ts';
import { tryAsLocalUser } from '../stranger/local-user.ts';
import { storeSecrets } from '../stranger/secrets.ts';
import { addFile } from './add-file.ts';
import { daemonsFolder } from './binaries.ts';
import { createSharedFleet, poll, type SharedFleet, service } from './shared-fleet.ts';

const [first, second, revoked, leecher] = ['master-1', 'master-2', 'master-3', 'leecher-1'];
const staying = [first, second, leecher];
const follower = 'ipfs_cluster_follow';
const rotate = 'network-key rotate';
let fleet: SharedFleet;
let joinToken = '';
/** The text of each acknowledged file, by its CID. */
const files = new Map<string, string>();
/** The revoked machine's APIs, which its agent can't name while it is dead. */
const outside = { kubo: '', service: '' };

const peerOf = (name: string): string => (name === leecher ? follower : service);
const oneLine = (text: string): string => text.replace(/\s+/g, ' ');
const statusOf = (name: string) => getJson<Status>(`${fleet.cluster.node(name).url}/status`);
const incidentsOn = async (name: string) => (await statusOf(name))?.incidents ?? null;
const factOf = async (name: string, type: string, fact: string) =>
  (await fleet.cluster.daemon(name, type))?.finding?.facts[fact];

async function pidsOf(names: readonly string[]): Promise<(number | null)[]> {
  const views = (await Promise.all(names.map(fleet.cluster.daemons))).flat();
  return views.filter(({ mode }) => mode === 'managed').map(({ pid }) => pid);
}

async function addEverywhere(text: string): Promise<string> {
  const cid = await addFile(fleet.cluster, first, text, { min: 1, max: 100 });
  files.set(cid, text.repeat(1000));
  return cid;
}

/** What a kubo gets of a file from itself and its peers. */
const read = (url: string, cid: string): Promise<string> =>
  fetchAsOwner(`${url}/api/v0/cat?arg=${cid}&timeout=3s`, { method: 'POST' }).then((one) =>
    one.text(),
  );
const outsidePinset = (): Promise<string> =>
  fetchAsOwner(`${outside.service}/allocations`).then((one) => one.text());

beforeAll(async () => {
  fleet = await createSharedFleet([first, second, revoked, leecher]);
  const { cluster } = fleet;
  cluster.startAll();
  await cluster.voters(3);
  for (const { name } of cluster.nodes) await cluster.runs(name, peerOf(name));
  outside.kubo = (await cluster.daemon(revoked, 'ipfs'))?.url ?? '';
  outside.service = (await cluster.daemon(revoked, service))?.url ?? '';
});
afterAll(() => fleet.cluster.end());

test('another local user finds no marker in any agent or daemon, and changes nothing', async (context) => {
  needs("root's rights", context);
  await poll(() => factOf(first, service, 'peer_count')).toBe(4);
  const tried = await tryAsLocalUser(fleet.cluster, await storeSecrets(fleet.cluster, first));
  expect(tried).toMatchObject({ faults: [], readsStatus: true });
  expect(tried.ports).toBeGreaterThanOrEqual(11);
});

test("after `daemon env`, the agent's user reaches kubo and ipfs-cluster with their own clients", async () => {
  const cid = await addEverywhere('own');
  await poll(() => fleet.pinset(first)).toContain(cid);
  const environmentOf = (type: string) => fleet.cli(first, 'daemon', 'env', type);
  const script = `${await environmentOf('ipfs')}${await environmentOf(service)}set -e
    ipfs cat ${cid} | head -c 3
    curl -sf --unix-socket "$IPFS_SOCKET" -X POST http://localhost/api/v0/pin/ls?arg=${cid}
    ipfs-cluster-ctl pin ls ${cid}
    curl -sf -u "$CLUSTER_CREDENTIALS" "$CLUSTER_URL/allocations/${cid}"`;
  const env = { PATH: `${daemonsFolder()}:${process.env.PATH}` };
  for (const shell of ['bash', 'sh']) {
    const { stdout } = await execa(shell, { input: script, env });
    expect(stdout).toMatch(RegExp(`^own(.*${cid}){3}`, 's'));
  }
});

test("after `revoke --keep-key` a machine's daemons read on, and incidents name the cure", async () => {
  await poll(() => factOf(first, service, 'peer_count')).toBe(4);
  await addEverywhere('before');
  const ids = [await factOf(revoked, 'ipfs', 'peer_id'), await factOf(revoked, service, 'peer_id')];
  const only = await addFile(fleet.cluster, revoked, 'only', { min: 1, max: 1 });
  await fleet.cli(first, 'pin', 'add', only, '--on', revoked, '--wait');
  // The next test needs this, and it takes three voters.
  await fleet.cli(second, 'safe-to-stop', '--reserve', '8m', '--wait', '1m');
  await fleet.cluster.signal(revoked, 'SIGKILL');
  await fleet.cluster.leader();
  const said = oneLine(await fleet.cli(first, 'revoke', revoked, '--keep-key'));
  expect(said).toMatch(RegExp(`no copy on a running node.*${rotate}`));
  const lost = { severity: 'critical', text: expect.stringContaining('no complete copy') };
  await poll(() => incidentsOn(first)).toContainEqual(expect.objectContaining(lost));
  await fleet.cli(first, 'pin', 'rm', only);
  const cid = await addEverywhere('exposed');
  await poll(outsidePinset).toContain(cid);
  await poll(() => read(outside.kubo, cid)).toBe(files.get(cid));
  const told = (code: string, words: string) =>
    expect.objectContaining({ code, text: expect.stringMatching(`${words}.*${rotate}`) });
  await poll(() => incidentsOn(first)).toEqual(
    expect.arrayContaining([told('keys-exposed', revoked), told('unknown-peer', ids.join('.*'))]),
  );
});

test('a revocation rotates the key, and no daemon restarts while a member holds the stop reservation', async () => {
  joinToken = JSON.parse(
    await fleet.cli(first, 'token', 'create', '--role', 'worker', '--json'),
  ).id;
  await fleet.cli(second, 'daemon', 'stop', 'ipfs');
  const before = await pidsOf([first, leecher]);
  expect(await fleet.cli(first, 'revoke', revoked)).toContain('The leader now rotates');
  for (const name of [first, leecher])
    await poll(() => fleet.cli(name, 'events')).toMatch(/kubo on .* its turn: master-2 holds/);
  expect(await pidsOf([first, leecher])).toEqual(before);
  const exposed = { code: 'keys-exposed', nodes: expect.arrayContaining([first, leecher]) };
  expect(await incidentsOn(first)).toContainEqual(expect.objectContaining(exposed));
});

test('the daemons then restart one machine at a time, also where a member has no vote', async () => {
  await fleet.cli(second, 'daemon', 'start', 'ipfs');
  await fleet.cli(second, 'safe-to-stop', '--release');
  const kubosDown = new Set<number>();
  await poll(async () => {
    const kubos = await Promise.all(staying.map((name) => fleet.cluster.daemon(name, 'ipfs')));
    kubosDown.add(kubos.filter((kubo) => kubo?.state !== 'running').length);
    return (await incidentsOn(first))?.map(({ code }) => code);
  }).not.toContain('keys-exposed');
  expect(Math.max(...kubosDown)).toBe(1);
  const events = () => Promise.all([first, second].map((name) => fleet.cli(name, 'events')));
  await poll(async () => (await events()).join()).toContain('leecher-1 no longer holds the turn');
});

test('after that it gets no new file or pin, while the members keep all and follow', async () => {
  const cid = await addEverywhere('secret');
  const cids = await fleet.pins(first);
  expect(cids).toEqual(expect.arrayContaining([...files.keys()]));
  for (const name of staying)
    await poll(() => fleet.storedIn(name, [...files.keys()])).toEqual([...files.values()]);
  for (const name of [first, second]) await poll(() => fleet.pinset(name)).toEqual(cids);
  await poll(() => factOf(leecher, follower, 'pinset_pinned')).toBeGreaterThanOrEqual(files.size);
  expect(await fleet.pins(first)).toEqual(cids);

  const { ports, finding } = (await fleet.cluster.daemon(first, 'ipfs')) ?? expect.unreachable();
  const address = `/ip4/127.0.0.1/tcp/${ports.swarm}/p2p/${finding?.facts.peer_id}`;
  const dial = `${outside.kubo}/api/v0/swarm/connect?arg=${address}&timeout=3s`;
  expect((await fetchAsOwner(dial, { method: 'POST' })).ok).toBe(false);
  expect(await read(outside.kubo, cid)).toContain('context deadline exceeded');
  const peers = await fetchAsOwner(`${outside.service}/id`).then((one) => one.json());
  expect(peers).toMatchObject({ cluster_peers: [expect.any(String)] });
  expect(await outsidePinset()).not.toContain(cid);
  await poll(() => incidentsOn(first)).not.toContainEqual(
    expect.objectContaining({ code: 'unknown-peer' }),
  );
});

test('the revoked agent says so when it returns, and stops its daemons', async () => {
  fleet.cluster.start(revoked);
  await poll(() => incidentsOn(revoked)).toMatchObject([
    { code: 'not-joined', text: expect.stringContaining('master-3 was revoked') },
  ]);
  await poll(() => pidsOf([revoked])).toEqual([null, null]);
  await expect(outsidePinset()).rejects.toThrow('fetch failed');
  const kubo = await fleet.cluster.daemon(revoked, 'ipfs');
  expect(kubo).toMatchObject({ state: 'stopped', desired: 'started' });
});

test('the old key is retired once no join token needs it', async () => {
  const keys = async () => JSON.parse(await fleet.cli(first, 'network-key', 'ls', '--json')).keys;
  expect(await keys()).toHaveLength(2);
  await fleet.cli(first, 'token', 'revoke', joinToken);
  await poll(keys).toHaveLength(1);
});
