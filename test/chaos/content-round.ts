/**
 * One round of the content profile. Folders that share blocks are added, added again and removed on
 * mixed engines, and a name with a sharded folder is edited, while agents and kubos are killed and
 * stores are damaged. The judge reads the rows and block files of every store, and never the status.
 *
 * Damage is dealt only where every affected pin has two whole allocated copies. A trim leaves two
 * re-hashed ones, so a sound cluster loses nothing.
 *
 * The profile `drains` has drains in place of damage, because a drain can't know of unnoticed damage.
 */

import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { CID } from 'multiformats/cid';
import { code as rawCode } from 'multiformats/codecs/raw';
import { createPrng } from '#base/prng.ts';
import { stepsMax } from '#cluster/catalog/names/names.ts';
import { createDaemonCluster } from '../daemons/daemon-cluster.ts';
import { getJson, until } from '../e2e/ask.ts';
import { cidOfFile, filesOfTar, tarOf, wideFiles } from '../e2e/folders.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { blocksOf, keyOf, storedBlocks } from '../e2e/stored-blocks.ts';
import type { EndRecord } from './acting.ts';
import { judgeLeaders } from './checker.ts';
import { machineMs } from './cluster.ts';
import { createFolders, type Folder } from './content-folders.ts';
import { createPredictions } from './predictions.ts';
import type { Round, RoundResult } from './round.ts';
import { sh } from './shell.ts';

const engines = {
  'master-1': 'embedded',
  'master-2': 'kubo',
  'worker-1': 'embedded',
  'worker-2': 'kubo',
} as const;
type Name = keyof typeof engines;
const names = Object.keys(engines) as Name[];
const keptMax = 8;
/** A long round makes more undo points than a name keeps. */
const undoPointsJudged = 4;
const burstFiles = 64;
/** Large enough that its copies take longer than a kill. */
const freshBytes = 16_000_000;
/** An agent may write into a wiped store for a moment. */
const wipeNoticedMs = 30_000;
const drainEditors = 3;
const minUsual = 2;
const settleMsMax = 150_000;
/** Overwrites that are less than a second apart count as one step. */
const stepGapMs = 1100;

interface Stored {
  readonly blocks: readonly CID[];
  readonly min: number;
}

interface Kept extends Stored {
  readonly folder: Folder;
}

interface Counted {
  readonly replication: { readonly underReplicated: number } | null;
}

interface Allocated {
  readonly allocations: readonly string[];
  readonly copies: readonly { peerId: string; node: Name }[];
}

const round = JSON.parse(process.argv[2] ?? '{}') as Round;
const prng = createPrng(round.seed);
await sh('ip', 'link', 'set', 'lo', 'up');
process.env.TMPDIR = round.dir;
const cluster = await createDaemonCluster({
  names,
  workersMayLead: true,
  engine: 'kubo',
  daemonsOf: (name) => (engines[name as Name] === 'kubo' ? {} : { ipfs: { mode: 'off' } }),
  contentOf: (name) => ({ engine: engines[name as Name], scrubPeriodMs: 30_000 }),
  more: { index: { embedder: 'none' } },
});
const storeOf = (name: Name) => stores[names.indexOf(name)] as (typeof stores)[number];
const stores = names.map((name) => storedBlocks(cluster.node(name).data, engines[name]));
const folders = createFolders(prng.fork());
/** Acknowledged adds that nobody has tried to remove since. */
const kept = new Map<string, Kept>();
/** Acknowledged removals that nobody has tried to add since. */
const removed = new Map<string, Kept>();
/** Acknowledged adds of bursts. They are never removed or damaged on purpose. */
const smallFiles: CID[] = [];
const firstFiles = wideFiles('wide', 'edited');
/** The files of the edited name: the bytes, null if removed, or no entry if that is uncertain. */
const editedFiles = new Map<string, Buffer | null>(firstFiles);
/** The name's state after the last edit; null if that edit has failed, so that it is uncertain. */
let editedState: [string, Stored] | null = null;
/** The states before acknowledged removals from the name, which must stay for a day. */
const undoPoints = new Map<string, Stored>();
let wasRemoval = false;
const findings: string[] = [];
const faults: Record<string, number> = {};
const answers: Record<string, number> = {};
let acknowledged = 0;
let wipedMs = -Infinity;
/** The nodes that a fault has stopped, and will start again. */
const stopped = new Set<Name>();
const ends: EndRecord[] = [];

