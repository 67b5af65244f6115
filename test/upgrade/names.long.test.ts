/** Names beside members of earlier releases: before the upgrade has ended, and if one goes back. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { request } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { type Client, createClient, type InputOf } from '../../src/client/index.ts';
import { nobodysCid } from '../conformance/content.ts';
import { freePorts } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { createMixedCluster } from '../e2e/mixed-cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const deadline = { timeout: 60_000, interval: 100 };

test('a name waits for the last upgrade, and an old member counts its holds', async () => {
  const programs = new Map([['worker-1', programOfCommit(releasedCommits['0.2.0'])]]);
  const names = ['master-1', 'master-2', 'worker-1'];
  const cluster = await createMixedCluster({ names }, programs);
  onTestFinished(cluster.stop);
  const clientOf = (name: string) => {
    const client = createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });
    onTestFinished(() => client.close());
    return client;
  };
  async function restartWorker(release: keyof typeof releasedCommits): Promise<void> {
    await cluster.signal('worker-1', 'SIGTERM');
    programs.set('worker-1', programOfCommit(releasedCommits[release]));
    cluster.start('worker-1');
    await cluster.leader();
  }
  await cluster.startMixed();
  await cluster.voters(3);
  await cluster.leader();
  const master = clientOf('master-1');
  const worker = clientOf('worker-1');
  const cid = nobodysCid(1);
  const set = () => master.putName({ name: 'site', body: { cid } });
  await expect(set()).rejects.toThrow('release 0.3');

  await restartWorker('0.3.0');
  await expect.poll(set, deadline).toMatchObject({ cid });

  await restartWorker('0.2.0');
  const authorization = `Bearer ${cluster.token('worker-1')}`;
  const requests = `${cluster.node('worker-1').url}/pinning/pins`;
  const made = await fetch(requests, {
    method: 'POST',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify({ cid }),
  });
  const { requestid } = (await made.json()) as { requestid: string };
  const how = { method: 'DELETE', headers: { authorization } };
  expect((await fetchAsOwner(`${requests}/${requestid}`, how)).status).toBe(202);
  expect((await master.deletePin({ cid: '@site' })).keptFor).toEqual(['site']);
  expect(await worker.getPin({ cid })).toMatchObject({ name: 'site' });
  expect((await master.deleteName({ name: 'site' })).unpinned).toEqual([cid]);
  await expect.poll(async () => (await worker.listPins()).pins, deadline).toEqual([]);
});

test("a site's settings beside release 0.3.0, whose gateway shows no more than was asked", async () => {
  const released = programOfCommit(releasedCommits['0.3.0']);
  const names = ['master-1', 'worker-1'];
  const ports = await freePorts(2);
  const cluster = await createMixedCluster(
    {
      names,
      configOf: (name) => ({ gateway: { port: ports[names.indexOf(name)], host: '127.0.0.1' } }),
    },
    new Map([['worker-1', released]]),
  );
  onTestFinished(cluster.stop);
  await cluster.startMixed();
  const [fresh, old] = names.map((name) => {
    const client = createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });
    onTestFinished(() => client.close());
    return client;
  }) as [Client, Client];
  async function add(file: string): Promise<string> {
    const folder = join(cluster.dir, file);
    mkdirSync(folder);
    writeFileSync(join(folder, file), file);
    const words = ['add', folder, '--json', '--data', cluster.node('master-1').data];
    return jsonOf<{ cid: string }>(await runCommand(cluster.program, words)).cid;
  }
  /** The statuses at the new gateway and at the old one. */
  const statusesOf = (host: string, file: string) => () =>
    Promise.all(
      ports.map(async (port) => {
        const answer = await request(`http://127.0.0.1:${port}/${file}`, { headers: { host } });
        await answer.body.dump();
        return answer.statusCode;
      }),
    );
  const set = (client: Client, body: InputOf<'putName'>['body'], name = 'site') =>
    client.putName({ name, body });
  const [one, two, three] = [await add('1.js'), await add('2.js'), await add('3.js')];
  const domain = ['a.example', 'b.example'];
  const site = { cid: one, public: true, domain, previousFilesMs: 3_600_000 };
  await expect.poll(() => set(fresh, site), deadline).toMatchObject({ domains: domain });
  await expect(set(fresh, { cid: one, listing: false })).rejects.toThrow('worker-1 runs 0.3.0');
  await set(fresh, { cid: two });
  await expect.poll(statusesOf('a.example', '1.js'), deadline).toEqual([200, 404]);
  expect(await statusesOf('b.example', '2.js')()).toEqual([301, 404]);

  await set(old, { cid: three });
  await expect.poll(statusesOf('a.example', '2.js'), deadline).toEqual([404, 404]);
  expect(await fresh.getName({ name: 'site' })).toMatchObject({ domains: domain });
  await set(old, { cid: three, domain: null });
  await expect.poll(statusesOf('b.example', '3.js'), deadline).toEqual([404, 404]);

  await set(fresh, { cid: three, domain });
  await old.deleteName({ name: 'site' });
  await set(old, { cid: one, public: true });
  expect(await statusesOf('b.example', '1.js')()).toEqual([404, 404]);
  await set(fresh, { cid: two, public: true, domain }, 'other');
  expect((await statusesOf('b.example', '2.js')())[0]).toBe(301);
});
