/** kubo's `pin ls` and `refs local`, which list the cluster's pins, or the blocks below them. */
import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { parseCid, rawCode } from '#content/ipld/cid-text.ts';
import { edgesBelow, noteSeen, type Seen, seenKey } from '#content/ipld/dag-edges.ts';
import type { Agent } from '../../agent.ts';
import {
  commaSeparated,
  joinShortTexts,
  jsonHeaders,
  mapItems,
  sendLines,
  sendPieces,
} from '../streams.ts';
import { findPin, type ListedPin, listedPins } from '../users-pins.ts';
import { type KuboCall, type RpcCommand, some } from './command.ts';
import { admitWalk } from './dags.ts';
import { immutablePath, startOf, targetOf } from './paths.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

interface Row {
  readonly Cid: string;
  readonly Type: string;
  readonly Name: string;
}

const notPinned = (path: string): AgentError =>
  new AgentError('not-found', `path '${path}' is not pinned`);

const rowOf = ({ given, isDirect, name }: ListedPin): Row => ({
  Cid: given,
  Type: isDirect ? 'direct' : 'recursive',
  Name: name,
});

async function* pinRows({ pinset }: Deps, { args, options }: KuboCall): AsyncGenerator<Row> {
  const type = options.text('type') ?? 'all';
  const hasType = (row: Row): boolean => type === 'all' || type === row.Type;
  for (const path of args) {
    const pin = await findPin(pinset.pins, await immutablePath(pinset, path));
    if (pin === null || !hasType(rowOf(pin))) throw notPinned(path);
    yield rowOf(pin);
  }
  if (args.length > 0) return;
  const part = options.text('name') ?? '';
  for await (const row of mapItems(listedPins(pinset.pins), rowOf))
    if (hasType(row) && row.Name.includes(part)) yield row;
}

/** The blocks below the pins that are no pins themselves. A pin without a copy has none yet. */
async function* blocksBelowPins(agent: Deps, signal: AbortSignal) {
  const seen: Seen = new Map();
  const roots: string[] = [];
  for await (const { given, isDirect, bytes } of listedPins(agent.pinset.pins)) {
    if (isDirect) continue;
    noteSeen(seen, (await startOf(agent, given)).root, 0);
    if (bytes !== null) roots.push(given);
  }
  for (const given of roots) {
    const { root, load } = await startOf(agent, given);
    for await (const { to } of edgesBelow(root, { load, signal, seen })) yield { cid: to, root };
  }
}

async function* indirectRows(agent: Deps, call: KuboCall): AsyncGenerator<Row> {
  const blocks = blocksBelowPins(agent, admitWalk(agent, call));
  if (call.args.length === 0)
    return yield* mapItems(blocks, ({ cid }) => ({ Cid: `${cid}`, Type: 'indirect', Name: '' }));
  const wanted = new Map<string, { path: string; Cid: string }>();
  for (const path of call.args) {
    const { cid } = await targetOf(agent, path);
    wanted.set(`${cid.toV1()}`, { path, Cid: `${cid}` });
  }
  for await (const { cid, root } of blocks) {
    const key = `${cid.toV1()}`;
    const found = wanted.get(key);
    if (found !== undefined) yield { Cid: found.Cid, Type: `indirect through ${root}`, Name: '' };
    wanted.delete(key);
    if (wanted.size === 0) return;
  }
  throw notPinned([...wanted.values()][0]?.path ?? '');
}

function list(agent: Deps, call: KuboCall) {
  const { options, reply } = call;
  const hasNames = options.flag('names') || options.text('name') !== undefined;
  const fieldsOf = ({ Type, Name }: Row) => ({ Type, ...(hasNames && { Name }) });
  const rows = (options.text('type') === 'indirect' ? indirectRows : pinRows)(agent, call);
  if (options.flag('stream'))
    return sendLines(
      reply,
      mapItems(rows, (row) => ({ Cid: row.Cid, ...fieldsOf(row) })),
    );
  const keys = mapItems(
    rows,
    (row) => `${JSON.stringify(row.Cid)}:${JSON.stringify(fieldsOf(row))}`,
  );
  return sendPieces(reply, joinShortTexts(commaSeparated('{"Keys":{', keys, '}}\n')), jsonHeaders);
}

async function* storedCids(agent: Deps, signal: AbortSignal): AsyncGenerator<CID> {
  for await (const { cid, bytes } of listedPins(agent.pinset.pins))
    if (bytes !== null) yield parseCid(cid, 'cid');
  for await (const { cid } of blocksBelowPins(agent, signal)) yield cid;
}

/** kubo stores a block by its hash, and so lists it once, as raw. */
async function* storedRefs(agent: Deps, call: KuboCall): AsyncGenerator<object> {
  const listed: Seen = new Map();
  for await (const cid of storedCids(agent, admitWalk(agent, call))) {
    const raw = CID.createV1(rawCode, cid.multihash);
    if (listed.has(seenKey(raw))) continue;
    noteSeen(listed, raw, 0);
    yield { Ref: `${raw}`, Err: '' };
  }
}

export const localRefsCommand = (agent: Deps): RpcCommand => ({
  name: 'refs/local',
  kind: 'read',
  // `ipfs` sends the defaults of `refs` along.
  options: [{ known: ['format', 'max-depth'] }],
  run: (call) => sendLines(call.reply, storedRefs(agent, call)),
});

export const pinListCommand = (agent: Deps): RpcCommand => ({
  name: 'pin/ls',
  kind: 'read',
  args: { ...some, min: 0 },
  options: [
    {
      known: ['quiet', 'stream', 'names', 'name', 'paths'],
      fixed: { type: ['all', 'recursive', 'direct', 'indirect'] },
      short: { q: 'quiet', s: 'stream', n: 'name', t: 'type' },
    },
  ],
  run: (call) => list(agent, call),
});