const say = (text: string) => process.stderr.write(`  ${new Date().toISOString()} ${text}\n`);
const isWhole = (name: Name, { blocks }: Stored): boolean => blocks.every(storeOf(name).has);
const keptAndEdited = (): [string, Stored][] => [
  ...kept,
  ...undoPoints,
  ...(editedState ? [editedState] : []),
];
const anyRunning = (): Name => prng.pick(names.filter((name) => cluster.node(name).running()));

function count(counts: Record<string, number>, key: string): void {
  counts[key] = (counts[key] ?? 0) + 1;
}

/** The answer's body, or null if the request failed. */
async function call(
  method: string,
  path: string,
  body?: { type: string; data: Buffer | string },
  name = anyRunning(),
) {
  const answer = await fetch(`${cluster.node(name).url}${path}`, {
    method,
    headers: {
      authorization: `Bearer ${cluster.token(name)}`,
      ...(body && { 'content-type': body.type }),
    },
    body: body?.data ?? null,
    signal: AbortSignal.timeout(60_000),
  })
    .then(async (response) => ({ status: response.status, text: await response.text() }))
    .catch(() => ({ status: 0, text: '' }));
  count(answers, `${method} ${answer.status}`);
  if (answer.status === 500) findings.push(`${method} ${path} on ${name}: ${answer.text}`);
  return answer.status >= 200 && answer.status < 300 ? answer.text : null;
}

async function add(folder: Folder, min = minUsual): Promise<boolean> {
  for (const [cid, one] of removed) if (one.folder === folder) removed.delete(cid);
  const query = `name=folder&min=${min}&max=${min + prng.int(3)}`;
  const data = await folder.tar();
  const text = await call('POST', `/v1/content?${query}`, { type: 'application/x-tar', data });
  if (text === null) return false;
  acknowledged += 1;
  const { cid } = JSON.parse(text) as { cid: string };
  const blocks = blocksOf(cid, stores);
  if (blocks === null) findings.push(`lost: the add of ${cid} was acknowledged without its blocks`);
  else kept.set(cid, { folder, blocks, min });
  return true;
}

/** Adds that share batches and log entries. */
async function addBurst(): Promise<void> {
  const name = anyRunning();
  const addOne = async (): Promise<void> => {
    const body = { type: 'application/octet-stream', data: prng.hex(500) };
    const text = await call('POST', '/v1/content?name=f&min=2&max=2&index=false', body, name);
    if (text === null) return;
    acknowledged += 1;
    smallFiles.push(CID.parse((JSON.parse(text) as { cid: string }).cid));
  };
  await Promise.all(Array.from({ length: burstFiles }, addOne));
}

/** Sends an edit of the name, and notes the blocks of the state that it answers with. */
async function edit(
  method: string,
  path: string,
  body?: Parameters<typeof call>[2],
): Promise<boolean> {
  editedState = null;
  const text = await call(method, `/v1/names/edited/files/${path}?timeoutMs=30000`, body);
  if (text === null) return false;
  acknowledged += 1;
  const { cid } = JSON.parse(text) as { cid: string };
  const blocks = blocksOf(cid, stores);
  if (blocks === null)
    findings.push(`lost: the edit to ${cid} was acknowledged without its blocks`);
  else editedState = [cid, { blocks, min: minUsual }];
  return true;
}

/** The CIDs in the name's history, or null if the request failed. */
async function historyOfName(): Promise<string[] | null> {
  const text = await call('GET', '/v1/names/edited/history');
  if (text === null) return null;
  return (JSON.parse(text) as { versions: { cid: string }[] }).versions.map(({ cid }) => cid);
}

