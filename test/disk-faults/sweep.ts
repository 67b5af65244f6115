/**
 * The sweep of disk faults: each case harms one file in the data folder of a stopped agent, starts
 * its cluster, and judges the outcome. The agent must heal, or name the file and the remedy: in an
 * incident if it runs, and in its last message if it refuses to start.
 */
import {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, type TestContext, test } from 'vitest';
import type { Prng } from '#base/prng.ts';
import { bytesOf } from '../conformance/content.ts';
import { getJson, until } from '../e2e/cluster.ts';
import { embeddedBlocks } from '../e2e/stored-blocks.ts';
import { type BadDisk, createBadDisk } from './bad-disk.ts';
import { flipBit, pagesOf, prngFor, type Range, zero } from './harm.ts';
import {
  call,
  createUsedCluster,
  historyRequest,
  peer,
  searchFor,
  type UsedCluster,
  victim,
} from './used-cluster.ts';

const databases = [
  'catalog/catalog-*.sqlite',
  'content/content.sqlite',
  'content/blocks/rows/blocks.sqlite',
  'search/index.sqlite',
  'history/history.sqlite',
];

/** Every kind of file in a data folder, as a glob. */
const fileKinds = [
  ...databases,
  'catalog/catalog-*.sqlite-wal',
  'catalog/catalog-*.sqlite-shm',
  'catalog/current.?',
  'content/content.sqlite-wal',
  'content/content.sqlite-shm',
  'content/blocks/rows/blocks.sqlite-wal',
  'content/blocks/rows/blocks.sqlite-shm',
  'content/blocks/*/*.data',
  'content/generation',
  'content/host.key',
  'content/scrub.json',
  'log/segment-*.log',
  'log/hard-state.?',
  'log/header.?',
  'log/start.?',
  'log/end',
  'log/lock.*',
  'events/events-*.jsonl',
  'events/numbers',
  'audit/events-*.jsonl',
  'audit/numbers',
  'history/recent.jsonl',
  'update/settings.json',
  'addresses.json',
  'authority.json',
  'authority.key',
  'certificate.jwt',
  'daemons.json',
  'engine',
  'http.token',
  'http.url',
  'identity.key',
  'incarnation',
  'lock.sqlite',
  'network.key',
  'node.json',
  'ports',
  'tags',
];

const pageKinds = [
  'header',
  'table internal',
  'table leaf',
  'table overflow',
  'index internal',
  'index leaf',
  'index overflow',
  'pointer map',
  'free',
];

interface Target {
  readonly path: string;
  /** The page that is harmed. */
  readonly range: Range;
  /** The same file in an older copy of the folder. */
  readonly older: string;
  readonly prng: Prng;
  readonly disk: BadDisk;
}

const faults = {
  'a flipped bit': ({ path, range, prng }) => void flipBit(path, range, prng),
  'a zeroed page': ({ path, range }) => zero(path, range),
  'a read error': ({ path, range, disk }) => disk.failReads(path, range),
  'a cut': ({ path, range, prng }) => truncateSync(path, prng.int(range.end)),
  'a deletion': ({ path }) => rmSync(path),
  'no permission': ({ path }) => chmodSync(path, 0),
  'a stale copy': ({ path, older }) => cpSync(older, path),
} satisfies Record<string, (target: Target) => void>;

type Fault = keyof typeof faults;
const allFaults = Object.keys(faults) as Fault[];
const pageFaults = allFaults.slice(0, 3);

export interface Case {
  readonly title: string;
  readonly file: string;
  readonly fault: Fault;
  readonly page?: string;
}

export const cases: Case[] = [
  ...fileKinds.flatMap((file) =>
    allFaults
      .filter((fault) => !(databases.includes(file) && pageFaults.includes(fault)))
      .map((fault) => ({ title: `${file}: ${fault}`, file, fault })),
  ),
  ...databases.flatMap((file) =>
    pageKinds.flatMap((page) =>
      pageFaults.map((fault) => ({ title: `${file}, ${page}: ${fault}`, file, fault, page })),
    ),
  ),
];

