/**
 * A pod's client for the Kubernetes API, limited to the pod's own namespace. It uses the address
 * and the service account that Kubernetes gives every pod.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { json } from 'node:stream/consumers';
import { z } from 'zod';
import { AgentError, type ErrorCode, errorText } from '#base/error.ts';
import { proxyEnvFor } from '#base/system/http-client.ts';
import { checked } from '#base/wire/encoding/decode-checked.ts';
import type { Io } from '../io.ts';

const podAccountFolder = '/var/run/secrets/kubernetes.io/serviceaccount';
const timeoutMs = 5000;

/** A path is `RESOURCE`, `RESOURCE?QUERY` or `RESOURCE/NAME`. */
export interface ApiServer {
  /** Throws `not-found` if there is no such object. */
  get<T>(path: string, schema: z.ZodType<T>): Promise<T>;
  /** A JSON merge patch. With `metadata.resourceVersion`, throws `conflict` if that is outdated. */
  merge(path: string, patch: object): Promise<void>;
  /** Creates the object or sets its fields. `metadata.resourceVersion` works as in `merge`. */
  apply(path: string, object: object): Promise<void>;
}

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly ip: string;
}

function variable(env: Io['env'], name: string): string {
  const value = env[name];
  if (value) return value;
  const text = `${name} is not set: this runs only in a pod of config/kubernetes`;
  throw new AgentError('bad-request', text);
}

export const ownPod = (env: Io['env']): Pod => ({
  name: variable(env, 'POD_NAME'),
  uid: variable(env, 'POD_UID'),
  ip: variable(env, 'POD_IP'),
});

const codes: Readonly<Record<number, ErrorCode>> = {
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not-found',
  409: 'conflict',
};

const failureSchema = z.object({ message: z.string() }).catch({ message: 'no reason given' });

export function createApiServer(env: Io['env'], accountFolder = podAccountFolder): ApiServer {
  const host = variable(env, 'KUBERNETES_SERVICE_HOST');
  const port = variable(env, 'KUBERNETES_SERVICE_PORT');
  const proxyEnv = proxyEnvFor(host, env);
  /** The way that worked last comes first. A proxy for downloads often cannot reach the API. */
  const agents = [
    ...(Object.keys(proxyEnv).length > 0 ? [new Agent({ proxyEnv })] : []),
    new Agent(),
  ];

  async function exchange(method: string, path: string, type: string, body?: object) {
    // The kubelet replaces the token while the pod runs.
    const [token, ca, namespace] = await Promise.all(
      ['token', 'ca.crt', 'namespace'].map((name) => readFile(`${accountFolder}/${name}`, 'utf8')),
    );
    const group = path.startsWith('endpointslices') ? 'apis/discovery.k8s.io/v1' : 'api/v1';
    const sent = request({
      host,
      port,
      ca,
      agent: agents[0],
      method,
      path: `/${group}/namespaces/${namespace}/${path}`,
      headers: { authorization: `Bearer ${token}`, 'content-type': type },
      signal: AbortSignal.timeout(timeoutMs),
    }).end(body && JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    // An error from here on also ends the response's stream.
    sent.on('error', () => undefined);
    return { status: response.statusCode ?? 0, value: await json(response) };
  }

  async function call(...asked: Parameters<typeof exchange>): Promise<unknown> {
    const [tried] = agents;
    const answered = exchange(...asked).catch((thrown: unknown) => {
      if (agents.length === 1) throw thrown;
      if (agents[0] === tried) agents.reverse();
      return exchange(...asked);
    });
    const { status, value } = await answered.catch((cause: unknown) => {
      const text = `the Kubernetes API at ${host}:${port} is not reached: ${errorText(cause)}`;
      throw new AgentError('unavailable', text, { cause });
    });
    if (status < 300) return value;
    const text = `the Kubernetes API answers ${status}: ${failureSchema.parse(value).message}`;
    throw new AgentError(codes[status] ?? 'unavailable', text);
  }

  return {
    get: async (path, schema) => checked(path, schema, await call('GET', path, 'application/json')),
    merge: async (path, patch) => {
      await call('PATCH', path, 'application/merge-patch+json', patch);
    },
    apply: async (path, object) => {
      const forced = `${path}?fieldManager=bellwether&force=true`;
      await call('PATCH', forced, 'application/apply-patch+yaml', object);
    },
  };
}
