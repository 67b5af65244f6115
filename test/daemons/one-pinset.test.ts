/** One master with the engine ipfs-cluster loses no pin to its service, `adopt` or a restore. */
import { randomBytes } from 'node:crypto';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { wrapperOf } from '#daemons/kubo/agent-pins.ts';
import { openUserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { userOf } from './engine-cluster.ts';
import { startKubo, startService } from './foreign-daemons.ts';
import { createSharedFleet, poll, type SharedFleet, service } from './shared-fleet.ts';

const node = 'master-1';
let fleet: SharedFleet;
/** The text of each acknowledged file, by its CID. */
const files = new Map<string, string>();

async function add(text: string): Promise<string> {
  const cid = await fleet.add(node, text, 1);
  files.set(cid, text.repeat(1000));
  return cid;
}

async function expectAllFiles(): Promise<void> {
  const cids = [...files.keys()].sort();
  await poll(() => fleet.pinset(node)).toEqual(cids);
  expect(await fleet.pins(node)).toEqual(cids);
  expect(await fleet.storedIn(node, [...files.keys()])).toEqual([...files.values()]);
}

async function whileStopped(work: () => void): Promise<void> {
  await fleet.cli(node, 'daemon', 'stop', service);
  work();
  await fleet.cli(node, 'daemon', 'start', service);
}

beforeAll(async () => {
  fleet = await createSharedFleet([node]);
  await fleet.start();
  await fleet.shared(node, [await add('one'), await add('two')]);
});
afterAll(() => fleet.cluster.end());

test('a pinset that has vanished is made again, also after an add', async () => {
  await whileStopped(() => fleet.wipePinset(node));
  await add('three');
  await expectAllFiles();
});

test("an unpin and a collection that the agent can't answer leave its copies whole", async () => {
  const user = userOf(fleet.cluster);
  const cids = [...files.keys()];
  const [older = ''] = cids;
  const wrapper = `${wrapperOf(CID.parse(older))}`;
  // Release 0.7 leaves a copy with only the peer's pin.
  await poll(() => user.kuboPins(node)).toEqual(expect.arrayContaining(cids));
  await user.ipfs(node, 'pin', 'rm', wrapper);
  await poll(async () => (await user.kuboPins(node)).join()).toContain(`${wrapper} bellwether:`);
  const { events } = await fleet.withClient(node, (client) => client.listEvents({ limit: 1000 }));
  expect(events.filter(({ type }) => type === 'content-pin-lost')).toEqual([]);

  const url = (await fleet.cluster.daemon(node, service))?.url;
  await fleet.cluster.signal(node, 'SIGSTOP');
  try {
    for (const cid of cids) await fetchAsOwner(`${url}/pins/${cid}`, { method: 'DELETE' });
    await poll(async () => (await user.kuboPins(node)).filter((pin) => files.has(pin))).toEqual([]);
    expect((await fetchAsOwner(`${url}/ipfs/gc`, { method: 'POST' })).status).toBe(200);
    for (const [cid, text] of files)
      expect(await user.ipfs(node, 'cat', '--offline', cid)).toBe(text);
    for (const cid of cids) await fetchAsOwner(`${url}/pins/${cid}`, { method: 'POST' });
  } finally {
    await fleet.cluster.signal(node, 'SIGCONT');
  }
  await expectAllFiles();
});

test('adopting another cluster changes no pin', async () => {
  const kubo = await startKubo(join(fleet.cluster.dir, 'other-kubo'));
  onTestFinished(kubo.end);
  const other = await startService({ folder: join(fleet.cluster.dir, 'other'), kubo: kubo.url });
  onTestFinished(other.end);
  const theirs = await kubo.ipfs('add', '-Q', userOf(fleet.cluster).file(1, 1000));
  await poll(
    async () => (await fetchAsOwner(`${other.url}/pins/${theirs}`, { method: 'POST' })).status,
  ).toBe(200);
  const ended = await fleet.run(node, 'adopt', 'ipfs-cluster', other.url, '--confirm-many');
  expect(ended).toMatchObject({ exit: 4, err: expect.stringContaining('pin import') });
  await expectAllFiles();
});

test("a user's kubo pin survives an unpin that the service forgets", async () => {
  const user = userOf(fleet.cluster);
  const cid = await user.ipfs(node, 'add', '-Q', '--cid-version=1', user.file(2, 1000));
  const shields = () => user.ipfs(node, 'files', 'ls');
  async function expectRestored(): Promise<void> {
    await poll(() => fleet.pinset(node)).not.toContain(cid);
    await poll(shields).not.toContain(`keeps-${cid}`);
    expect(await user.kuboPins(node)).toContain(cid);
  }
  const restores = async (): Promise<number> => {
    const { events } = await fleet.withClient(node, (client) => client.listEvents({ limit: 1000 }));
    return events.filter(({ type }) => type === 'kubo-pin-restored').length;
  };
  await user.pin(node, cid, 1);
  await fleet.shared(node, [cid]);
  const before = join(fleet.cluster.dir, 'pinset-before');
  await whileStopped(() => cpSync(fleet.pinsetFolder(node), before, { recursive: true }));
  await user.unpin(node, cid);
  await poll(restores).toBe(1);
  await expectRestored();

  await whileStopped(() => {
    fleet.wipePinset(node);
    cpSync(before, fleet.pinsetFolder(node), { recursive: true });
  });
  await poll(restores).toBe(2);
  await expectRestored();
});

test("a user's kubo pin survives an unpin that the agent does not see, and a collection", async () => {
  const user = userOf(fleet.cluster);
  const cid = await user.ipfs(node, 'add', '-Q', '--cid-version=1', user.file(4, 1000));
  await poll(async () => openUserPinFile(fleet.cluster.node(node).data).users.has(cid)).toBe(true);
  const [url, kubo] = await Promise.all(
    [service, 'ipfs'].map(async (type) => (await fleet.cluster.daemon(node, type))?.url),
  );
  const isPinned = async (): Promise<boolean> =>
    (await fetchAsOwner(`${kubo}/api/v0/pin/ls?arg=${cid}`, { method: 'POST' })).ok;
  const pid = Number((await fleet.cluster.daemon(node, service))?.pid);
  await fleet.cluster.signal(node, 'SIGSTOP');
  try {
    for (const method of ['POST', 'DELETE'])
      expect((await fetchAsOwner(`${url}/pins/${cid}`, { method })).status).toBe(200);
    await poll(isPinned).toBe(false);
    // The agent restores nothing until the service answers, so the collection comes first.
    process.kill(pid, 'SIGSTOP');
  } finally {
    await fleet.cluster.signal(node, 'SIGCONT');
  }
  await fleet.cli(node, 'gc').finally(() => process.kill(pid, 'SIGCONT'));
  await poll(isPinned).toBe(true);
  await expectAllFiles();
});

test('a removed pin stays removed when the service forgets the unpin', async () => {
  const user = userOf(fleet.cluster);
  const cid = await user.ipfs(
    node,
    'add',
    '-Q',
    '--cid-version=1',
    '--pin=false',
    user.file(3, 99),
  );
  await fleet.call(node, service, `pins/${cid}`);
  await fleet.shared(node, [cid]);
  const before = join(fleet.cluster.dir, 'pinset-with-theirs');
  await whileStopped(() => cpSync(fleet.pinsetFolder(node), before, { recursive: true }));
  await fleet.cli(node, 'pin', 'rm', cid);
  await expectAllFiles();
  await whileStopped(() => {
    fleet.wipePinset(node);
    cpSync(before, fleet.pinsetFolder(node), { recursive: true });
  });
  await expectAllFiles();
  await poll(() => user.kuboPins(node)).not.toContain(cid);
});

test('a pin that the service has forgotten leaves kubo when it is removed', async () => {
  const kuboPins = () => userOf(fleet.cluster).kuboPins(node);
  const cid = await fleet.add(node, 'forgotten', 1);
  await poll(kuboPins).toContain(cid);
  await fleet.cli(node, 'daemon', 'stop', service);
  fleet.wipePinset(node);
  await fleet.cli(node, 'pin', 'rm', cid);
  await fleet.cli(node, 'daemon', 'start', service);
  await poll(kuboPins).not.toContain(cid);
  await expectAllFiles();
});

test('an unpin that found no kubo is finished, and its error ends', async () => {
  const kuboPins = () => userOf(fleet.cluster).kuboPins(node);
  const cid = await fleet.add(node, 'half removed', 1);
  await fleet.shared(node, [cid]);
  await poll(async () => openUserPinFile(fleet.cluster.node(node).data).cluster.has(cid)).toBe(
    true,
  );
  await poll(kuboPins).toContain(cid);
  const [peer, kubo] = await Promise.all(
    [service, 'ipfs'].map((type) => fleet.cluster.daemon(node, type)),
  );
  const stateText = async () => (await fetchAsOwner(`${peer?.url}/pins/${cid}?local=true`)).text();
  await fleet.cluster.signal(node, 'SIGSTOP');
  try {
    process.kill(Number(kubo?.pid), 'SIGKILL');
    expect((await fetchAsOwner(`${peer?.url}/pins/${cid}`, { method: 'DELETE' })).status).toBe(200);
    await poll(stateText).toContain('unpin_error');
  } finally {
    await fleet.cluster.signal(node, 'SIGCONT');
  }
  await fleet.cluster.runs(node, 'ipfs');
  await poll(kuboPins).not.toContain(cid);
  await poll(() => fleet.cli(node, 'daemon', 'status', service)).not.toContain('unpin_error');
  await expectAllFiles();
});

test('an unpin is followed that happens while the agent is down', async () => {
  const cid = await fleet.add(node, 'unwanted', 1);
  await fleet.shared(node, [cid]);
  await fleet.witnessed(node, cid);
  const url = (await fleet.cluster.daemon(node, service))?.url;
  await fleet.cluster.signal(node, 'SIGKILL');
  expect((await fetchAsOwner(`${url}/pins/${cid}`, { method: 'DELETE' })).status).toBe(200);
  await fleet.start();
  await poll(() => fleet.pins(node)).not.toContain(cid);
  await expectAllFiles();
});

test('a restored cluster keeps what was restored', async () => {
  const target = join(fleet.cluster.dir, 'target');
  const keyFile = join(fleet.cluster.dir, 'backup.key');
  writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 });
  const key = ['--key-file', keyFile];
  await fleet.cli(node, 'backup', '--to', target, ...key);
  await fleet.cluster.signal(node, 'SIGTERM');
  rmSync(fleet.cluster.node(node).data, { recursive: true });
  await fleet.cli(node, 'restore', '--from', target, '--name', node, ...key);
  await fleet.start();
  await add('four');
  await expectAllFiles();
});
