/**
 * Clients that read, write, remove, move and compare-and-set the files of one name through all
 * nodes, and record their calls. Each group of paths has two in a sharded folder and one in a small
 * folder. An edit without a certain answer is repeated with the same idempotency key.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { until } from '../e2e/ask.ts';
import { carOf, cidOfFile, filesOfTar, wideFiles } from '../e2e/folders.ts';
import { type Answer, carType, type Sending, send } from '../e2e/requests.ts';
import type { ClientDeps } from './clients.ts';
import { type ChaosNode, type Cluster, machineMs } from './cluster.ts';
import type { EditOutcome, FileCall, FileEdit, Values } from './file-linearizability.ts';
import { filePlants } from './plants.ts';

const namePath = '/v1/names/chaos';
const clientsMax = 6;
const groupsInUse = 2;
/** Each unknown edit doubles the search, so a group with this many is only read from then on. */
const unknownMax = 6;
/** So many edits are acknowledged after the faults, while delayed ones may still arrive. */
const calmEdits = 30;
const triesMax = 4;
const timeoutMs = 3000;
const answerMsMax = 4000;
const pauseMsMax = 60;
const settleMsMax = 90_000;
/** A file of several blocks takes another way to the holders than a small one. */
const largeBytes = 1_100_000;
const liarsGroup = 'lied-files';
const untouched = wideFiles('wide', 'untouched');

export interface FileClients {
  readonly history: readonly FileCall[];
  /** Answers by what they said. */
  readonly counts: ReadonlyMap<string, number>;
  /** Lies recorded so far. */
  lies(): number;
  /** Waits until further edits are acknowledged. Rejects with a finding. */
  goOn(): Promise<void>;
  stop(): Promise<void>;
  /** Edits and reads everything through each node of the healed cluster. Rejects with a finding. */
  readBack(): Promise<void>;
}

const pathsOf = (group: string): string[] => [`wide/${group}-a`, `wide/${group}-b`, `few/${group}`];
export const bytesOf = (value: string): Buffer =>
  Buffer.from(value.endsWith('-large') ? value.padEnd(largeBytes) : value);

export function valueIn(bytes: Buffer): string {
  const value = bytes.toString().trimEnd().slice(0, 40);
  return bytes.equals(bytesOf(value)) ? value : `${bytes.length} wrong bytes: ${value}`;
}

const ask = (cluster: Cluster, node: ChaosNode, request: string, sending?: Sending) =>
  send({ url: node.url, token: cluster.token(node) }, request, sending);

/** Repeats a request until it succeeds. */
export function insist(cluster: Cluster, node: ChaosNode, request: string, sending?: Sending) {
  let last: Answer | null = null;
  async function attempt(): Promise<Answer | null> {
    last = await ask(cluster, node, request, sending);
    return last.ok ? last : null;
  }
  const seen = async () => last?.text.slice(0, 600);
  return until(`${request} on ${node.name}`, attempt, {
    deadlineMs: settleMsMax,
    everyMs: 200,
    seen,
  });
}

export async function createName(cluster: Cluster): Promise<void> {
  const node = cluster.nodes[0] as ChaosNode;
  const car = { body: await carOf(untouched), headers: { 'content-type': carType } };
  await insist(cluster, node, `POST ${namePath}/content?index=false`, car);
  await insist(cluster, node, `PUT ${namePath}/files/few/first?timeoutMs=60000`, { body: 'first' });
}

async function requestOf(edit: FileEdit): Promise<Sending & { request: string }> {
  const query = `?timeoutMs=${timeoutMs}`;
  if (edit.type === 'move')
    return { request: `POST ${namePath}/files${query}`, body: { changes: [edit] } };
  const url = `${namePath}/files/${edit.path}${query}`;
  if (!('value' in edit)) return { request: `DELETE ${url}` };
  const put = { request: `PUT ${url}`, body: bytesOf(edit.value) };
  if (edit.type === 'write') return put;
  if (edit.expected === null) return { ...put, headers: { 'if-none-match': '*' } };
  return { ...put, headers: { 'if-match': `"${await cidOfFile(bytesOf(edit.expected))}"` } };
}

function outcomeOf({ ok, status, json }: Answer): EditOutcome {
  if (ok) return 'done';
  if (status === 0 || json.code === 'outcome-unknown') return 'unknown';
  return json.code === 'not-found' || 'currentCid' in json ? 'unmet' : 'refused';
}

