/** A catalog whose commit fails after its entries were acknowledged, under a real agent. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { send } from './requests.ts';

const name = 'master-1';

test('a failed commit fails all reads, the status says so, and a restart brings every write back', async () => {
  const cluster = await createCluster({ names: [name] });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.leader();
  const { url, data } = cluster.node(name);
  const api = { url, token: cluster.token(name) };
  const pathOf = (n: number): string => `/v1/index/peer_lists/key-${n}`;
  function onCatalog(sql: string): void {
    using db = new DatabaseSync(join(data, 'catalog/catalog-1.sqlite'), { timeout: 10_000 });
    db.exec(sql);
  }

  // One client's writes are applied singly, so such a commit holds at least one that was answered.
  onCatalog(`CREATE TRIGGER refusing BEFORE UPDATE ON meta
    WHEN NEW.key = 'applied' AND (
      SELECT count(*) FROM index_rows WHERE key LIKE 'key-%' AND version > CAST(OLD.value AS INT)
    ) > 1
    BEGIN SELECT RAISE(ABORT, 'a planted failure'); END`);
  let acknowledged = 0;
  while ((await send(api, `PUT ${pathOf(acknowledged)}`, { body: {} })).ok) acknowledged += 1;
  expect(acknowledged).toBeGreaterThan(0);

  await expect
    .poll(async () => (await send(api, 'GET /status')).json, { timeout: 30_000 })
    .toMatchObject({
      degradedReason: 'store-failed',
      warnings: expect.arrayContaining([expect.objectContaining({ code: 'catalog-unreadable' })]),
    });
  expect((await send(api, `GET ${pathOf(acknowledged - 1)}`)).status).toBeGreaterThanOrEqual(500);
  expect((await send(api, 'GET /readyz')).status).toBe(503);
  for (const path of ['/metrics', '/v1/members', `/v1/members/${name}`, '/v1/events'])
    expect(await send(api, `GET ${path}`), path).toMatchObject({ status: 200 });

  await cluster.signal(name, 'SIGKILL');
  onCatalog('DROP TRIGGER refusing');
  cluster.start(name);
  await cluster.leader();
  for (let n = 0; n < acknowledged; n++)
    expect((await send(api, `GET ${pathOf(n)}?consistency=linearizable`)).status).toBe(200);
});