/** Writes a new file into the name's sharded folder, or removes one. */
async function editFile(): Promise<boolean> {
  const [old, oldData] = prng.pick([...editedFiles]);
  const isRemoval = oldData !== null && prng.chance(0.3);
  // Removals that follow each other may count as one.
  const undoPoint = isRemoval && !wasRemoval ? editedState : null;
  wasRemoval = isRemoval;
  const path = isRemoval ? old : `wide/${prng.hex(8)}`;
  const data = Buffer.alloc(prng.pick([700, 700, 1_200_000]), path);
  editedFiles.delete(path);
  const body = { type: 'application/octet-stream', data };
  const isDone = await (isRemoval ? edit('DELETE', path) : edit('PUT', path, body));
  if (isDone) editedFiles.set(path, isRemoval ? null : data);
  // An edit without an answer may have come between.
  if (isDone && undoPoint && (await historyOfName())?.includes(undoPoint[0]))
    undoPoints.set(...undoPoint);
  for (const old of [...undoPoints.keys()].slice(0, -undoPointsJudged)) undoPoints.delete(old);
  return isDone;
}

/** The history keeps the states before the last few overwrites anyway, so these push them out. */
async function outlastSteps(): Promise<void> {
  await insist('a file is removed', async () => (await editFile()) && undoPoints.size > 0);
  for (let step = 0; step <= stepsMax + 1; step++) {
    const body = { type: 'application/octet-stream', data: prng.hex(8) };
    await insist('a file is replaced', () => edit('PUT', 'replaced', body));
    await wait(stepGapMs);
  }
}

async function checkUndoPoints(): Promise<void> {
  const listed = await until('the history is read', historyOfName, { deadlineMs: 60_000 });
  for (const cid of undoPoints.keys())
    if (!listed.includes(cid)) findings.push(`lost: the history lacks the undo point ${cid}`);
}

async function checkEditedFiles(name: Name): Promise<void> {
  const response = await fetchAsOwner(`${cluster.node(name).url}/v1/content/${editedState?.[0]}`);
  const files = await filesOfTar(Buffer.from(await response.arrayBuffer()));
  const wrong = [...editedFiles].find(
    ([path, data]) => !isDeepStrictEqual(files.get(path) ?? null, data),
  );
  if (wrong !== undefined) findings.push(`lost: ${name} lacks the last edit of ${wrong[0]}`);
}

async function remove([cid, one]: [string, Kept]): Promise<void> {
  kept.delete(cid);
  if ((await call('DELETE', `/v1/pins/${cid}?confirmMany=true`)) !== null) removed.set(cid, one);
}

/** The kept pins that have fewer than two whole copies on the nodes that they are allocated to. */
async function fragilePins(): Promise<Stored[]> {
  const fragile: Stored[] = [];
  for (const [cid, one] of keptAndEdited()) {
    const pin = await getJson<Allocated>(`${cluster.node(anyRunning()).url}/v1/pins/${cid}`);
    const allocated = pin?.copies.filter(({ peerId }) => pin.allocations.includes(peerId)) ?? [];
    if (allocated.filter(({ node }) => isWhole(node, one)).length < 2) fragile.push(one);
  }
  return fragile;
}

async function areSmallFilesCopied(): Promise<boolean> {
  const status = await getJson<Counted>(`${cluster.node(anyRunning()).url}/status`);
  const copiesOf = (cid: CID): number => stores.filter((store) => store.has(cid)).length;
  return (
    status?.replication?.underReplicated === 0 && smallFiles.every((cid) => copiesOf(cid) >= 2)
  );
}

async function damage(): Promise<void> {
  const fragile = await fragilePins();
  const name = prng.pick(names);
  if (
    fragile.length === 0 &&
    editedState !== null &&
    (await areSmallFilesCopied()) &&
    engines[name] === 'embedded' &&
    prng.chance(0.2)
  ) {
    say(`the store of ${name} is wiped`);
    count(faults, 'store wiped');
    wipedMs = performance.now();
    const folder = join(cluster.node(name).data, 'content', prng.pick(['', 'blocks']));
    return rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  }
  const store = storeOf(name);
  const spared = new Set(fragile.flatMap(({ blocks }) => blocks.map(keyOf)));
  const keys = keptAndEdited()
    .flatMap(([, { blocks }]) => blocks.filter(store.has).map(keyOf))
    .filter((key) => !spared.has(key));
  if (keys.length === 0) return;
  const key = prng.pick(keys);
  const kind = prng.pick(['block corrupted', 'block deleted']);
  say(`${kind} on ${name}`);
  count(faults, kind);
  if (kind === 'block deleted') store.remove(key, { force: true });
  else store.overwrite(key, prng.hex(32));
}

