/** Three masters keep their acknowledged files while their ipfs-cluster services lag and forget. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetchAsOwner } from '../e2e/owner.ts';
import { createSharedFleet, poll, type SharedFleet, service } from './shared-fleet.ts';

const names = ['master-1', 'master-2', 'master-3'];
const first = 'master-1';
let fleet: SharedFleet;
/** The text of each acknowledged file, by its CID. */
const files = new Map<string, string>();

async function add(text: string): Promise<string> {
  const cid = await fleet.add(first, text, 3);
  files.set(cid, text.repeat(1000));
  return cid;
}

async function expectAllFiles(): Promise<void> {
  const cids = [...files.keys()].sort();
  for (const name of names) await poll(() => fleet.pinset(name)).toEqual(cids);
  expect(await fleet.pins(first)).toEqual(cids);
  for (const name of names)
    await poll(() => fleet.storedIn(name, [...files.keys()])).toEqual([...files.values()]);
}

async function roles(): Promise<{ leader: string; next: string; third: string }> {
  const leader = await fleet.cluster.leader();
  const [next = '', third = ''] = names.filter((name) => name !== leader);
  return { leader, next, third };
}

beforeAll(async () => {
  fleet = await createSharedFleet(names);
  await fleet.start();
});
afterAll(() => fleet.cluster.end());

test('pins that all services have lost in a power cut are pinned there again', async () => {
  await fleet.shared(first, [await add('one'), await add('two')]);
  await fleet.cutPower();
  for (const name of names) fleet.wipePinset(name);
  await fleet.start();
  await add('three');
  await expectAllFiles();
});

test('an unpin on any peer is followed, and the audit log names the pin', async () => {
  const cid = await add('unwanted');
  const { leader, third } = await roles();
  await fleet.shared(leader, [cid]);
  await poll(() => fleet.pinset(third)).toContain(cid);
  files.delete(cid);
  // An election or a planned restart of the leader's service undoes an unpin.
  await poll(async () => {
    await fleet.call(third, service, `pins/${cid}`, 'DELETE');
    return fleet.pins(leader);
  }).not.toContain(cid);
  const audits = () => names.map((name) => fleet.cli(name, 'audit', '--by', 'ipfs-cluster'));
  await poll(async () => (await Promise.all(audits())).join()).toContain(`unwanted, ${cid}`);
});

test("an unpin is followed that only the other members' services have seen", async () => {
  const cid = await fleet.add(first, 'unseen', 1);
  const { leader, next, third } = await roles();
  await fleet.shared(leader, [cid]);
  await Promise.all([fleet.witnessed(next, cid), fleet.witnessed(third, cid)]);
  await fleet.cli(leader, 'pause');
  await fleet.call(third, service, `pins/${cid}`, 'DELETE');
  await poll(() => fleet.pinset(next)).not.toContain(cid);
  await fleet.cli(leader, 'daemon', 'restart', service, '--force');
  await fleet.cli(leader, 'resume');
  await poll(() => fleet.pins(leader)).not.toContain(cid);
  await expectAllFiles();
});

test("a new leader keeps a pin that only the old leader's service has had", async () => {
  const { leader, next, third } = await roles();
  const act = (node: string, action: 'start' | 'stop') =>
    fleet.cli(node, 'daemon', action, service);
  await Promise.all([act(next, 'stop'), act(third, 'stop')]);
  const cid = await add('lonely');
  await fleet.shared(leader, [cid]);
  await act(leader, 'stop');
  await Promise.all([act(next, 'start'), act(third, 'start')]);
  // A leader without its service may have handed over by itself.
  await poll(async () => {
    if ((await fleet.cluster.leader()) === leader) await fleet.run(leader, 'switchover');
    return fleet.cluster.leader();
  }).not.toBe(leader);
  await poll(() => fleet.pinset(third)).toContain(cid);
  await act(leader, 'start');
  await expectAllFiles();
});

test('a backup has a pin that ipfs-cluster has just acknowledged, or is incomplete', async () => {
  const { leader, next } = await roles();
  const { data } = fleet.cluster.node(next);
  const key = join(data, 'backup.key');
  writeFileSync(key, 'correct horse battery staple', { mode: 0o600 });
  const toTarget = ['--to', join(data, 'saved'), '--key-file', key, '--json'];
  const body = new FormData();
  body.set('file', new Blob(['just added']), 'just-added');
  const url = (await fleet.cluster.daemon(leader, service))?.url;
  const added = await fetchAsOwner(`${url}/add?local=true`, { method: 'POST', body });
  expect(await added.text()).toContain('just-added');
  const made = JSON.parse(await fleet.cli(next, 'backup', ...toTarget));
  expect(made).toMatchObject({ complete: true, pins: files.size + 1, pinsMissing: [] });

  // The pause keeps the leader from handing over.
  await fleet.cli(leader, 'pause');
  await fleet.cli(leader, 'daemon', 'stop', service);
  expect(await fleet.run(next, 'backup', join(data, 'cluster.backup'))).toMatchObject({
    exit: 9,
    out: expect.stringContaining('may lack the latest pins that were added through ipfs-cluster'),
  });
});
