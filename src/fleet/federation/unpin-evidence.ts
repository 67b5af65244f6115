/**
 * Runs the witness (witness.ts) of a member's ipfs-cluster-service, and connects it with the leader
 * and with the mirror.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Node } from '#cluster/node/node.ts';
import { allocation, eachAllocation } from '#daemons/cluster/rest.ts';
import { createServiceProcess } from '#daemons/cluster/service-process.ts';
import { withClient } from '#daemons/daemon-client.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { openMarkFile } from './mark-file.ts';
import { createPeerPinsets, type PeerPinsetsDeps } from './peer-pinsets.ts';
import { createSightings } from './sightings.ts';
import { createWitness, type OwnService } from './witness.ts';

const roundMs: Ms = 2000;
const askMsMax: Ms = 10_000;
const listSilentMsMax: Ms = 60_000;
/** The pause after a pass, for each row that it has examined and each that the service lacks. */
const restMsPerRow: Ms = 1;
const restMsPerUnlisted: Ms = 30;

export interface UnpinEvidenceDeps extends Pick<PeerPinsetsDeps, 'record'> {
  /** Whether both sides have one pinset. Otherwise this node only tells what its service lists. */
  readonly isShared: boolean;
  readonly dataFolder: string;
  readonly node: () => Pick<
    Node,
    'self' | 'member' | 'stores' | 'peers' | 'mesh' | 'directory'
  > | null;
  readonly daemons: () => Daemons;
  readonly nowMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createUnpinEvidence(deps: UnpinEvidenceDeps) {
  const aborter = new AbortController();
  const stop = aborter.signal;
  const daemon = () => deps.daemons().one('ipfs_cluster_service');
  const joined = () => present(deps.node(), 'a node that has joined');
  const serviceProcess = createServiceProcess(() => daemon().view(), deps.nowMs);
  const sightings = createSightings(serviceProcess, deps.nowMs);
  const witness = createWitness({
    sightings,
    file: openMarkFile(deps.dataFolder),
    epoch: () => joined().member.epoch,
    appliedIndex: () => joined().stores.catalog.appliedIndex(),
    query: async (name, args) => (await joined().stores.catalog.query(name, args)).value,
  });
  let restMs: Ms = 0;

  function withService<T>(work: (service: OwnService) => Promise<T>): Promise<T> {
    const endpoint = daemon().endpoint();
    if (endpoint === null) throw new AgentError('unavailable', 'ipfs-cluster is not running');
    return withClient(endpoint, (client) =>
      work({
        find: (cid) =>
          withDeadline(askMsMax, 'ipfs-cluster', (signal) => allocation(client, cid, signal), stop),
        each: (visit) =>
          withDeadline(
            listSilentMsMax,
            'the pinset',
            (signal, onPart) => eachAllocation(client, { signal, onPart }, visit),
            stop,
          ),
      }),
    );
  }

  const peerPinsets = createPeerPinsets({
    ...deps,
    answer: (cids, pins) => withService((service) => witness.answer(service, cids, pins)),
  });

  const rounds = createReconcileLoop({
    name: 'note-listed-pins',
    periodMs: roundMs,
    stretch: () => Math.max(1, restMs / roundMs),
    run: async () => {
      const { state, checkError } = daemon().view();
      restMs = 0;
      if (state !== 'running' || checkError !== null) return;
      const { examined, unlisted } = await withService(witness.pass);
      restMs = examined * restMsPerRow + unlisted * restMsPerUnlisted;
    },
    onFailure: (error) => {
      if (!stop.aborted) deps.onFailure("the service's pins were not compared", error);
    },
  });

  return {
    forMirror: { sightings, witness, askPeers: peerPinsets.ask },
    start: (): void => {
      peerPinsets.serve();
      if (deps.isShared) rounds.start();
    },
    /** Call it after the mirror has stopped. */
    stop: async (): Promise<void> => {
      aborter.abort();
      await rounds.stop();
      sightings.close();
    },
  };
}
