/** What the step machine that edits names reads from this node, and how it reaches the others. */

import type { EditPorts } from '#files/names/api.ts';
import { createEditRpcCalls } from '#files/names/edit-rpc.ts';
import type { Context } from './context.ts';
import { started } from './parts.ts';
import type { Services } from './services.ts';

export function editPortsOf({ clock, onFailure }: Context, services: Services): EditPorts {
  const replication = services.joined(services.replication);
  const node = started(services.node);
  const health = started(services.health);
  const { self, directory } = node;
  return {
    clock,
    onFailure,
    view: {
      self,
      incarnation: node.mesh.incarnation,
      appliedIndex: node.stores.catalog.appliedIndex,
      leader: () => node.leadership.view().leader,
      members: () => directory.configuration().members,
      isSendLimited: (peer) => replication.sendLimit.appliesTo(peer),
      isReachable: (peer) => peer === self || health.of(peer).state === 'alive',
      isDraining: started(services.maintenance).maintenanceState.isDraining,
      isSearchEnabled: () => services.search.current()?.isEnabled ?? false,
    },
    calls: {
      ...createEditRpcCalls(node, replication),
      'catalog.catchUp': ({ timeoutMs }) => node.replica.read(timeoutMs),
      takers: replication.takers,
    },
  };
}
