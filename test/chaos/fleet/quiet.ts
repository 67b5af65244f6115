/**
 * In a quiet fleet on the engine ipfs-cluster, a pin that is made through ipfs-cluster must be
 * taken in, and its unpin must be followed. An election or a restart of a service may undo either,
 * so an attempt that met one promises nothing, and is repeated.
 */
import type { Prng } from '#base/prng.ts';
import { until } from '../../e2e/ask.ts';
import type { ClientsDeps } from './clients.ts';
import { createFile, type FleetFile, record } from './files.ts';
import type { Fleet } from './machines.ts';
import { catalogOf, pinsetOf } from './stores.ts';

const attemptsMax = 5;
const followMsMax = 60_000;

/** Changes with every election and every restart of a service. */
async function eraOf(fleet: Fleet): Promise<string> {
  const terms = await Promise.all(
    fleet.services.map(async (node) => (await fleet.cluster.page(node))?.election.term),
  );
  return JSON.stringify([terms, fleet.services.map((node) => fleet.pidsOf(node, ['peer']))]);
}

/** Whether every catalog and every service has the file, or whether none has. */
async function isEverywhere(fleet: Fleet, { cid }: FleetFile, isPinned: boolean) {
  const reads = fleet.services.flatMap((node) => [catalogOf(fleet, node), pinsetOf(fleet, node)]);
  const lists = await Promise.all(reads).catch(() => null);
  return lists?.every((list) => list.has(cid) === isPinned) ?? false;
}

async function attempt({ fleet, requests, files }: ClientsDeps, prng: Prng): Promise<boolean> {
  const file = await createFile(prng);
  files.push(file);
  const era = await eraOf(fleet);
  const isQuiet = async (): Promise<boolean> => (await eraOf(fleet)) === era;
  for (const type of ['pin', 'unpin'] as const) {
    const send = type === 'pin' ? requests.pinInCluster : requests.unpinInCluster;
    const node = prng.pick(fleet.services);
    const isSent = async () => (await send(file, node)) || !(await isQuiet()) || null;
    await until(`${node.name} takes the ${type}`, isSent, {
      deadlineMs: followMsMax,
      everyMs: 500,
    });
    const hasEnded = async () =>
      (await isEverywhere(fleet, file, type === 'pin')) || !(await isQuiet()) || null;
    const what = `not followed: the ${type} of ${file.cid} in a quiet fleet`;
    await until(what, hasEnded, { deadlineMs: followMsMax, everyMs: 250 });
    if (!(await isQuiet())) return false;
    record(file, { type, through: 'ipfs-cluster', outcome: 'quiet' }, 'followed');
  }
  return true;
}

export async function pinAndUnpinQuietly(deps: ClientsDeps): Promise<void> {
  for (let i = 0; i < attemptsMax; i++) if (await attempt(deps, deps.prng)) return;
  throw new Error(`not quiet: ${attemptsMax} pins in a row met an election or a restart`);
}
