/**
 * Clients that put, delete and list the objects of one bucket through all S3 ports, with and without
 * conditions, and record their calls as the file clients do. One listing reads a whole group.
 */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../e2e/ask.ts';
import { type S3Answer, type S3Key, sendS3, uploadInParts, xmlTexts } from '../e2e/s3-requests.ts';
import type { ClientDeps } from './clients.ts';
import { type ChaosNode, machineMs } from './cluster.ts';
import { bytesOf, type FileClients, insist, valueIn } from './file-clients.ts';
import type { EditOutcome, FileCall, FileEdit, Values } from './file-linearizability.ts';

const bucket = '/objects';
const clientsMax = 2;
/** Each unknown edit doubles the search, so a group with this many is only read from then on. */
const unknownMax = 6;
const calmEdits = 10;
const deadlineMs = 4000;
const pauseMsMax = 100;
const settling = { deadlineMs: 90_000, everyMs: 200 };

/** The last is alone in its folder, which goes and comes with it. */
const pathsOf = (group: string): string[] => [`${group}/a`, `${group}/b`, `${group}/inner/c`];

function etagOf(value: string): string {
  const md5 = hash('md5', bytesOf(value), 'buffer');
  return value.endsWith('-parts') ? `"${hash('md5', md5)}-1"` : `"${md5.toString('hex')}"`;
}

function outcomeOf({ ok, status, json, text }: S3Answer): EditOutcome {
  if (ok) return 'done';
  if (status === 0 || /may (still|have)/.test(text)) return 'unknown';
  return status === 412 || json.code === 'NoSuchKey' ? 'unmet' : 'refused';
}

export async function createS3Clients({
  cluster,
  prng,
}: ClientDeps): Promise<Omit<FileClients, 'lies'>> {
  const endpoints = cluster.nodes.filter(({ name }) => /^(master|worker)/.test(name));
  const first = endpoints[0] as ChaosNode;
  const body = { scope: 'write', s3: true };
  const key = (await insist(cluster, first, 'POST /v1/api-tokens', { body }))
    .json as unknown as S3Key;
  const targetOf = ({ s3Url }: ChaosNode) => ({ url: s3Url, key });
  const isMade = async () =>
    [200, 409].includes((await sendS3(targetOf(first), `PUT ${bucket}`)).status);
  await until('the bucket is made', async () => (await isMade()) || null, settling);

  const history: FileCall[] = [];
  const counts = new Map<string, number>();
  const valuesByEtag = new Map<string, string>();
  const groups = [{ name: 'objects-1', unknown: 0 }];
  const count = (what: string): void => void counts.set(what, (counts.get(what) ?? 0) + 1);
  let running = true;

  function newValue(): string {
    const value = `v${valuesByEtag.size}${prng.chance(0.1) ? prng.pick(['-large', '-parts']) : ''}`;
    valuesByEtag.set(etagOf(value), value);
    return value;
  }

  async function read(client: string, group: string, node: ChaosNode): Promise<Values | null> {
    const startMs = machineMs();
    const request = `GET ${bucket}?list-type=2&prefix=${group}%2F`;
    const listed = await sendS3(targetOf(node), request, { deadlineMs });
    if (!listed.ok) return null;
    const values = xmlTexts(listed, 'ETag').map((etag) => valuesByEtag.get(etag) ?? etag);
    const found = Object.fromEntries(
      xmlTexts(listed, 'Key').map((path, at) => [path, `${values[at]}`]),
    );
    count('objects read');
    history.push({ client, group, startMs, endMs: machineMs(), found });
    return found;
  }

  function send(edit: Extract<FileEdit, { path: string }>): Promise<S3Answer> {
    const target = targetOf(prng.pick(endpoints));
    const path = `${bucket}/${edit.path}`;
    if (!('value' in edit)) return sendS3(target, `DELETE ${path}`, { deadlineMs });
    const headers: Record<string, string> = {};
    if (edit.type === 'cas' && edit.expected === null) headers['if-none-match'] = '*';
    if (edit.type === 'cas' && edit.expected !== null) headers['if-match'] = etagOf(edit.expected);
    const bytes = bytesOf(edit.value);
    return edit.value.endsWith('-parts')
      ? uploadInParts(target, path, [bytes], { headers, deadlineMs })
      : sendS3(target, `PUT ${path}`, { body: bytes, headers, deadlineMs });
  }

  function choose(group: string, seen: Values): Extract<FileEdit, { path: string }> {
    const path = prng.pick(pathsOf(group));
    const choice = prng.int(10);
    if (choice < 4) return { type: 'write', path, value: newValue() };
    if (choice < 7) return { type: 'cas', path, value: newValue(), expected: seen[path] ?? null };
    return { type: 'delete', path };
  }

  async function client(name: string): Promise<void> {
    while (running) {
      if (groups.every(({ unknown }) => unknown >= unknownMax))
        groups.push({ name: `objects-${groups.length + 1}`, unknown: 0 });
      const group = groups.at(-1) as (typeof groups)[number];
      const edit = choose(group.name, (await read(name, group.name, prng.pick(endpoints))) ?? {});
      const startMs = machineMs();
      const answer = await send(edit);
      const outcome = /ECONNREFUSED/.test(answer.text) ? 'refused' : outcomeOf(answer);
      count(`object ${answer.ok ? 'done' : (answer.json.code ?? 'without answer')}`);
      if (outcome === 'unknown') group.unknown += 1;
      history.push({ client: name, group: group.name, edit, startMs, endMs: machineMs(), outcome });
      await wait(prng.int(pauseMsMax));
    }
  }

  async function readAllOn(node: ChaosNode): Promise<void> {
    for (const { name } of groups) {
      const attempt = () => read(`the last read on ${node.name}`, name, node);
      for (const path of Object.keys(
        await until(`${node.name} lists ${name}`, attempt, settling),
      )) {
        const { bytes, headers } = await sendS3(targetOf(node), `GET ${bucket}/${path}`);
        if (etagOf(valueIn(bytes)) !== headers.etag)
          throw new Error(`not so: ${node.name} reads the bytes of ${path}: ${valueIn(bytes)}`);
      }
    }
  }

  const lanes = Array.from({ length: clientsMax }, (_, i) => client(`s3-${i + 1}`));
  return {
    history,
    counts,
    goOn: async () => {
      const done = (): number => counts.get('object done') ?? 0;
      const wanted = done() + calmEdits;
      const seen = async () => Object.fromEntries(counts);
      await until('objects are acknowledged', () => done() >= wanted || null, {
        ...settling,
        seen,
      });
    },
    stop: async () => {
      running = false;
      await Promise.all(lanes);
    },
    readBack: async () => void (await Promise.all(endpoints.map(readAllOn))),
  };
}