const asJson = (value: object) => ({ type: 'application/json', data: JSON.stringify(value) });

const insistOn = (...request: Parameters<typeof call>): Promise<void> =>
  insist(`${request[0]} ${request[1]}`, async () => (await call(...request)) !== null);

/** Writes small files into the name while `goesOn`, and adds the acknowledged ones to `written`. */
async function keepEditing(written: CID[], goesOn: () => boolean): Promise<void> {
  for (; goesOn(); await wait(prng.int(100))) {
    const path = `wide/${prng.hex(8)}`;
    const data = Buffer.alloc(700, path);
    const cid = CID.parse(await cidOfFile(data));
    const body = { type: 'application/octet-stream', data };
    const text = await call('PUT', `/v1/names/edited/files/${path}?timeoutMs=30000`, body);
    if (text === null) continue;
    acknowledged += 1;
    editedFiles.set(path, data);
    written.push(cid);
  }
}

async function untilDrained(name: Name): Promise<void> {
  const seen = () => call('GET', `/v1/drains/${name}`);
  const isDrained = async () =>
    (JSON.parse((await seen()) ?? '{}').drained === true && !stopped.has(name)) || null;
  await insistOn('PUT', `/v1/drains/${name}`, asJson({ owner: 'chaos', reason: 'new disk' }));
  await until(`${name} is drained`, isDrained, { deadlineMs: settleMsMax, everyMs: 100, seen });
}

function checkCopiesWithout(name: Name, needed: readonly [string, Stored][]): void {
  for (const [what, one] of needed) {
    const holders = names.filter((other) => other !== name && isWhole(other, one));
    if (holders.length < one.min)
      findings.push(`drained too early: without ${name}, ${what} is whole only on [${holders}]`);
  }
}

/** Drains a holder of the name under edits, kills it at "drained", and wipes an embedded store. */
async function drain(): Promise<void> {
  await insist('the name is edited', editFile);
  const name = prng.pick(names.filter((one) => editedState && isWhole(one, editedState[1])));
  const small = smallFiles.map((cid): [string, Stored] => [
    `${cid}`,
    { blocks: [cid], min: minUsual },
  ]);
  const held = [...small, ...kept].filter(([, one]) => isWhole(name, one));
  // The folders of this state will be replaced, and its files stay.
  const written = editedState?.[1].blocks.filter(({ code }) => code === rawCode) ?? [];
  editedState = null;
  let isBusy = true;
  const editors = Array.from({ length: drainEditors }, () => keepEditing(written, () => isBusy));
  say(`${name} is being drained`);
  await untilDrained(name);
  await whileStopped(name, async () => {
    say(`${name} is drained, and taken away`);
    count(faults, 'drained and taken away');
    count(predictions.counts, 'drain');
    checkCopiesWithout(name, [['the name', { blocks: written, min: minUsual }], ...held]);
    if (engines[name] === 'embedded')
      rmSync(join(cluster.node(name).data, 'content'), { recursive: true, maxRetries: 10 });
    isBusy = false;
    await Promise.all(editors);
    await insist(`the name is edited without ${name}`, editFile);
    if (editedState !== null) checkCopiesWithout(name, [editedState]);
  });
  // If the answer to the first request is lost, each repeat gets 404.
  await insist(`${name} is back in service`, async () => {
    if ((await call('DELETE', `/v1/drains/${name}`)) !== null) return true;
    return JSON.parse((await call('GET', `/v1/drains/${name}`)) ?? '{}').draining === false;
  });
}

/** Kills a node at the moment at which it acknowledges new content. Returns whether it did. */
async function loseAnswerer(): Promise<boolean> {
  if (performance.now() - wipedMs < wipeNoticedMs) return false;
  const name = anyRunning();
  const body = { type: 'application/octet-stream', data: randomBytes(freshBytes) };
  const text = await call('POST', '/v1/content?name=fresh', body, name);
  if (text === null || stopped.has(name)) return false;
  acknowledged += 1;
  const { cid } = JSON.parse(text) as { cid: string };
  await whileStopped(name, async () => {
    say(`${name} has just answered, and is lost`);
    count(faults, 'the node that has just answered is lost');
    const others = names.filter((other) => other !== name);
    if (others.every((other) => blocksOf(cid, [storeOf(other)]) === null))
      findings.push(`lost: ${name} acknowledged ${cid}, and no other node has it`);
    await call('DELETE', `/v1/pins/${cid}?confirmMany=true`);
  });
  return true;
}

