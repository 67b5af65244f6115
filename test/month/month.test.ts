/**
 * A month of ordinary use, on real agents with default settings.
 *
 * Only the wall clock is sped up. It is set forward by four minutes between two rounds of writes,
 * on all nodes at once. That drives runs of edits, the ages of versions, uploads, backups and
 * certificates, the scrub and the history. It runs at its normal rate during a backup or a
 * restart, whose holds last minutes, while the writes go on.
 *
 * Versions are dated by the voters' clocks, which a node learns from gossip every few real seconds.
 * So a run of edits ends with that gossip, and not after a pause of exactly five minutes.
 *
 * The monotonic clock keeps its rate, because heartbeats and timeouts can't be 700 times shorter.
 * So leases, tickets, the delay of a collection, the grace time and the delays of alerts take their
 * real time. The daily scan for orphans and the hourly upkeep of search run only after each start.
 * Tombstones, idempotency keys and the log go by counts, and by no clock. Search has no embedder.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { present } from '#base/assert.ts';
import { pinnedCidsIn } from '../e2e/catalog-rows.ts';
import { eventually } from '../e2e/name-cluster.ts';
import { xmlTexts } from '../e2e/s3-requests.ts';
import { type Made, writeTree } from '../e2e/shared/backup-target.ts';
import { blocksOf, embeddedBlocks, keyOf } from '../e2e/stored-blocks.ts';
import { createBucket } from './buckets.ts';
import { dayMs } from './calendar.ts';
import { createMonthCluster, master, nodes, spare } from './cluster.ts';
import { type Figures, figuresOf, stillGrowing } from './figures.ts';

/** The default goes beyond the 30 days for which a bucket keeps an old version. */
const days = Number(process.env.BELLWETHER_DAYS ?? 34);
/** The default fills eight hours, and the rest of each day is skipped. 360 fill the whole day. */
const roundsPerDay = Number(process.env.BELLWETHER_ROUNDS ?? 120);
const roundMs = 4 * 60_000;
const patiently = { timeout: 120_000, interval: 250 };

const month = await createMonthCluster();
const { cluster, calendar, cli, get } = month;
const buckets = Array.from({ length: 20 }, (_, at) => createBucket(month, `bucket-${at}`, at + 1));
/** It is written on the first day only, so nothing but their age releases its versions. */
const archive = createBucket(month, 'archive', 100);
const all = [...buckets, archive];
const files: Record<string, Buffer | string> = {};
const target = join(cluster.dir, 'target');
const firstMs = calendar.nowMs();
const evenings: Figures[] = [];
let rounds = 0;

const inTurn = (of: readonly string[], turn: number): string =>
  present(of[turn % of.length], 'a node');

/** A bucket is written every 4, 8 or 12 minutes. */
async function writeRound(endpoints: readonly string[]): Promise<void> {
  rounds += 1;
  const written = evenings.length === 0 ? all : buckets;
  const due = written.filter((_, at) => (rounds + Math.floor(at / 3)) % (1 + (at % 3)) === 0);
  await Promise.all(due.map((bucket, at) => bucket.change(inTurn(endpoints, rounds + at))));
}

async function incidentsOn(asked: readonly string[]): Promise<Status['incidents']> {
  const pages = await Promise.all(asked.map((node) => get<Status>(node, '/status')));
  return pages.flatMap(({ incidents }) => incidents);
}

/** Only an incident about the node that is being restarted is true. */
async function expectNoFalseIncident(away?: string): Promise<void> {
  const others = nodes.filter((node) => node !== away);
  const shown = await incidentsOn([inTurn(others, rounds)]);
  const wrong = shown.filter((one) => away === undefined || `${one.nodes}` !== away);
  for (const { code, text, forMs } of wrong)
    expect.soft(code, `${text} For ${forMs} ms. Away: ${away}`).toBeNull();
}

async function underWrites(job: () => Promise<unknown>, away?: string): Promise<void> {
  const ended = job().then(() => true);
  ended.catch(() => undefined);
  do {
    await writeRound(nodes.filter((node) => node !== away));
    await expectNoFalseIncident(away);
  } while (!(await Promise.race([ended, sleep(2000)])));
}