/** A command to run, or an instruction in the imperative. */
const remedy = /`bellwether \w+|\b([Cc]opy|[Dd]elete|[Gg]ive|[Rr]emove|[Rr]epair|[Aa]dd|forget) /;
const deadlineMs = 60_000;

let disk: BadDisk;
let used: UsedCluster;

/** Chooses the file and its page. Returns a reason instead if this folder has no such case. */
function targetOf({ title, file, fault, page }: Case): (Target & { name: string }) | string {
  const prng = prngFor(title);
  const names = globSync(file, { cwd: used.intact }).sort();
  const hasOlder = (name: string): boolean =>
    existsSync(join(used.older, name)) &&
    !readFileSync(join(used.older, name)).equals(readFileSync(join(used.intact, name)));
  const fitting = fault === 'a stale copy' ? names.filter(hasOlder) : names;
  expect(names, 'such files').not.toEqual([]);
  if (fitting.length === 0) return 'the file has never changed';
  const name = prng.pick(fitting);
  const path = join(used.cluster.node(victim).data, name);
  // The rest of a file may be preallocated, and a fault there would show nothing.
  const usedBytes = readFileSync(path).findLastIndex((byte) => byte !== 0) + 1;
  if (usedBytes === 0 && (pageFaults.includes(fault) || fault === 'a cut')) return 'it is empty';
  const start = 4096 * prng.int(Math.max(1, Math.ceil(usedBytes / 4096)));
  const pages = page ? pagesOf(path).filter(({ kind }) => kind === page) : [];
  if (page && pages.length === 0) return 'the file has no such page';
  const range = page ? prng.pick(pages) : { start, end: Math.min(start + 4096, usedBytes) };
  return { name, path, range, older: join(used.older, name), prng, disk };
}

/** SQLite does not say in which of a database's files it has failed. */
const shownName = (name: string): string => basename(name).replace(/-(wal|shm)$/, '');

const wholeKeys = (data: string): Set<string> => embeddedBlocks(join(data, 'content')).wholeKeys();

async function incidentNaming(name: string): Promise<string | null> {
  const url = `${used.cluster.node(victim).url}/status`;
  const page = await getJson<{ incidents: { text: string }[] }>(url);
  return page?.incidents.find(({ text }) => text.includes(shownName(name)))?.text ?? null;
}

/** Throws unless the agent does all that it did before. Needs the content store. */
async function useEverything(): Promise<void> {
  const { cluster, rows } = used;
  await call(cluster, 'PUT /v1/index/peer_lists/after?timeoutMs=2000', { text: 'after' });
  for (const row of rows) await call(cluster, `GET ${row}`);
  await call(cluster, 'POST /v1/content?name=new&min=2&wait=true&waitMs=5000', bytesOf(0, 99_999));
  await call(cluster, 'POST /v1/tokens', { role: 'worker' });
  for (const request of [historyRequest, 'GET /v1/events', 'GET /v1/audit'])
    await call(cluster, request);
  for (const word of ['heron1', 'heron3']) expect(await searchFor(cluster, word), word).toBe(true);
}

/** Has the agent collect and read all its copies, and returns the pins that count as copies. */
async function verifiedPins(): Promise<string[]> {
  const { cluster, pins } = used;
  const { nodes } = await call(cluster, `POST /v1/gc?node=${victim}`);
  expect(nodes).toMatchObject([{ ok: true }]);
  const verify = async (cid: string): Promise<string[]> => {
    const answer = await call(cluster, `POST /v1/pins/${cid}/verify`);
    return answer.nodes.find(({ node }: { node: string }) => node === victim).ok ? [cid] : [];
  };
  return (await Promise.all(pins.map(({ cid }) => verify(cid)))).flat();
}

/** Returns how the case has ended, or throws what is still wrong. */
async function outcomeOf(name: string): Promise<string> {
  const { cluster, pins } = used;
  const node = cluster.node(victim);
  if (!node.running()) {
    const lines = readFileSync(node.logFile, 'utf8').split('\n');
    // The log is written through a pipe, which may not be empty yet.
    expect(lines.at(-2)).toMatch(/^--- ended: [1-9]/);
    return `refused: ${lines.findLast((line) => line.startsWith('bellwether'))}`;
  }
  const incident = await incidentNaming(name);
  if (incident !== null && !incident.includes('is fetched again')) return `incident: ${incident}`;
  const verified = await verifiedPins();
  const whole = wholeKeys(node.data);
  for (const { cid, keys, isShared } of pins) {
    const isWhole = keys.every((key) => whole.has(key));
    if (isShared || incident === null) expect(isWhole, `${cid} is whole`).toBe(true);
    if (isShared || incident === null) expect(verified).toContain(cid);
    else if (!isWhole) expect(verified).not.toContain(cid);
  }
  await useEverything();
  return verified.length === pins.length ? 'healed' : `incident: ${incident}`;
}

/** The stored blocks whose bytes the fault has not touched, in rows or files. */
function untouchedKeys(name: string): string[] {
  const { data } = used.cluster.node(victim);
  const intact = embeddedBlocks(join(used.intact, 'content'));
  const needed = used.pins.flatMap(({ keys }) => keys);
  // Which rows survive a fault in their own files is judged page by page, in another test.
  if (name.includes('blocks.sqlite')) return needed.filter((key) => existsSync(intact.pathOf(key)));
  return needed.filter(
    (key) => join(data, name) !== embeddedBlocks(join(data, 'content')).pathOf(key),
  );
}

async function runCase(one: Case, { skip }: TestContext): Promise<void> {
  await used.reset();
  const target = targetOf(one);
  if (typeof target === 'string') return skip(target);
  faults[one.fault](target);
  const { cluster } = used;
  for (const name of [victim, peer]) cluster.start(name);
  let wrong: unknown = null;
  const ask = (): Promise<string | null> =>
    outcomeOf(target.name).catch((thrown: unknown) => {
      wrong = thrown;
      return null;
    });
  const seen = async () => [`${wrong}`, await incidentNaming('')];
  const outcome = await until('it heals or says why not', ask, { deadlineMs, everyMs: 200, seen });
  console.log(`${one.title}: ${outcome}`);
  if (outcome !== 'healed') {
    expect(outcome).toContain(shownName(target.name));
    expect(outcome).toMatch(remedy);
  }
  await used.endAll('SIGKILL');
  if (existsSync(target.path)) chmodSync(target.path, 0o600);
  const { data } = cluster.node(victim);
  const isRowFile = target.name.includes('blocks.sqlite');
  const stored = embeddedBlocks(join(data, 'content'));
  const kept = isRowFile ? new Set(stored.fileKeys()) : wholeKeys(data);
  expect(untouchedKeys(target.name).filter((key) => !kept.has(key))).toEqual([]);
}

/** Declares a test for each case. */
export function sweep(chosen: readonly Case[]): void {
  beforeAll(async () => {
    disk = createBadDisk();
    used = await createUsedCluster(disk);
  });
  afterAll(async () => {
    await used?.cluster.stop();
    disk.close();
  });

  test('the sweep knows every kind of file in a data folder', () => {
    const isFile = (name: string): boolean => statSync(join(used.intact, name)).isFile();
    const known = new Set(globSync(fileKinds, { cwd: used.intact }));
    const all = globSync('**', { cwd: used.intact }).filter(isFile);
    // The kill may have left a temporary file.
    expect(all.filter((name) => !known.has(name) && !/\btmp\b/.test(name))).toEqual([]);
  });

  for (const one of chosen) test(one.title, (context) => runCase(one, context));
}