/** On loopback the copies often outrun a kill. In a pause, only a write that waits gets them. */
async function loseAnswererInPause(): Promise<boolean> {
  await insistOn('PUT', '/v1/pause', asJson({ owner: 'chaos' }));
  const isDone = await loseAnswerer();
  // If the answer to the first request is lost, each repeat gets 404.
  await insist('the cluster is resumed', async () => {
    if ((await call('DELETE', '/v1/pause')) !== null) return true;
    return JSON.parse((await call('GET', '/status')) ?? '{}').paused === null;
  });
  return isDone;
}

async function act(): Promise<void> {
  const kind = prng.int(14);
  if (kept.size >= keptMax || (kind < 2 && kept.size > 2)) await remove(prng.pick([...kept]));
  else if (kind < 3 && removed.size > 0) await add(prng.pick([...removed.values()]).folder);
  else if (kind < 4 && kept.size > 0) await add(prng.pick([...kept.values()]).folder);
  else if (kind < 7) await (round.hasDrains ? drain() : damage());
  else if (kind < 8) await addBurst();
  else if (kind < 10) await add(await folders.next());
  else if (kind < 11) await (prng.chance(0.5) ? loseAnswerer() : loseAnswererInPause());
  else await editFile();
}

/** Kills these agents, and returns what starts them again. */
async function takeAway(some: readonly Name[]): Promise<() => Promise<void>> {
  for (const name of some) stopped.add(name);
  const killed = some.map((name) => cluster.signal(name, 'SIGKILL'));
  for (const name of some) ends.push({ node: name, atMs: machineMs() });
  await Promise.all(killed);
  return async () => {
    for (const name of some) cluster.start(name);
    for (const name of some) stopped.delete(name);
  };
}

async function whileStopped(name: Name, meanwhile: () => Promise<void>): Promise<void> {
  const bringBack = await takeAway([name]);
  await meanwhile();
  await bringBack();
}

/** The files that edits have written while predictions are carried out. */
const writtenMeanwhile: CID[] = [];
const predictions = createPredictions(
  {
    names,
    troubles: [],
    say,
    endpoint: (name) => ({ url: cluster.node(name).url, token: cluster.token(name) }),
    takeAway: (some) => takeAway(some as Name[]),
    watchContent: () => {
      const name: Stored = { blocks: [...writtenMeanwhile], min: minUsual };
      const all: [string, Stored][] = [['the name', name], ...kept];
      return (left) =>
        all.flatMap(([what, one]) => (left.some((node) => isWhole(node as Name, one)) ? [] : what));
    },
  },
  createPrng(round.seed + 5),
);

/** The name is edited meanwhile, so that a prediction may take its newest holders away. */
async function predictUnderEdits(count: number): Promise<void> {
  let isBusy = true;
  editedState = null;
  const editing = keepEditing(writtenMeanwhile, () => isBusy);
  await predictions.carryOutSome(count).finally(() => {
    isBusy = false;
  });
  await editing;
}

async function kill(): Promise<void> {
  const name = prng.pick(names);
  const kubo = engines[name] === 'kubo' && prng.chance(0.5) && (await cluster.daemon(name, 'ipfs'));
  if (stopped.has(name)) return;
  say(`${kubo ? 'the kubo of ' : ''}${name} is killed`);
  count(faults, kubo ? 'kubo killed' : 'agent killed');
  if (kubo) return void (kubo.pid !== null && process.kill(kubo.pid, 'SIGKILL'));
  await whileStopped(name, () => wait(prng.range(500, 12_000)));
}

/** A block may move between two stores while they are read, so a loss must be seen twice. */
function checkNothingIsLost(): void {
  const isNowhere = (block: CID): boolean => !stores.some((store) => store.has(block));
  for (const [cid, { blocks }] of keptAndEdited()) {
    const lost = blocks.filter(isNowhere).filter(isNowhere);
    if (lost.length === 0) continue;
    findings.push(`lost: no store has block ${lost[0]} of ${cid}`);
    kept.delete(cid);
  }
  const [small] = smallFiles.filter(isNowhere).filter(isNowhere);
  if (small !== undefined) findings.push(`lost: no store has the small file ${small}`);
}

