/** Four agents with default settings and an S3 port each, on one calendar. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createCluster, freePorts } from '../e2e/cluster.ts';
import { eventually } from '../e2e/name-cluster.ts';
import { send } from '../e2e/requests.ts';
import { amzTimeOf, type S3Answer, type S3Key, sendS3 } from '../e2e/s3-requests.ts';
import { commandsOn } from '../e2e/shared/backup-target.ts';
import { createCalendar } from './calendar.ts';

export const master = 'master-1';
export const nodes = [master, 'master-2', 'worker-1', 'worker-2'];
/** The empty machine that gets the last backup. */
export const spare = 'master-9';

export type MonthCluster = Awaited<ReturnType<typeof createMonthCluster>>;

export async function createMonthCluster() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-month-'));
  const calendar = createCalendar(dir);
  const names = [...nodes, spare];
  const ports = await freePorts(names.length);
  const portOf = (node: string) => ports[names.indexOf(node)];
  const cluster = await createCluster({
    names,
    dir,
    bare: [spare],
    env: calendar.env,
    nodeFlags: calendar.nodeFlags,
    logLevel: 'info',
    endsWithParent: true,
    configOf: (node) => ({ s3: { port: portOf(node) } }),
  });
  const commands = commandsOn(cluster, calendar.env);
  let key: S3Key;

  async function get<T>(node: string, path: string): Promise<T> {
    const target = { url: cluster.node(node).url, token: cluster.token(node) };
    const { ok, text, json } = await send(target, `GET ${path}`);
    expect(ok, `${path} on ${node}: ${text}`).toBe(true);
    return json as T;
  }

  function s3(node: string, request: string, body?: Uint8Array): Promise<S3Answer> {
    const headers = { 'x-amz-date': amzTimeOf(calendar.nowMs()) };
    return sendS3({ url: `http://127.0.0.1:${portOf(node)}`, key }, request, { body, headers });
  }

  async function start(node: string): Promise<void> {
    cluster.start(node);
    await eventually(`${node} is ready`, async () => {
      const { ok, text } = await send({ url: cluster.node(node).url, token: '' }, 'GET /readyz');
      return ok ? null : text;
    });
  }

  async function startAll(): Promise<void> {
    await Promise.all(nodes.map(start));
    await cluster.voters(3);
    key = await commands.json(master, 'api-token', 'create', '--s3');
  }

  return { ...commands, cluster, calendar, get, s3, start, startAll };
}
