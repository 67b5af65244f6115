/**
 * The compatibility routes under `/api/`, with the names, fields and methods that existing callers
 * use. Reads return the last probe of each daemon; only `force_check` and `timeout` run a new one.
 */
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { limit } from '../../server/fields.ts';
import { type Route, route } from '../../server/route.ts';
import { daemonAction, meshRestart } from './actions.ts';
import { type ClusterReads, createClusterReads } from './cluster-reads.ts';
import { createClusterRoutes } from './cluster-routes.ts';
import { daemonStatusOf } from './daemon-status.ts';
import { logsOf } from './logs.ts';
import {
  type BackendName,
  backendName,
  backendNames,
  type CompatDeps,
  daemonName,
  daemonOf,
  enveloped,
  nowText,
} from './names.ts';
import { isConfigured, overviewOf, realtimeOf, takeSnapshot } from './overview.ts';

/** The timeout of a forced probe. */
const checkMsMax = 10_000;

const refusals = {
  409: { description: '`daemon-external`, `daemon-off` or `cooling-down`; nothing was done' },
  422: { description: 'A wrong field: `{detail:[{loc,msg,type}]}`' },
};
const answer = <const Name>(description: string, schema: Name) => ({
  200: { description, schema },
  ...refusals,
});

const actionBody = z.strictObject({
  daemon_name: daemonName,
  action: z.enum(['start', 'stop', 'restart', 'status']),
  force: z.boolean().default(false),
  auto_heal: z.boolean().optional(),
});
const clusterActionBody = z.strictObject({
  action: z.enum(['start', 'stop', 'restart', 'status', 'peers']),
  force_restart: z.boolean().default(false),
});
const acts = (body: unknown): boolean =>
  !['status', 'peers'].includes((body as { action: string }).action);

const statusBody = z.strictObject({
  daemon_type: daemonName.nullish(),
  correlation_id: z.string().max(200).nullish(),
  timeout: z.number().min(1).max(60).nullish(),
});

async function checkBackends(
  deps: CompatDeps,
  asked: { name: BackendName | undefined; force: boolean; withMetrics: boolean },
) {
  const startedMs = performance.now();
  const names = asked.name === undefined ? backendNames : [asked.name];
  if (asked.force)
    await Promise.all(
      names.map(async (name) => {
        const type = daemonOf[name];
        if (type === null) return;
        const daemon = deps.daemons.one(type);
        if (daemon.view().mode !== 'off') await daemon.check(checkMsMax);
      }),
    );
  const { backends } = await takeSnapshot(deps);
  const results = Object.fromEntries(names.map((name) => [name, backends[name]]));
  const checked = names.map((name) => backends[name]).filter(isConfigured);
  const metrics = {
    check_duration: (performance.now() - startedMs) / 1000,
    backends_checked: checked.length,
    healthy_count: checked.filter(({ health }) => health === 'healthy').length,
    timestamp: nowText(),
  };
  const data = { success: true, timestamp: nowText(), results };
  return { success: true, data: asked.withMetrics ? { ...data, metrics } : data };
}

async function restartBackend(deps: CompatDeps, name: BackendName) {
  if (name === 'libp2p') return meshRestart(deps);
  const type = daemonOf[name];
  if (type === null)
    throw new AgentError(
      'conflict',
      `name: got '${name}', which is this agent's own store and has no process; it takes ` +
        'ipfs, ipfs_cluster, ipfs_cluster_follow, lotus, libp2p',
    );
  return daemonAction(deps, { name, type, action: 'restart', force: false });
}