/** Why the stores are not as they should be at rest, or null. */
function unrest(): string | null {
  for (const [cid, one] of keptAndEdited()) {
    const holders = names.filter((name) => isWhole(name, one));
    if (holders.length < one.min) return `short: ${cid} is whole only on [${holders}]`;
  }
  const short = smallFiles.find((cid) => stores.filter((store) => store.has(cid)).length < 2);
  if (short !== undefined) return `short: the small file ${short} has one copy`;
  for (const [cid, { blocks }] of removed) {
    const holder = names.find((name) => blocks.slice(0, 1).some(storeOf(name).has));
    if (holder && engines[holder] === 'embedded') return `not collected: ${cid} on ${holder}`;
  }
  return null;
}

async function insist(what: string, succeeds: () => Promise<boolean>): Promise<void> {
  await until(what, async () => (await succeeds()) || null, { deadlineMs: 60_000, everyMs: 500 });
}

const addEverywhere = (folder: Folder): Promise<void> =>
  insist('a folder is added for every node', () => add(folder, names.length));

async function comeToRest(): Promise<void> {
  const isAtRest = (): true | null => {
    checkNothingIsLost();
    return findings.length > 0 || unrest() === null || null;
  };
  const seen = async () => unrest();
  await until('the stores come to rest', isAtRest, { deadlineMs: settleMsMax, everyMs: 500, seen });
}

async function play(): Promise<number> {
  cluster.startAll();
  await cluster.leader();
  for (const name of names) if (engines[name] === 'kubo') await cluster.runs(name, 'ipfs');
  const tar = { type: 'application/x-tar', data: await tarOf(firstFiles) };
  await insist('the name is made', () => edit('PUT', '', tar));
  // A spare copy would hide a drain that ends too early.
  if (round.hasDrains)
    await insistOn('PUT', '/v1/pins/@edited', asJson({ min: minUsual, max: minUsual }));
  const endMs = performance.now() + round.seconds * 1000;
  const goesOn = (): boolean => performance.now() < endMs && findings.length === 0;
  const killing = (async () => {
    for (await wait(8000); goesOn(); await wait(prng.range(4000, 16_000))) await kill();
  })();
  let operations = 0;
  for (; goesOn(); await wait(prng.range(200, 1500))) {
    await act();
    checkNothingIsLost();
    operations += 1;
  }
  await killing;
  if (round.predictions) await predictUnderEdits(round.predictions);
  await insist('a node is lost at its answer', loseAnswererInPause);
  // With two copies, the adder's and one in kubo would hide a fault of the embedded fetch.
  await addEverywhere(await folders.next({ hasTwoCodecs: true }));
  const base = await folders.next({ hasTwoCodecs: true, isWide: true });
  await addEverywhere(base);
  await addEverywhere(base.nextVersion());
  await addBurst();
  await outlastSteps();
  await comeToRest();
  await checkUndoPoints();
  for (const name of names) await checkEditedFiles(name);
  // The blocks that the two versions share must outlive the first.
  for (const entry of kept) if (entry[1].folder === base) await remove(entry);
  await comeToRest();
  return operations;
}

const operations = await play().catch((thrown: Error) => {
  findings.push(thrown.message);
  return 0;
});
for (const { name, logFile } of cluster.nodes) {
  const log = readFileSync(logFile, 'utf8');
  if (/^--- ended: (?!SIGKILL)/m.test(log)) findings.push(`${name} ended unexpectedly`);
  // No fault changes rows of the table. An agent rebuilds it, which would hide the bug that did.
  if (/the links of block \w+ are wrong/.test(log)) findings.push(`wrong links: on ${name}`);
  writeFileSync(join(round.dir, `${name}.log`), log);
}
const leaders = judgeLeaders(cluster.nodes, ends);
findings.push(...leaders.findings);
const counts = {
  faults,
  predictions: predictions.counts,
  answers,
  operations,
  acknowledged,
  ...leaders.counts,
};
const result: RoundResult = { seed: round.seed, findings, nodes: names, ...counts };
// The round has a process namespace of its own, so its agents and kubos end with it.
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit(0);
