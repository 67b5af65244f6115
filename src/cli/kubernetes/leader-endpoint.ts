/**
 * Points the Service `bellwether-leader` at the leader's pod. The Service has no selector, and each
 * leader overwrites its one EndpointSlice, so a dead or cut-off leader has nothing to clean up.
 */
import { isIPv6 } from 'node:net';
import { z } from 'zod';
import { asAgentError } from '#base/error.ts';
import type { ApiServer, Pod } from './api-server.ts';

const name = 'bellwether-leader';
const path = `endpointslices/${name}`;

const sliceSchema = z.object({
  metadata: z.object({ resourceVersion: z.string() }),
  endpoints: z.array(z.object({ addresses: z.array(z.string()) })).nullish(),
});

export interface LeaderPod {
  readonly pod: Pod;
  readonly ports: Readonly<Record<'http' | 'mcp', number>>;
  readonly isActing: () => boolean;
}

export async function publishLeader(api: ApiServer, leader: LeaderPod): Promise<void> {
  const { pod, ports, isActing } = leader;
  if (!isActing()) return;
  const slice = await api.get(path, sliceSchema).catch((thrown: unknown) => {
    if (asAgentError(thrown).code === 'not-found') return null;
    throw thrown;
  });
  // The lease is checked after the read, and the write names the version that was read. So a former
  // leader cannot overwrite its successor.
  if (!isActing() || slice?.endpoints?.flatMap(({ addresses }) => addresses).join() === pod.ip)
    return;
  await api.apply(path, {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      ...slice?.metadata,
      name,
      labels: {
        'kubernetes.io/service-name': name,
        'endpointslice.kubernetes.io/managed-by': 'bellwether',
      },
    },
    addressType: isIPv6(pod.ip) ? 'IPv6' : 'IPv4',
    ports: Object.entries(ports).map(([name, port]) => ({ name, port })),
    endpoints: [
      {
        addresses: [pod.ip],
        conditions: { ready: true },
        targetRef: { kind: 'Pod', name: pod.name, uid: pod.uid },
      },
    ],
  });
}
