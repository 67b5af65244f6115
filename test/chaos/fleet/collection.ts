/**
 * An unpin and a garbage collection in ipfs-cluster, of a file that Bellwether must keep because a
 * name points to it. The unpin so promises nothing, and is left out of the file's history.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../../e2e/ask.ts';
import { storedBlocks } from '../../e2e/stored-blocks.ts';
import type { ChaosNode } from '../cluster.ts';
import type { ClientsDeps } from './clients.ts';
import { createFile, type FleetFile } from './files.ts';
import { type Fleet, isOk } from './machines.ts';
import { copiesMin } from './rules.ts';

/** The leader pins the file again within seconds, so a peer may never carry the unpin out. */
const unpinMsMax = 2000;

const wholeOn = (fleet: Fleet, { blocks }: FleetFile): string[] =>
  fleet.services
    .filter(({ data }) => blocks.every(storedBlocks(data, 'kubo').has))
    .map(({ name }) => name);

export async function addNamedFile(deps: ClientsDeps): Promise<FleetFile> {
  const { fleet, requests, files } = deps;
  const file = await createFile(deps.prng);
  files.push(file);
  const isNamed = async () =>
    ((await requests.add(file, fleet.first)) &&
      (await fleet.runOn(fleet.first, 'name', 'set', file.name, file.cid)).exit === 0) ||
    null;
  await until('a file has a name', isNamed, { deadlineMs: 120_000, everyMs: 500 });
  return file;
}

/** Returns whether the service did both. Throws if that took a copy that the file must have. */
export async function unpinAndCollect(
  fleet: Fleet,
  file: FleetFile,
  service: ChaosNode,
): Promise<boolean> {
  const isPinnedOn = async (node: ChaosNode): Promise<boolean> =>
    isOk(await fleet.kubo(node, `pin/ls?type=recursive&arg=${file.cid}`));
  if (wholeOn(fleet, file).length < copiesMin) return false;
  if (!isOk(await fleet.peer(service, 'DELETE', `/pins/${file.cid}`))) return false;
  for (const endMs = performance.now() + unpinMsMax; performance.now() < endMs; await wait(20))
    if (!(await Promise.all(fleet.nodes.map(isPinnedOn))).includes(true)) break;
  const isCollected = isOk(await fleet.peer(service, 'POST', '/ipfs/gc'));
  const left = wholeOn(fleet, file);
  if (left.length >= copiesMin) return isCollected;
  throw new Error(`after a collection, lost: the named ${file.cid} is whole only on [${left}]`);
}
