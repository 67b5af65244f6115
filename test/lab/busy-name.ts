/** An operator at a distant site changes, rolls back and removes a name that is being edited. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { until } from '../e2e/ask.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { type Sites, withSites } from './sites.ts';
import { holdersOf, patience, start, upload } from './users.ts';

const [leader, near, far] = ['master-1', 'worker-1', 'worker-2'];
const copies = { min: 2, max: 2, on: [leader, near] };
const clients = 3;
const fileMegabytesMax = 50;

interface BusyName {
  readonly roundTripMs: number;
  readonly rounds: number;
  readonly megabytes: number;
}

async function call({ ask }: Sites, request: string, body?: object) {
  const [method = '', path = ''] = request.split(' ');
  const json = body && {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  };
  const answer = await ask(near, path, { method, ...json });
  const text = await answer.text();
  ok(answer.ok, `${request}: ${text}`);
  return JSON.parse(text);
}

/** Clients put small files through the leader, without a pause. */
function keepBusy(sites: Sites) {
  const failures: string[] = [];
  let count = 0;
  let longestMs = 0;
  let isOver = false;
  async function write(): Promise<void> {
    while (!isOver) {
      const begunMs = performance.now();
      const path = `PUT /v1/names/busy/files/${randomUUID()}`;
      await upload(sites, leader, path, randomBytes(50)).catch((error) =>
        failures.push(`${error}`),
      );
      longestMs = Math.max(longestMs, performance.now() - begunMs);
      count += 1;
    }
  }
  const writing = Promise.all(Array.from({ length: clients }, write));
  return {
    goOn: () => {
      const wanted = count + 2 * clients;
      return until('edits go on', async () => count >= wanted || null, patience);
    },
    stop: async () => {
      isOver = true;
      await writing;
      deepEqual(failures, []);
      return { count, longestMs };
    },
  };
}

/** Returns the CID that each round begins with. */
async function makeSeed(sites: Sites, megabytes: number): Promise<string> {
  let cid = await upload(sites, leader, 'PUT /v1/names/seed/files/seed', randomBytes(9));
  await call(sites, 'PUT /v1/names/seed', { cid: '@seed', ...copies });
  for (let left = megabytes; left > 0; left -= fileMegabytesMax) {
    const bytes = randomBytes(Math.min(left, fileMegabytesMax) * 1_000_000);
    cid = await upload(sites, leader, `PUT /v1/names/seed/files/large-${left}`, bytes);
  }
  return cid;
}

async function playRound(sites: Sites, seed: string, times: Map<string, number[]>) {
  const { cluster, ask } = sites;
  const { data, url } = cluster.node(far);
  const statusOf = async (path: string): Promise<number> =>
    (await ask(leader, `/v1/content/@busy/${path}`, { method: 'HEAD' })).status;
  await call(sites, 'PUT /v1/names/busy', { cid: seed, public: true, ...copies });
  await upload(sites, leader, 'PUT /v1/names/busy/files/mistake', randomBytes(9));
  const writers = keepBusy(sites);

  async function command(line: string) {
    await writers.goOn();
    const begunMs = performance.now();
    const words = [...line.split(' '), '--data', data, '--url', url, '--json'];
    const ended = await runCommand(cluster.program, words);
    equal(ended.exit, 0, `${line}: ${ended.err}${ended.out}`);
    times.set(line, [...(times.get(line) ?? []), performance.now() - begunMs]);
    return jsonOf<{ cid: string }>(ended);
  }

  await command('name set busy --no-public --quota 5GB --min 1');
  const changed = await call(sites, 'GET /v1/names/busy?consistency=linearizable');
  deepEqual([changed.public, changed.quotaBytes, changed.copies.min], [false, 5e9, 1]);
  const pinned = await command('pin add @busy --min 2 --max 2');
  ok(holdersOf(sites, pinned.cid).length > 0, 'no store has the pinned state');
  equal((await command('pin rm @busy')).cid, pinned.cid);
  equal(await statusOf('mistake'), 200);
  await command('name rollback busy');
  equal(await statusOf('mistake'), 404);
  await command('name rm busy --delete-key --confirm-many');
  // The next edit makes a new name of the same text.
  await writers.goOn();
  equal(await statusOf('seed'), 404);
  const written = await writers.stop();
  await call(sites, 'DELETE /v1/names/busy?confirmMany=true');
  equal((await ask(near, `/v1/pins/${pinned.cid}`)).status, 404);
  return written;
}

export function busyName({ roundTripMs, rounds, megabytes }: BusyName): Promise<void> {
  const names = [leader, near, far];
  return withSites({ names, configOf: () => ({ index: { enabled: false } }) }, async (sites) => {
    for (const node of [leader, near])
      sites.wire.between(sites.numberOf(node), sites.numberOf(far), roundTripMs);
    await start(sites);
    const seed = await makeSeed(sites, megabytes);
    const times = new Map<string, number[]>();
    let edits = 0;
    let waitMs = 0;
    for (let round = 0; round < rounds; round++) {
      const { count, longestMs } = await playRound(sites, seed, times);
      edits += count;
      waitMs = Math.max(waitMs, longestMs);
    }
    for (const [line, all] of times)
      console.log(`${line}: ${all.length} times, at most ${Math.round(Math.max(...all))} ms`);
    console.log(`${edits} edits, of which the slowest took ${Math.round(waitMs)} ms`);
  });
}
