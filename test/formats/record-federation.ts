/** The part of an agent's recording with the pins that it shares with its ipfs-cluster-service. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { userOf } from '../daemons/engine-cluster.ts';
import { until } from '../e2e/cluster.ts';
import type { Asked } from './record-edited-name.ts';
import { name, send } from './recorded-agent.ts';
import {
  catalogCid,
  type RecordedFederation,
  type SharedFile,
  serviceOf,
} from './recorded-federation.ts';

type SharedRow = { readonly key: string; readonly value: { readonly entries: unknown[] } };

/** Also returns the requests that read it back through the agent. */
export async function fillFederation(
  cluster: DaemonCluster,
  run: (...args: string[]) => Promise<string>,
): Promise<{ federation: RecordedFederation; asked: Asked[] }> {
  const service = await serviceOf(cluster, name);
  const token = cluster.token(name);

  async function add(text: string, ...flags: string[]): Promise<SharedFile> {
    const path = join(cluster.dir, 'for-bellwether.txt');
    writeFileSync(path, text);
    return { cid: (await run('add', path, '--quiet', '--no-index', ...flags)).trim(), text };
  }

  /** A pin's row has entries once both sides have the pin, and until both have removed it. */
  async function waitForRows(cids: readonly string[], areWanted: boolean): Promise<void> {
    const seen = () =>
      send(cluster, { path: '/v1/index/content_metadata?prefix=$bw/cluster-pin/', token });
    async function isDone(): Promise<true | null> {
      const { entries } = (await seen()).answer as { entries: SharedRow[] };
      const hasRow = (cid: string) =>
        entries.some(({ key, value }) => key.endsWith(catalogCid(cid)) && value.entries.length > 0);
      return cids.every((cid) => hasRow(cid) === areWanted) || null;
    }
    await until('the rows of shared pins', isDone, { deadlineMs: 90_000, everyMs: 250, seen });
  }

  const ours = [
    await add('The gate is on the north side.', '--name', 'gate', '--label', 'owner=ann'),
    await add('The fence was mended in April.', '--name', 'fence'),
  ];
  const theirs = [
    await service.add('The well is ten metres deep.', '--name', 'well', '--metadata', 'owner=bob'),
    await service.add('The trough holds rain water.', '--name', 'trough', '--cid-version', '1'),
  ];
  const removedThere = (await add('The cart was sold.', '--name', 'cart')).cid;
  const removedHere = (await service.add('The plough was sold.', '--name', 'plough')).cid;
  const files = [...ours, ...theirs];
  const cids = files.map(({ cid }) => cid);
  const removed = [removedThere, removedHere];
  await waitForRows([...cids, ...removed], true);
  for (const cid of [...cids, ...removed]) await userOf(cluster).holders(name, cid, 1);
  await service.unpin(removedThere);
  await userOf(cluster).unpin(name, removedHere);
  await waitForRows(removed, false);

  // The mirror writes a pin's labels in a later round than the pin.
  const list = () => service.list([...cids, ...removed]);
  const listed = await until(
    'the service lists the remaining pins with their labels',
    async () => {
      const pins = await list();
      return pins.length === cids.length && pins[0]?.metadata?.owner === 'ann' ? pins : null;
    },
    { deadlineMs: 90_000, everyMs: 250, seen: list },
  );
  return {
    federation: { peerId: await service.peerId(), ours, theirs, removed, listed },
    asked: [
      ...cids.map((cid) => ({ path: `/v1/content/${cid}` })),
      ...removed.map((cid) => ({ path: `/v1/pins/${cid}`, status: 404 })),
    ],
  };
}
