/** A cluster whose nodes send their alerts to a webhook, and requests to its monitoring routes. */
import { json } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import type { Notification } from '#fleet/monitoring/notify/message.ts';
import { serve } from '../http-server.ts';
import { type ClusterOptions, createCluster, getJson, until } from './cluster.ts';

export const fiveNames = ['master-1', 'master-2', 'worker-1', 'worker-2', 'worker-3'];

export async function startWatchedCluster(options: ClusterOptions) {
  const notifications: Notification[] = [];
  const hook = await serve(async (request, response) => {
    notifications.push((await json(request)) as Notification);
    response.end();
  });
  const alerts = { receivers: [{ type: 'webhook', url: `${hook.url}/secret` }] };
  const configOf = (name: string) => ({ alerts, ...options.configOf?.(name) });
  const cluster = await createCluster({ ...options, configOf });
  onTestFinished(() => cluster.stop().then(hook.close));
  cluster.startAll();
  await cluster.leader();

  const get = <T>(name: string, path: string): Promise<T | null> =>
    getJson<T>(`${cluster.node(name).url}${path}`, { timeoutMs: 30_000 });
  const write = (name: string, method: string, path: string, body: unknown): Promise<Response> =>
    fetch(`${cluster.node(name).url}${path}`, {
      method,
      headers: {
        authorization: `Bearer ${cluster.token(name)}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify(body),
    });
  return {
    ...cluster,
    get,
    write,
    set: async (key: string, value: unknown): Promise<void> => {
      const response = await write('master-1', 'PUT', `/v1/settings/${key}`, { value });
      expect(await response.json()).toMatchObject({ key, source: 'cluster' });
    },
    /** The states that the webhook has got for this rule and node, in order. */
    told: (rule: string, node: string): string[] =>
      notifications
        .flatMap((one) => one.alerts)
        .filter((alert) => alert.rule === rule && alert.node === node)
        .map(({ state }) => state),
  };
}

/** Waits until `ask` gives something that matches. */
export async function eventually(ask: () => unknown, expected: object): Promise<void> {
  await expect.poll(ask, { timeout: 60_000, interval: 100 }).toMatchObject(expected);
}

/** Waits until the log records that an alert about `node` was delivered in this state. */
export const recorded = (url: string, node: string, state: string): Promise<unknown> =>
  until(
    `the delivery of ${node}'s alert is committed`,
    async () => {
      const row = await getJson<{ value: { alerts: { node: string; sent: object }[] } }>(
        `${url}/v1/index/content_metadata/${encodeURIComponent('$bw/monitoring/alerts')}`,
      );
      const isSent = (sent: object): boolean => Object.values(sent).includes(state);
      return row?.value.alerts.find((one) => one.node === node && isSent(one.sent)) ?? null;
    },
    { deadlineMs: 60_000 },
  );
