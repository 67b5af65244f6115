/** Commits the release of a stop reservation. The leader does so for a member without a vote. */
import { hash } from 'node:crypto';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { stopReleaseRequest, stopReleaseSchema } from '#base/wire/fleet/operation-message.ts';
import type { Node } from '#cluster/node/node.ts';
import type { MaintenanceState } from './maintenance-state.ts';
import type { StopReservationDeps } from './stop-reservation.ts';

const timeoutMs: Ms = 10_000;

export interface StopReleaseDeps {
  readonly node: Pick<Node, 'self' | 'replica' | 'leadership' | 'mesh' | 'peers' | 'certificate'>;
  readonly maintenanceState: Pick<MaintenanceState, 'read' | 'trigger'>;
  readonly event: EmitEvent;
}

/** Returns the function that releases this node's reservation. */
export function createStopRelease(deps: StopReleaseDeps): StopReservationDeps['release'] {
  const { node, maintenanceState } = deps;

  async function commit(peer: PeerId, version: number): Promise<void> {
    const command = { type: 'stop.release', peer } as const;
    const key = `${command.type} ${peer} ${version}`;
    const idempotency = { key, requestHash: hash('sha256', key, 'hex') };
    const { ok } = await node.replica.proposer.propose(command, { idempotency, timeoutMs });
    if (ok) deps.event(command.type, { ...command });
    maintenanceState.trigger();
  }

  async function askLeader(version: number): Promise<void> {
    const { leader } = node.leadership.view();
    if (leader === null) throw new AgentError('no-quorum', 'no leader is known');
    const body = encodeNodeMessage({ version });
    await node.mesh.request(leader, stopReleaseRequest, body, { timeoutMs });
  }

  node.peers.serve(stopReleaseRequest, 'member', async (from, body) => {
    const { version } = decodeNodeMessage(stopReleaseRequest, stopReleaseSchema, body);
    await node.replica.read(timeoutMs);
    const { stopping } = await maintenanceState.read();
    if (stopping?.peer === from && stopping.version === version) await commit(from, version);
    return new Uint8Array(0);
  });

  return (version) => (node.certificate().votes ? commit(node.self, version) : askLeader(version));
}
