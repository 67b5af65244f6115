/** Machines at home: behind NAT, and on an uplink that copies must not fill. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { line } from '../chaos/shell.ts';
import { until } from '../e2e/ask.ts';
import { runCommand } from '../e2e/command.ts';
import { type Sites, withSites } from './sites.ts';
import { holdersOf, patience, read, start, upload } from './users.ts';

/** Two workers that nobody can dial exchange copies, and read from each other. */
export function behindNat({ adds }: { adds: number }): Promise<void> {
  const hidden = ['worker-1', 'worker-2'];
  return withSites({ names: ['master-1', ...hidden] }, async (sites) => {
    for (const name of hidden) await sites.network.hide(sites.numberOf(name));
    sites.wire.distance(40);
    await start(sites);
    const add = (query: string, bytes: Uint8Array) =>
      upload(sites, 'worker-1', `POST /v1/content?name=file&${query}`, bytes);

    const only = randomBytes(3_000_000);
    ok(only.equals(await read(sites, 'worker-2', await add('min=1&max=1&on=worker-1', only))));
    const pair = await add('min=2&max=2&on=worker-1&on=worker-2&wait=true', randomBytes(3_000_000));
    deepEqual(holdersOf(sites, pair), hidden);

    let slowestMs = 0;
    for (let count = 0; count < adds; count++) {
      const beganMs = performance.now();
      const cid = await add('min=2&max=2', randomBytes(50_000));
      await until('two copies', () => holdersOf(sites, cid).length >= 2 || null, patience);
      slowestMs = Math.max(slowestMs, performance.now() - beganMs);
    }
    console.log(`the slowest of ${adds} adds had two copies after ${Math.round(slowestMs)} ms`);

    for (const name of hidden) {
      const bytes = randomBytes(name === 'worker-1' ? 2_000_000 : 1000);
      const beganMs = performance.now();
      const cid = await upload(sites, name, `PUT /v1/names/home/files/${name}`, bytes);
      console.log(`a put at ${name}: ${Math.round(performance.now() - beganMs)} ms`);
      ok(holdersOf(sites, cid).length >= 2);
      for (const reader of hidden) ok(bytes.equals(await read(sites, reader, `${cid}/${name}`)));
    }
  });
}

async function bytesSentBy({ network, numberOf }: Sites, name: string): Promise<number> {
  const [card] = JSON.parse(
    await line(`ip -j -s -n ${network.namespace(numberOf(name))} link show eth0`),
  );
  return card.stats64.tx.bytes;
}

async function reallocations({ ask }: Sites): Promise<unknown[]> {
  const page = await (await ask('master-1', '/v1/events?limit=1000')).json();
  const { events } = page as { events: { type: string }[] };
  return events.filter(({ type }) => type === 'plan-reallocate');
}

/** A put that needs many times its time limit succeeds under the limit, which its node keeps. */
export function sendLimit({ megabytes }: { megabytes: number }): Promise<void> {
  const rate = 200_000;
  const names = ['master-1', 'worker-1', 'worker-2'];
  const configOf = () => ({ timing: { preset: 'wan', repairGraceMs: 5000 } });
  return withSites({ names, configOf }, async (sites) => {
    const { cluster, wire } = sites;
    wire.distance(40);
    await start(sites);
    const { data, url } = cluster.node('worker-1');
    const cli = async (...words: string[]) =>
      (await runCommand(cluster.program, [...words, '--data', data, '--url', url])).out;
    await cli('config', 'set', 'content.sendBytesPerSecond', `${rate}`);
    await until('the limit', async () => /sending/.test(await cli('status')) || null, patience);
    const before = await reallocations(sites);
    const term = (await cluster.status('master-1'))?.election.term;

    const bytes = randomBytes(megabytes * 1_000_000);
    const put = upload(sites, 'worker-1', 'PUT /v1/names/home/files/large?timeoutMs=10s', bytes);
    const isOver = put.then(() => true);
    await wait(2000);
    const from = { atMs: performance.now(), bytes: await bytesSentBy(sites, 'worker-1') };
    let to = from;
    while (!(await Promise.race([isOver, wait(1000, false)])))
      to = { atMs: performance.now(), bytes: await bytesSentBy(sites, 'worker-1') };
    const measured = ((to.bytes - from.bytes) / (to.atMs - from.atMs)) * 1000;
    console.log(
      `${Math.round(measured)} bytes a second left the card, for ${Math.round(to.atMs - from.atMs)} ms`,
    );
    ok(measured < rate * 1.1, `${measured} bytes a second passed a limit of ${rate}`);
    const cid = await put;
    ok(holdersOf(sites, cid).length >= 2);

    await upload(
      sites,
      'worker-1',
      'POST /v1/content?name=file&min=2&max=2&on=worker-1&on=worker-2',
      randomBytes(9_000_000),
    );
    const told = async () => /^sending .*copies wait.*$/m.exec(await cli('status'))?.[0] ?? null;
    const text = await until('the status tells of waiting copies', told, patience);
    console.log(text);
    match(text, /limit 200(\.0)? kB\/s/);
    equal((await cluster.status('master-1'))?.election.term, term);
    deepEqual(await reallocations(sites), before, 'a repair has begun');
  });
}