export function createFileClients({ cluster, prng, plant, focus }: ClientDeps): FileClients {
  const history: FileCall[] = [];
  const counts = new Map<string, number>();
  /** The number of unknown edits in each group that was ever used. */
  const unknown = new Map<string, number>();
  let running = true;
  let made = 0;
  let lied = 0;

  const anyNode = (): ChaosNode => (prng.chance(0.5) ? focus() : null) ?? prng.pick(cluster.nodes);
  const count = (what: string): void => void counts.set(what, (counts.get(what) ?? 0) + 1);
  const newValue = (): string => `v${++made}${prng.chance(0.02) ? '-large' : ''}`;

  function anyGroup(): string {
    const usable = [...unknown].filter(([, edits]) => edits < unknownMax).map(([group]) => group);
    if (usable.length >= groupsInUse) return prng.pick(usable);
    const group = `files-${unknown.size + 1}`;
    unknown.set(group, 0);
    return group;
  }

  /** Reads all paths of the group in one version of the name; null if a request fails. */
  async function read(client: string, group: string, node = anyNode()): Promise<Values | null> {
    const get = (path: string) => ask(cluster, node, `GET ${path}`, { deadlineMs: answerMsMax });
    const startMs = machineMs();
    const name = await get(`${namePath}?timeoutMs=${timeoutMs}`);
    const endMs = machineMs();
    if (!name.ok) return null;
    const found: Record<string, string> = {};
    for (const path of pathsOf(group)) {
      const file = await get(`/v1/content/${name.json.cid}/${path}`);
      if (file.ok) found[path] = valueIn(file.bytes);
      else if (file.status !== 404) return null;
    }
    count('files read');
    history.push({ client, group, startMs, endMs, found });
    return found;
  }

  /** Sends the edit, and returns the calls to record for it. */
  async function perform(client: string, group: string, edit: FileEdit): Promise<FileCall[]> {
    const { request, body, headers } = await requestOf(edit);
    const keyed = { ...headers, 'idempotency-key': randomUUID() };
    const sending = { body, headers: keyed, deadlineMs: answerMsMax };
    const call = { client, group, edit, startMs: machineMs() };
    const calls: FileCall[] = [];
    for (let attempt = 1; attempt <= triesMax; attempt++) {
      const answer = await ask(cluster, anyNode(), request, sending);
      const outcome = outcomeOf(answer);
      const ended = { ...call, endMs: machineMs(), outcome };
      count(`edit ${answer.ok ? 'done' : (answer.json.code ?? 'without answer')}`);
      // After an unknown attempt an error settles nothing: that attempt may still be under way.
      if (outcome === 'done' || (attempt === 1 && outcome !== 'unknown')) return [...calls, ended];
      if (outcome === 'unmet') calls.push(ended);
      if (!running || prng.chance(0.1)) break;
      await wait(prng.int(200));
    }
    if (unknown.has(group)) unknown.set(group, (unknown.get(group) ?? 0) + 1);
    return [...calls, { ...call, endMs: machineMs(), outcome: 'unknown' }];
  }

  function choose(group: string, seen: Values): FileEdit {
    const [path = '', other = ''] = prng.shuffle(pathsOf(group));
    const choice = prng.int(10);
    if (choice < 4) return { type: 'write', path, value: newValue() };
    if (choice < 7) return { type: 'cas', path, value: newValue(), expected: seen[path] ?? null };
    return choice < 9 ? { type: 'move', from: path, to: other } : { type: 'remove', path };
  }

  async function client(name: string): Promise<void> {
    while (running) {
      const group = anyGroup();
      const seen = prng.chance(0.7) ? await read(name, group) : null;
      history.push(...(await perform(name, group, choose(group, seen ?? {}))));
      // Now and then an old group is read, in which a failed edit may have landed since.
      if (prng.chance(0.1)) await read(name, prng.pick([...unknown.keys()]));
      await wait(prng.int(pauseMsMax));
    }
  }

  /** Writes one path twice, reads it after each write, and falsifies one of those calls. */
  async function lie(group: string): Promise<boolean> {
    const client = 'liar';
    const write = (): FileEdit => ({ type: 'write', path: `few/${group}`, value: `v${++made}` });
    async function isWritten(edit: FileEdit, recorded: EditOutcome | null): Promise<boolean> {
      const calls = await perform(client, group, edit);
      const isDone = calls.some((call) => 'edit' in call && call.outcome === 'done');
      if (!isDone) history.push(...calls);
      else if (recorded) history.push(...calls.map((call) => ({ ...call, outcome: recorded })));
      return isDone;
    }
    const first = write();
    if (!(await isWritten(first, plant === 'doubled-edit' ? 'unknown' : 'done'))) return false;
    const found = await read(client, group);
    if (found === null) return false;
    if (!(await isWritten(write(), plant === 'refused-edit' ? 'refused' : 'done'))) return false;
    const now = { client, group, startMs: machineMs(), endMs: machineMs() };
    if (plant === 'stale-file') history.push({ ...now, found });
    if (plant === 'lost-edit') history.push({ ...now, edit: write(), outcome: 'done' });
    if (plant === 'doubled-edit' && !(await isWritten(first, null))) return false;
    return (await read(client, group)) !== null;
  }

  async function liar(): Promise<void> {
    for (let turn = 1; running; turn++) {
      if (await lie(`${liarsGroup}-${turn}`)) lied += 1;
      await wait(prng.int(pauseMsMax));
    }
  }

  async function editOn(node: ChaosNode): Promise<void> {
    if (!node.name.startsWith('leecher'))
      await insist(cluster, node, `PUT ${namePath}/files/last/${node.name}`, { body: node.name });
  }

  async function readAllOn(node: ChaosNode): Promise<void> {
    for (const group of unknown.keys()) {
      const attempt = () => read(`the last read on ${node.name}`, group, node);
      await until(`${node.name} reads ${group}`, attempt, { deadlineMs: settleMsMax });
    }
    const { bytes } = await insist(cluster, node, 'GET /v1/content/@chaos');
    const stored = [...(await filesOfTar(bytes))].filter(([path]) => path.includes('/untouched-'));
    if (!isDeepStrictEqual(new Map(stored), untouched))
      throw new Error(`not so: ${node.name} reads the files that no client has touched`);
  }

  const lanes = Array.from({ length: clientsMax }, (_, i) => client(`editor-${i + 1}`));
  if (filePlants.some((one) => one === plant)) lanes.push(liar());
  return {
    history,
    counts,
    lies: () => lied,
    goOn: async () => {
      const done = (): number => counts.get('edit done') ?? 0;
      const wanted = done() + calmEdits;
      const seen = async () => Object.fromEntries(counts);
      await until('edits are acknowledged', () => done() >= wanted || null, {
        deadlineMs: settleMsMax,
        seen,
      });
    },
    stop: async () => {
      running = false;
      await Promise.all(lanes);
    },
    readBack: async () => {
      await Promise.all(cluster.nodes.map(editOn));
      await Promise.all(cluster.nodes.map(readAllOn));
    },
  };
}