async function syncFolder(day: number): Promise<void> {
  const changed = { [`notes/${day % 7}.txt`]: `Notes of day ${day}`, 'dump.bin': randomBytes(1e5) };
  Object.assign(files, changed);
  writeTree(join(cluster.dir, 'folder'), changed);
  await cli(inTurn(nodes, day), 'sync', join(cluster.dir, 'folder'), 'folder');
}

async function backUp(): Promise<void> {
  const { complete, snapshot } = await month.json<Made>(master, 'backup', '--to', target);
  expect(complete).toBe(true);
  // A node learns of it within a second, which must not become a day.
  for (const node of nodes) {
    const known = async () => (await get<Status>(node, '/status')).backup?.snapshot;
    await expect.poll(known, patiently).toBe(snapshot);
  }
}

function incidentsEnd(): Promise<void> {
  return eventually('no incident is left', async () => (await incidentsOn(nodes))[0] ?? null);
}

async function restart(node: string): Promise<void> {
  await cli(node, 'safe-to-stop', '--reserve', '--wait');
  await cluster.signal(node, 'SIGTERM');
  await month.start(node);
  await incidentsEnd();
}

async function expectContent(node: string): Promise<void> {
  await Promise.all(all.map((bucket) => bucket.expectObjects(node)));
  await month.expectContent(node, '@folder', files);
}

const versionsOf = async (name: string): Promise<unknown[]> =>
  (await get<{ versions: unknown[] }>(master, `/v1/names/${name}/history`)).versions;

beforeAll(month.startAll);
afterAll(cluster.stop);

test('the buckets are made', async () => {
  for (const bucket of all) await bucket.create();
  await incidentsEnd();
});

test.for(Array.from({ length: days }, (_, at) => at + 1))('day %i', async (day) => {
  calendar.advanceTo(firstMs + (day - 1) * dayMs);
  for (let round = 0; round < roundsPerDay; round++) {
    calendar.advanceTo(firstMs + (day - 1) * dayMs + round * roundMs);
    await writeRound(nodes);
    await expectNoFalseIncident();
  }
  evenings.push(figuresOf(nodes.map(cluster.node)));
  const writes = all.reduce((sum, bucket) => sum + bucket.writes(), 0);
  console.log(`day ${day}, after ${writes} writes: ${JSON.stringify(evenings.at(-1))}`);
  // The weekly restarts would hide a leak from the comparison of weeks.
  expect.soft(evenings.at(-1)?.['MB memory']).toBeLessThan(500);

  await archive.abandonUpload();
  await syncFolder(day);
  await underWrites(backUp);
  if (day <= 30) expect((await versionsOf(archive.name)).length).toBeGreaterThan(1);
  if (day >= 32) await expect.poll(() => versionsOf(archive.name), patiently).toHaveLength(1);
  if (day >= 21) expect.soft(stillGrowing(evenings)).toEqual([]);
  if (day % Math.min(7, days) !== 0) return;
  for (const node of nodes) await underWrites(() => restart(node), node);
  await expectContent(inTurn(nodes, day));
});

test('only the abandoned uploads of the last week are left', async () => {
  calendar.advanceTo(calendar.nowMs() + dayMs / 4);
  const open = async () => xmlTexts(await month.s3(master, 'GET /archive?uploads'), 'UploadId');
  await expect.poll(open, patiently).toHaveLength(Math.min(days, 7));
});

test('the stores end with nothing but the blocks of pins', async () => {
  const stores = nodes.map((node) => embeddedBlocks(join(cluster.node(node).data, 'content')));
  async function needless(): Promise<number[]> {
    const lists = pinnedCidsIn(cluster.node(master).data).map((cid) => blocksOf(cid, stores));
    const needed = new Set(lists.flatMap((blocks) => blocks ?? []).map(keyOf));
    return stores.map((store) => store.keys().filter((key) => !needed.has(key)).length);
  }
  await expect.poll(needless, { timeout: 180_000, interval: 5000 }).toEqual(nodes.map(() => 0));
});

test('every acknowledged object reads back, also from the last backup alone', async () => {
  for (const node of nodes) await expectContent(node);
  await backUp();
  for (const node of nodes) await cluster.signal(node, 'SIGKILL');
  await cli(spare, 'restore', '--from', target, '--name', spare);
  await month.startAlone(spare);
  await expectContent(spare);
});
