/** What must hold for an agent that has started on the recording of a federation. */
import { expect } from 'vitest';
import { present } from '#base/assert.ts';
import { addFile } from '../daemons/add-file.ts';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { userOf } from '../daemons/engine-cluster.ts';
import { name, send } from './recorded-agent.ts';
import { type RecordedFederation, type SharedFile, serviceOf } from './recorded-federation.ts';

const poll = <T>(ask: () => Promise<T>) => expect.poll(ask, { timeout: 90_000, interval: 250 });

const get = (cluster: DaemonCluster, path: string) =>
  send(cluster, { path, token: cluster.token(name) });

const pinStatusOf = async (cluster: DaemonCluster, cid: string): Promise<number> =>
  (await get(cluster, `/v1/pins/${cid}`)).status;

/** Both sides have these pins with their content, and neither has the removed ones. */
async function expectOnePinset(
  cluster: DaemonCluster,
  files: readonly SharedFile[],
  removed: readonly string[],
): Promise<void> {
  const service = await serviceOf(cluster, name);
  for (const { cid, text } of files) {
    await poll(() => service.list([cid])).toMatchObject([{ cid }]);
    expect(await pinStatusOf(cluster, cid)).toBe(200);
    expect(await get(cluster, `/v1/content/${cid}`)).toEqual({ status: 200, answer: text });
    expect(await userOf(cluster).ipfs(name, 'cat', cid)).toBe(text);
  }
  expect(await service.list(removed)).toEqual([]);
  for (const cid of removed) expect(await pinStatusOf(cluster, cid)).toBe(404);
}

/** A new pin passes in each direction, which shows that the mirror has compared the pinsets. */
async function expectMirrorRuns(cluster: DaemonCluster): Promise<void> {
  const service = await serviceOf(cluster, name);
  const ours = await addFile(cluster, name, 'new', { min: 1, max: 1 });
  await poll(() => service.list([ours])).toHaveLength(1);
  const theirs = await service.add('The barn has a new roof.');
  await poll(() => pinStatusOf(cluster, theirs.cid)).toBe(200);
}

/** The service is the recorded peer with the recorded pins, and each side follows the other. */
export async function expectFederationWorks(
  cluster: DaemonCluster,
  { peerId, ours, theirs, removed, listed }: RecordedFederation,
): Promise<void> {
  const service = await serviceOf(cluster, name);
  expect(await service.peerId()).toBe(peerId);
  await expectMirrorRuns(cluster);
  const files = [...ours, ...theirs];
  await expectOnePinset(cluster, files, removed);
  expect(await service.list(files.map(({ cid }) => cid))).toEqual(listed);

  const removedThere = present(ours[0], 'a pin of ours').cid;
  const removedHere = present(theirs[0], 'a pin of theirs').cid;
  await service.unpin(removedThere);
  await userOf(cluster).unpin(name, removedHere);
  await poll(() => pinStatusOf(cluster, removedThere)).toBe(404);
  await poll(() => service.list([removedHere])).toEqual([]);
  await expectOnePinset(
    cluster,
    [...ours.slice(1), ...theirs.slice(1)],
    [removedThere, removedHere],
  );
}

/** A service that has never had the recorded pins costs none of them. */
export async function expectPinsOutlastService(
  cluster: DaemonCluster,
  { ours, theirs, removed }: RecordedFederation,
): Promise<void> {
  await expectMirrorRuns(cluster);
  for (const { cid, text } of [...ours, ...theirs]) {
    expect(await pinStatusOf(cluster, cid)).toBe(200);
    expect(await get(cluster, `/v1/content/${cid}`)).toEqual({ status: 200, answer: text });
  }
  for (const cid of removed) expect(await pinStatusOf(cluster, cid)).toBe(404);
}
