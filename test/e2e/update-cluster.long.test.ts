/** Automatic updates in clusters of several agents. */
import { expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { agentAfter, configure, packRelease, runningOn, update, updateEvents } from './releases.ts';
import { names, startFive, updateAll } from './rolling-update.ts';
import { compare, readIndex, type Writer } from './writer.ts';

const timeoutMs = 600_000;

interface Own {
  readonly node: { readonly startedAt: string };
}

async function expectAllWrites(cluster: Cluster, prefix: string, writer: Writer): Promise<void> {
  expect(writer.acknowledged.size).toBeGreaterThan(20);
  for (const { url } of cluster.nodes) {
    const check = async () => compare(writer.acknowledged, await readIndex(url, prefix));
    await expect.poll(check, { timeout: 30_000 }).toMatchObject({ lost: [], doubled: [] });
  }
}

test(
  'five agents update one at a time, and only one tries a broken release',
  async () => {
    const cluster = await startFive();
    onTestFinished(cluster.stop);
    const good = packRelease(cluster, '9.1.0');
    await cluster.voters(3);
    configure(cluster, { source: good });
    const first = await updateAll(cluster, 'a');
    expect(first.ended).toMatchObject(names.map(() => ({ exit: 0, result: 'updated' })));
    await expectAllWrites(cluster, 'a', first.writer);
    const turns = await Promise.all(names.map((name) => updateEvents(cluster, name)));
    const inOrder = turns.flat().sort((a, b) => a.at.localeCompare(b.at));
    expect(inOrder.map(({ type }) => type)).toEqual(names.flatMap(() => ['stopping', 'updated']));
    const members = ['members', '--url', cluster.node('leecher-1').url];
    const { out } = await runCommand(cluster.program, members);
    expect(out.split(`9.1.0+${good.sha256.slice(0, 12)}`)).toHaveLength(names.length + 1);

    const crashes = agentAfter(cluster, 'setTimeout(() => process.abort(), 6000);');
    configure(cluster, { source: packRelease(cluster, '9.2.0', crashes), settleMs: 60_000 });
    const second = await updateAll(cluster, 'b');
    expect(second.ended).toMatchObject(names.map(() => ({ exit: 4 })));
    await expectAllWrites(cluster, 'b', second.writer);
    const later = await Promise.all(names.map((name) => updateEvents(cluster, name)));
    const types = later.flatMap((events) => events.slice(2)).map(({ type }) => type);
    expect(types).toEqual(['stopping', 'update-rolled-back']);
    for (const name of names)
      expect(await runningOn(cluster, name)).toMatchObject({ release: good.sha256 });
  },
  timeoutMs,
);

test(
  'two voters update only if downtime is allowed, and a lost quorum rejects no release',
  async () => {
    const cluster = await createCluster({ names: ['master-1', 'master-2', 'leecher-1'] });
    onTestFinished(cluster.stop);
    cluster.startAll();
    await cluster.leader();
    const source = packRelease(cluster, '9.1.0', agentAfter(cluster));
    configure(cluster, { source });
    expect(await update(cluster, 'leecher-1', '--wait', '0')).toMatchObject({
      exit: 9,
      detail: expect.stringContaining('until a voting member runs this release'),
    });
    await cluster.voters(2);
    expect(await update(cluster, 'master-2')).toMatchObject({
      exit: 9,
      detail: expect.stringContaining('update.allowDowntime'),
    });

    configure(cluster, { source, allowDowntime: true, readyMs: 10_000, settleMs: 60_000 });
    const lonely = update(cluster, 'master-2');
    const isTried = async () => (await runningOn(cluster, 'master-2'))?.release ?? null;
    await until('the trial has begun', isTried, { deadlineMs: 60_000 });
    await cluster.signal('master-1', 'SIGKILL');
    const isLongAlone = async () => {
      const page = await getJson<Own>(`${cluster.node('master-2').url}/status`);
      const isOld = (await runningOn(cluster, 'master-2'))?.release === null;
      return (
        (isOld && page !== null && Date.now() - Date.parse(page.node.startedAt) > 25_000) || null
      );
    };
    await until('the old version finds no leader either', isLongAlone, {
      deadlineMs: 120_000,
      everyMs: 500,
    });
    cluster.start('master-1');
    expect(await lonely).toMatchObject({ exit: 1, detail: expect.stringContaining('no leader') });

    configure(cluster, { source, allowDowntime: true });
    const all = await Promise.all(cluster.nodes.map(({ name }) => update(cluster, name)));
    expect(all).toMatchObject(all.map(() => ({ exit: 0, result: 'updated' })));
  },
  timeoutMs,
);
