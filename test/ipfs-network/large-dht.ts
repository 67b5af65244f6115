/** Announcing in a DHT of 1,000 servers of kubo's library, and 100 silent peers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { createSemaphore } from '#base/system/semaphore.ts';
import { createNetworkService } from '#content/transfer/network/network-service.ts';
import { type Agents, areAnnounced, eventually, startFront } from './agents.ts';
import { startAnnouncer } from './announcing.ts';

export interface LargeDht {
  readonly bootstrap: string[];
  /** How many of the 20 closest servers have a record, read from their stores. */
  holdersOf(cid: string): Promise<number>;
  /** This and the next use a Go client. */
  finds(cid: string): Promise<boolean>;
  provide(cid: string): Promise<boolean>;
}

/** The first call may download modules, so make it outside the network namespace. */
export const largeDhtProgram = async (): Promise<string> =>
  (await execa(join(import.meta.dirname, '../../scripts/build-test-dht'))).stdout;

export async function startLargeDht(): Promise<LargeDht> {
  const child = execa(await largeDhtProgram());
  const [line] = await once(child.stdout, 'data');
  const { url, bootstrap } = JSON.parse(`${line}`);
  const slots = createSemaphore(16);
  const asking =
    (path: string) =>
    <T>(cid: string): Promise<T> =>
      slots.run(async () => (await (await fetch(`${url}/${path}?cid=${cid}`)).json()) as T);
  return {
    bootstrap,
    holdersOf: asking('holders'),
    finds: asking('find'),
    provide: asking('provide'),
  };
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return (performance.now() - beganMs) / 1000;
}

export function peakMegabytes(agents: Agents): number {
  const peaks = agents.nodes
    .flatMap(({ name }) => agents.networkPids(name))
    .map((pid) => /^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  return (Math.max(...peaks.map(Number)) * 1024) / 1e6;
}

const sixteenRoots = (word: string): Promise<string[]> =>
  Promise.all(
    Array.from(
      { length: 16 },
      async (_, at) => `${CID.createV1(0x55, await sha256.digest(Buffer.from(`${word} ${at}`)))}`,
    ),
  );

/** Announces 16 roots at once from a new process, and then 16 from the Go client. */
export async function announceSixteen(dir: string, dht: LargeDht) {
  const settings = {
    dir: join(dir, 'sixteen'),
    bootstrap: dht.bootstrap,
    allowPrivateAddresses: true,
  };
  mkdirSync(settings.dir);
  const service = createNetworkService(settings);
  const roots = await sixteenRoots('ours');
  const provide = (cid: string) => service.call('provide', cid, '/dns/localhost/tcp/443/https');
  const ours = await secondsOf(() => Promise.all(roots.map(provide)));
  await service.stop();
  const others = await sixteenRoots('theirs');
  const theirs = await secondsOf(() => Promise.all(others.map(dht.provide)));
  const fewestOf = async (cids: string[]) =>
    Math.min(...(await Promise.all(cids.map(dht.holdersOf))));
  return { ours, theirs, holders: await fewestOf(roots), theirHolders: await fewestOf(others) };
}

/** Makes roots public on an agent, and waits until it has announced them and let go of its peers. */
export async function announceMany(dir: string, dht: LargeDht, count: number) {
  const servers = dht.bootstrap.map((address) => ({ address }));
  const names = ['master-1', 'master-2', 'worker-1'];
  const agents = await startAnnouncer(dir, await startFront(dir), servers, names);
  await agents.voters(3);
  const { client } = agents;
  const termOf = async (): Promise<number> => (await client.getStatus()).election.term;
  const term = await termOf();
  const slots = createSemaphore(4);
  const roots: string[] = [];
  async function publish(at: number): Promise<void> {
    const { cid } = await client.addContent({ name: `${at}.txt`, body: Buffer.from(`root ${at}`) });
    await client.publishPin({ cid });
    roots.push(cid);
  }
  const seconds = await secondsOf(async () => {
    await Promise.all(Array.from({ length: count }, (_, at) => slots.run(() => publish(at))));
    await eventually(agents, 'all are announced', () => areAnnounced(agents, count), 600_000);
  });
  const elections = (await termOf()) - term;
  const found = (await Promise.all(roots.map(dht.finds))).filter(Boolean).length;
  const [pid] = agents.networkPids('master-1');
  await eventually(agents, 'the connections end', () => readdirSync(`/proc/${pid}/fd`).length < 40);
  return { seconds, megabytes: peakMegabytes(agents), elections, found };
}

export async function largeDht(dir: string): Promise<void> {
  const dht = await startLargeDht();
  const { holders } = await announceSixteen(dir, dht);
  assert.ok(holders >= 15, `a root is on ${holders} of its 20 closest peers`);
  assert.equal((await announceMany(dir, dht, 1000)).found, 1000);
}
