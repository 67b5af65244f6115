/** An API server in memory, with resource versions. test/containers uses the real one. */
import type { z } from 'zod';
import { AgentError } from '#base/error.ts';
import type { ApiServer } from '#cli/kubernetes/api-server.ts';

interface Stored {
  metadata?: { resourceVersion?: string };
  data?: Record<string, string | null>;
}

export function createFakeApiServer() {
  const secrets = ['master', 'worker', 'leecher'].map((role) => `secrets/bellwether-join-${role}`);
  const objects = new Map<string, Stored>();
  const pods: { name: string; role: string; phase: string }[] = [];
  let version = 0;

  function put(path: string, object: Stored): void {
    const asked = object.metadata?.resourceVersion;
    if (asked !== undefined && asked !== objects.get(path)?.metadata?.resourceVersion)
      throw new AgentError('conflict', `${path} has changed`);
    objects.set(path, { ...object, metadata: { resourceVersion: String(++version) } });
  }
  for (const path of ['configmaps/bellwether-cluster', ...secrets]) put(path, {});

  const listed = (query: string) =>
    pods
      .filter(({ phase }) => query.includes(phase))
      .map(({ name, role }) => ({
        metadata: { name, uid: `uid-${name}`, labels: { 'app.kubernetes.io/component': role } },
      }));

  const api: ApiServer = {
    async get<T>(path: string, schema: z.ZodType<T>) {
      const found = path.startsWith('pods?') ? { items: listed(path) } : objects.get(path);
      if (found === undefined) throw new AgentError('not-found', path);
      return schema.parse(found);
    },
    async merge(path, patch: Stored) {
      const data = Object.entries({ ...objects.get(path)?.data, ...patch.data });
      put(path, { ...patch, data: Object.fromEntries(data.filter(([, text]) => text !== null)) });
    },
    apply: async (path, object) => put(path, object),
  };
  return { api, objects, pods };
}
