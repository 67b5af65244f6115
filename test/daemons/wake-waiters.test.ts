/** A pin that kubo began before its blocks were imported ends without any peer. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { importCar } from '#daemons/kubo/import-car.ts';
import { wakeWaiters } from '#daemons/kubo/wake-waiters.ts';
import { bytesOf } from '../conformance/content.ts';
import { linkTo, openLab } from './kubo-engines.ts';
import { poll } from './kubo-store.ts';

test('a waiting pin of a CIDv0, a CIDv1 or a raw block is woken', async ({ signal }) => {
  const lab = await openLab();
  onTestFinished(lab.close);
  const kubo = await lab.kubo('alone');
  const { endpoint } = linkTo(kubo.url);
  const call = (path: string) => fetch(`${kubo.url}/api/v0/${path}`, { method: 'POST', signal });
  const textOf = async (path: string) => (await call(path)).text();
  for (const [version, bytes] of [
    [0, 600_000],
    [1, 600_001],
    [1, 10],
  ] as const) {
    const file = join(lab.base, 'file');
    writeFileSync(file, bytesOf(bytes, bytes));
    const cid = await kubo.ipfs('add', '-Q', '--pin=false', `--cid-version=${version}`, file);
    const car = await (await call(`dag/export?arg=${cid}`)).bytes();
    await textOf('repo/gc');
    const pinning = textOf(`pin/add?arg=${cid}`);
    await poll(() => textOf('bitswap/wantlist')).toContain(cid);
    await importCar(endpoint, Readable.from([car]), signal, () => undefined);
    await wakeWaiters(endpoint, signal);
    expect(JSON.parse(await pinning)).toMatchObject({ Pins: [cid] });
  }
});
