/**
 * The objects of config/kubernetes through which pods set up their cluster:
 * - a ConfigMap records that the cluster exists, so that it is created only once;
 * - one Secret for each role carries join requests and their tokens. A pod's service account can
 *   read only the Secret of its own role.
 */
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { type Role, roles } from '#base/wire/cluster/member.ts';
import type { ApiServer } from './api-server.ts';

export const recordName = 'bellwether-cluster';
const recordPath = `configmaps/${recordName}`;

const withData = z.object({
  metadata: z.object({ resourceVersion: z.string() }),
  data: z.record(z.string(), z.string()).default({}),
});

export interface ClusterRecord {
  /** The pod that has claimed the right to create the cluster. */
  readonly founder?: string;
  /** Set before the first agent starts. */
  readonly clusterId?: string;
}

/** `update` throws `conflict` if the record has changed since it was read. */
export async function readRecord(api: ApiServer) {
  const { metadata, data } = await api.get(recordPath, withData);
  const update = (fields: ClusterRecord) => api.merge(recordPath, { metadata, data: fields });
  return { ...(data as ClusterRecord), update };
}

/** Records the cluster. Throws `cluster-mismatch` if another one is recorded. */
export async function recordCluster(api: ApiServer, clusterId: string): Promise<void> {
  const record = await readRecord(api);
  if (record.clusterId === undefined) await record.update({ clusterId });
  else if (record.clusterId !== clusterId)
    throw new AgentError(
      'cluster-mismatch',
      `this volume belongs to cluster ${clusterId}, but the ConfigMap ${recordName} names ` +
        `${record.clusterId}; delete the volume, or correct the ConfigMap`,
    );
}

/** A pod's keys in the Secret of its role are `POD.request`, `POD.token` and `POD.refusal`. */
export interface JoinEntry {
  /** The uid of the pod that asks for a token. */
  readonly request: string | null;
  readonly token: string | null;
  /** Why a master has made no token yet. */
  readonly refusal: string | null;
}

const secretPath = (role: Role): string => `secrets/bellwether-join-${role}`;

export async function readEntry(api: ApiServer, role: Role, pod: string): Promise<JoinEntry> {
  const { data } = await api.get(secretPath(role), withData);
  const field = (name: keyof JoinEntry): string | null =>
    Buffer.from(data[`${pod}.${name}`] ?? '', 'base64').toString('utf8') || null;
  return { request: field('request'), token: field('token'), refusal: field('refusal') };
}

/** Changes the given fields. null removes one. */
export function writeJoinEntry(
  api: ApiServer,
  role: Role,
  pod: string,
  fields: Partial<JoinEntry>,
) {
  const data = Object.entries(fields).map(([name, text]) => [
    `${pod}.${name}`,
    text && Buffer.from(text).toString('base64'),
  ]);
  return api.merge(secretPath(role), { data: Object.fromEntries(data) });
}

const roleLabel = 'app.kubernetes.io/component';
const podsMax = 100;

const podList = z.object({
  items: z.array(
    z.object({
      metadata: z.object({
        name: z.string(),
        uid: z.string(),
        labels: z.object({ [roleLabel]: z.enum(roles) }),
      }),
    }),
  ),
});

/** The agents' pods in one phase. A pod is `Pending` until its init container has succeeded. */
export async function listPods(api: ApiServer, phase: 'Pending' | 'Running') {
  const query = new URLSearchParams({
    labelSelector: `app.kubernetes.io/name=bellwether,${roleLabel} in (${roles.join()})`,
    fieldSelector: `status.phase=${phase}`,
    limit: String(podsMax),
  });
  const { items } = await api.get(`pods?${query}`, podList);
  return items.map(({ metadata: { name, uid, labels } }) => ({
    name,
    uid,
    role: labels[roleLabel],
  }));
}
