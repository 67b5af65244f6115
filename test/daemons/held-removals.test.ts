/** With the operator's own ipfs-cluster peer, a pin goes only if its unpin was seen or confirmed. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createServiceProcess } from '#daemons/cluster/service-process.ts';
import { createCluster, getJson } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { serve } from '../http-server.ts';
import { addFile } from './add-file.ts';
import { startService } from './foreign-daemons.ts';
import { openLab } from './kubo-engines.ts';
import { poll } from './shared-fleet.ts';

const node = 'master-1';

test('a seen unpin is followed, and a vanished pinset waits for the operator', async () => {
  const lab = await openLab();
  onTestFinished(lab.close);
  const kubo = await lab.kubo('own');
  const folder = join(lab.base, 'service');
  let peer = await startService({ folder, kubo: kubo.url });
  onTestFinished(() => peer.end());
  const cluster = await createCluster({
    names: [node],
    daemons: {
      ipfs: { mode: 'external', url: kubo.url },
      ipfs_cluster_service: { mode: 'external', url: peer.url },
    },
    configOf: () => ({ content: { engine: 'ipfs-cluster' }, index: { enabled: false } }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const { url, data } = cluster.node(node);
  const run = (...words: string[]) => runCommand(cluster.program, [...words, '--data', data]);
  const adopt = (...flags: string[]) => run('adopt', 'ipfs-cluster', peer.url, ...flags);
  const pins = async (): Promise<string[] | undefined> =>
    (await getJson<{ pins: { name: string }[] }>(`${url}/v1/pins`))?.pins
      .map(({ name }) => name)
      .sort();
  async function add(text: string): Promise<string> {
    const cid = await addFile(cluster, node, text, { min: 1, max: 1 });
    await poll(async () => (await fetchAsOwner(`${url}/v1/adoption/pins`)).text()).toContain(cid);
    return cid;
  }

  const kept = await add('kept');
  const unwanted = await add('unwanted');
  await fetchAsOwner(`${peer.url}/pins/${await add('unpinned')}`, { method: 'DELETE' });
  await poll(pins).toEqual(['kept', 'unwanted']);

  await peer.end();
  rmSync(join(folder, 'pebble'), { recursive: true });
  peer = await startService({ folder, kubo: kubo.url });
  await add('later');
  await poll(async () => (await run('status')).out).toContain('2 pins gone from ipfs-cluster');
  const unconfirmed = await adopt('--confirm-many');
  expect(unconfirmed).toMatchObject({ exit: 4, out: expect.stringContaining(`${kept}  kept`) });
  expect(await pins()).toEqual(['kept', 'later', 'unwanted']);
  await kubo.ipfs('repo', 'gc');
  expect(await kubo.ipfs('cat', '--offline', kept)).toBe('kept'.repeat(1000));

  await run('pin', 'add', kept);
  await poll(async () => (await fetchAsOwner(`${peer.url}/allocations/${kept}`)).status).toBe(200);
  expect(await adopt('--confirm-many', '--yes')).toMatchObject({ exit: 0 });
  expect(await pins()).toEqual(['kept', 'later']);
  await poll(async () => (await run('audit', '-n', '1')).out).toContain(`unwanted, ${unwanted}`);
});

test('a port that another program owns names no process of the service', async () => {
  const proxy = await serve((_request, response) => void response.end());
  onTestFinished(proxy.close);
  const view = () => ({ mode: 'external' as const, pid: null, url: proxy.url });
  expect(await createServiceProcess(view, () => 0)()).toBeNull();
});
