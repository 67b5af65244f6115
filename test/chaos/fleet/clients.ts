/**
 * Clients that add, pin, unpin and pin again all the time, through Bellwether and ipfs-cluster.
 * Each has files of its own, so the requests for one file never overlap.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Prng } from '#base/prng.ts';
import { createFile, type FleetFile } from './files.ts';
import type { Fleet } from './machines.ts';
import type { Requests } from './requests.ts';
import { fateOf } from './rules.ts';

const clients = 3;
const pauseMsMax = 900;
/** A client changes only its latest files. The older ones must last through the later faults. */
const recentFiles = 8;
/** Beyond 100 in an hour, the guard holds such removals for the operator. */
const clusterUnpinsMax = 80;

export interface ClientsDeps {
  readonly fleet: Fleet;
  readonly requests: Requests;
  /** Gets every new file. */
  readonly files: FleetFile[];
  readonly prng: Prng;
}

/** A request with an unknown outcome may yet take effect, so later ones would prove nothing. */
const isInDoubt = ({ steps }: FleetFile): boolean =>
  steps.some((step) => 'outcome' in step && step.outcome === 'unknown');

/** Returns what stops them. */
export function startClients(deps: ClientsDeps): () => Promise<void> {
  const { fleet, requests, files } = deps;
  let isStopped = false;
  let clusterUnpins = 0;

  async function begin(prng: Prng, own: FleetFile[]): Promise<void> {
    const file = await createFile(prng);
    const kind = prng.int(10);
    // Without kubo's answer, nobody knows whether the user has a pin.
    if (kind < 2 && !(await requests.pinInKubo(file, prng.pick(fleet.nodes), prng.chance(0.3))))
      return;
    own.push(file);
    files.push(file);
    if (kind < 2) return;
    const send = kind < 5 && fleet.hasPeers ? requests.pinInCluster : requests.add;
    await send(file, prng.pick(fleet.services));
  }

  async function change(prng: Prng, file: FleetFile): Promise<unknown> {
    const node = prng.pick(fleet.services);
    const fate = fateOf(file.steps, fleet.engine);
    const isWanted = file.steps.findLast(({ type }) => type !== 'listed')?.type === 'pin';
    const isForCluster = prng.chance(0.35) && fleet.hasPeers;
    if (fate === 'offered' && prng.chance(0.5)) return requests.lookUp(file, node);
    if (prng.chance(isWanted ? 0.8 : 0.1)) {
      if (!isForCluster || clusterUnpins >= clusterUnpinsMax) return requests.remove(file, node);
      clusterUnpins += 1;
      return requests.unpinInCluster(file, node);
    }
    if (isForCluster) return requests.pinInCluster(file, node);
    return file.ownPinOn === null ? requests.add(file, node) : requests.pin(file, node);
  }

  async function work(prng: Prng): Promise<void> {
    const own: FleetFile[] = [];
    for (; !isStopped; await wait(prng.int(pauseMsMax))) {
      const recent = own.slice(-recentFiles).filter((file) => !isInDoubt(file));
      const ready = recent.filter(requests.isProtected);
      if (ready.length === 0 || prng.chance(0.35)) await begin(prng, own);
      else await change(prng, prng.pick(ready));
    }
  }

  const working = Array.from({ length: clients }, () => work(deps.prng.fork()));
  return async () => {
    isStopped = true;
    await Promise.all(working);
  };
}
