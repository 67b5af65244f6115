/** The part of an agent's recording with a wide folder, a run of edits, shares and their tokens. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { until } from '../e2e/cluster.ts';
import { type Exchange, name, send } from './recorded-agent.ts';

/** Enough for the store to link the files through spans. */
const wideFiles = 64;

export type Asked = Pick<Exchange, 'path' | 'body'> &
  Partial<Exchange> & { readonly without?: string };

/** Returns the requests that read all of it back. */
export async function fillEdits(
  cluster: DaemonCluster,
  run: (...args: string[]) => Promise<string>,
): Promise<Asked[]> {
  const own = cluster.token(name);
  async function call<Answer>(method: string, path: string, body?: object, token = own) {
    const { status, answer } = await send(cluster, { method, path, token, ...(body && { body }) });
    if (status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(answer)}`);
    return answer as Answer;
  }
  const share = (path: string) =>
    call<{ id: string; urlPath: string }>('POST', '/v1/shares', { path, ttlSeconds: 86_400 });

  const folder = join(cluster.dir, 'herd');
  mkdirSync(join(folder, 'ewes'), { recursive: true });
  const ewes = Array.from({ length: wideFiles }, (_, at) => `ewes/${at}.txt`);
  for (const path of ewes) writeFileSync(join(folder, path), `The ewe of ${path}.\n`);
  for (const count of ['counted', 'counted again']) {
    writeFileSync(join(folder, 'ewes/30.txt'), count);
    await run('sync', folder, 'herd', '--no-index');
  }
  const ofFolder = await share('@herd/ewes');

  const { token } = await call<{ token: string }>('POST', '/v1/api-tokens', {
    scope: 'write',
    name: 'shepherd',
    only: 'herd',
  });
  const edit = (change: object) =>
    call('POST', '/v1/names/herd/files', { changes: [change] }, token);
  await edit({ type: 'put', path: 'lambs/a.txt', text: 'Born in March.' });
  await edit({ type: 'put', path: 'lambs/b.txt', text: 'Born in April.' });
  await edit({ type: 'put', path: 'ewes/7.txt', text: 'Shorn.' });
  await edit({ type: 'move', from: 'lambs/a.txt', to: 'ewes/a.txt' });
  await edit({ type: 'put', path: 'lambs/c.txt', text: 'Born in May.' });
  const ofFile = await share('@herd/lambs/b.txt');
  const removed = await share('@herd/lambs/c.txt');
  await call('DELETE', `/v1/shares/${removed.id}`);

  // The leader releases passed states and the pins of ended shares within seconds.
  const seen: string[] = [];
  await until(
    'the pins have stayed the same for 15 s',
    async () => {
      const { pins } = await call<{ pins: { cid: string }[] }>('GET', '/v1/pins');
      seen.push(pins.map(({ cid }) => cid).join());
      return (seen.length >= 15 && new Set(seen.slice(-15)).size === 1) || null;
    },
    { deadlineMs: 90_000, everyMs: 1000 },
  );
  const history = '/v1/names/herd/history';
  const { versions } = await call<{ versions: { cid: string }[] }>('GET', history);
  return [
    { path: history },
    { path: '/v1/shares' },
    ...[...ewes, 'ewes/a.txt', 'lambs/b.txt', 'lambs/c.txt'].map((path) => ({
      path: `/v1/content/@herd/${path}`,
      token,
    })),
    ...versions.flatMap(({ cid }) =>
      [7, 30, 63].map((at) => ({ path: `/v1/content/${cid}/ewes/${at}.txt` })),
    ),
    { path: '/v1/content/@site/index.html', token, status: 403 },
    { path: `${ofFolder.urlPath}7.txt` },
    { path: ofFile.urlPath },
    { path: removed.urlPath, status: 404 },
  ];
}