function createReads(deps: CompatDeps): Route[] {
  return [
    route({
      operationId: 'compatGetOverview',
      method: 'GET',
      url: '/api/dashboard/status',
      summary: 'Everything the dashboard shows',
      access: 'read',
      answers: answer('The overview', 'CompatOverview'),
      handle: async () => {
        const snapshot = await takeSnapshot(deps);
        const { index, indexing } = snapshot.page;
        // An agent with nothing to search starts no index for this page.
        const isEmpty = !index.embeddings && !index.knowledge_graph && indexing.indexed === 0;
        const totals = isEmpty
          ? null
          : await deps
              .search()
              .totals()
              .catch(() => null);
        return { success: true, data: overviewOf(snapshot, totals) };
      },
    }),
    route({
      operationId: 'compatGetRealtimeMetrics',
      method: 'GET',
      url: '/api/dashboard/metrics/realtime',
      summary: 'The figures that are asked for most often',
      access: 'read',
      answers: answer('Figures', 'CompatRealtimeMetrics'),
      handle: async () => ({ success: true, data: realtimeOf(await takeSnapshot(deps), deps) }),
    }),
    route({
      operationId: 'compatGetBackend',
      method: 'GET',
      url: '/api/dashboard/backends/{name}/status',
      summary: 'One backend',
      access: 'read',
      params: z.object({ name: backendName }),
      answers: answer('The backend', 'CompatBackendStatus'),
      handle: async ({ params: { name } }) => ({
        success: true,
        data: (await takeSnapshot(deps)).backends[name],
      }),
    }),
    route({
      operationId: 'compatGetLogs',
      method: 'GET',
      url: '/api/dashboard/logs/{backend}',
      summary: 'The newest lines that a backend logged, newest first',
      access: 'read',
      params: z.object({ backend: backendName }),
      query: z.object({
        lines: limit,
        level: z
          .string()
          .regex(/^[a-zA-Z]{1,16}$/)
          .optional(),
      }),
      answers: answer('Lines', 'CompatLogs'),
      handle: async ({ params, query }) => ({
        success: true,
        data: { logs: await logsOf(deps, params.backend, query) },
      }),
    }),
    route({
      operationId: 'compatCheckHealth',
      method: 'POST',
      url: '/api/dashboard/health/check',
      summary: 'The health of the backends; with `force_check` after a new probe',
      access: 'read',
      body: z
        .strictObject({
          backend_name: backendName.nullish(),
          force_check: z.boolean().default(false),
          include_metrics: z.boolean().default(true),
        })
        .nullish(),
      answers: answer('Results by backend', 'CompatHealthCheck'),
      handle: ({ body }) =>
        checkBackends(deps, {
          name: body?.backend_name ?? undefined,
          force: body?.force_check ?? false,
          withMetrics: body?.include_metrics ?? true,
        }),
    }),
    route({
      operationId: 'compatGetDaemonStatus',
      method: 'POST',
      url: '/api/v0/ipfs/daemon/status',
      summary: 'Whether the daemons run, looked up at the call',
      access: 'read',
      body: statusBody.nullish(),
      answers: {
        200: { description: 'Also of stopped and failed ones', schema: 'CompatDaemonStatus' },
        422: refusals[422],
      },
      handle: ({ body }) =>
        daemonStatusOf(deps, {
          type: body?.daemon_type ?? null,
          correlationId: body?.correlation_id ?? undefined,
          timeoutS: body?.timeout ?? undefined,
        }),
    }),
  ];
}

function createActs(deps: CompatDeps, reads: ClusterReads): Route[] {
  return [
    route({
      operationId: 'compatDaemonAction',
      method: 'POST',
      url: '/api/dashboard/daemon/action',
      summary: "Returns a daemon's state, or with the scope `admin` starts, stops or restarts it",
      access: 'read',
      writesIf: acts,
      body: actionBody,
      answers: answer('What came of it', 'CompatAction'),
      handle: async ({ body }) => {
        const { daemon_name: type, action, force, auto_heal: autoHeal } = body;
        const more = autoHeal === undefined ? {} : { autoHeal };
        const data = await daemonAction(deps, { name: type, type, action, force, ...more });
        return { success: data.success, data };
      },
    }),
    route({
      operationId: 'compatClusterAction',
      method: 'POST',
      url: '/api/dashboard/cluster/action',
      summary: 'The same for the cluster service; `peers` lists its peers',
      access: 'read',
      writesIf: acts,
      body: clusterActionBody,
      answers: answer('What came of it', 'CompatAction'),
      handle: async ({ body: { action, force_restart: force } }) => {
        const type = 'ipfs_cluster_service';
        if (action === 'peers') {
          const { success, peers, error } = await reads.peers('service');
          const told = { success, action, timestamp: nowText(), details: { peers } };
          return { success, data: error === undefined ? told : { ...told, error } };
        }
        const data = await daemonAction(deps, { name: type, type, action, force });
        const { daemon_name: _, ...rest } = data;
        return { success: data.success, data: rest };
      },
    }),
    route({
      operationId: 'compatRestartBackend',
      method: 'POST',
      url: '/api/dashboard/backends/{name}/restart',
      summary: 'Restarts a backend; libp2p redials, rediscovers and rejoins gossip',
      access: 'local-write',
      params: z.object({ name: backendName }),
      answers: answer('What came of it', 'CompatAction'),
      handle: ({ params: { name } }) => restartBackend(deps, name).then(enveloped),
    }),
  ];
}

export function createCompatRoutes(deps: CompatDeps): Route[] {
  const reads = createClusterReads(deps);
  return [...createReads(deps), ...createActs(deps, reads), ...createClusterRoutes(deps, reads)];
}
