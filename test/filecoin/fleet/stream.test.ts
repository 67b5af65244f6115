/**
 * 5 GB along a snapshot's path. The donor watches the chain's producer through a proxy, which pads
 * the real export with a block of random bytes, again and again. The real Lotus imports the result.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { serve } from '../../http-server.ts';
import { createPadding, serveExports } from '../../unit/fleet/filecoin/snapshots.ts';
import { exportSnapshot } from '../chain/chain.ts';
import { createFleet, managing, withinEpochs } from './fleet.ts';

const donor = 'master-1';
const target = 'worker-1';
const streamBytes = 5e9;

test('both agents stay under 300 MB, and there is no election', {
  timeout: 1_200_000,
}, async () => {
  const proxy = await serve(async (request, response) => {
    const { method, params } = (await json(request)) as { method: string; params: unknown[] };
    const result = await fleet.chain.rpc(method.replace('Filecoin.', ''), ...params);
    response.end(JSON.stringify({ result }));
  });
  onTestFinished(proxy.close);
  const watching = { daemons: { lotus: { mode: 'external', url: proxy.url } } };
  const fleet = await createFleet([donor, target, 'witness-1'], (chain, name) =>
    name === target ? managing(chain.following) : name === donor ? watching : {},
  );
  onTestFinished(fleet.stop);
  const file = join(fleet.dir, 'export.car');
  await exportSnapshot(fleet.chain.repo, file);
  const padding = createPadding();
  serveExports(proxy.server, function* () {
    yield readFileSync(file);
    for (let sent = 0; sent < streamBytes; sent += padding.length) yield padding;
  });
  fleet.startAll();
  await fleet.leads(donor);
  await fleet.voters(3);
  const { term } = (await fleet.pageOf(donor))?.election ?? {};
  const order = async () =>
    (await fleet.act(target, 'POST', 'lotus/renew', { confirm: true })).status;
  await expect.poll(order, withinEpochs(20)).toBe(200);

  let { renewal } = await fleet.lotusOf(target);
  const seconds: Record<string, number> = {};
  let fileBytes = 0;
  for (; renewal && !['done', 'failed'].includes(renewal.step); await sleep(1000)) {
    seconds[renewal.step] = (seconds[renewal.step] ?? 0) + 1;
    fileBytes = renewal.bytesTotal ?? fileBytes;
    ({ renewal } = await fleet.lotusOf(target));
  }
  const peaks = [donor, target].map(fleet.peakMegabytesOf);
  console.log(`peaks: ${peaks.join(' and ')} MB; seconds: ${JSON.stringify(seconds)}`);
  expect(renewal).toMatchObject({ step: 'done', detail: null });
  expect(fileBytes).toBeGreaterThan(streamBytes * 0.999);
  expect(Math.max(...peaks)).toBeLessThan(300);
  expect((await fleet.pageOf(donor))?.election.term).toBe(term);
});
