/** The commands of kubo's RPC that add files and CARs, and write and list pins. */

import { present } from '../../../base/assert.ts';
import { AgentError } from '../../../base/error.ts';
import type { StoredPin } from '../../../pinset/pins/listing.ts';
import type { Agent } from '../../agent.ts';
import { writeOptionsOf } from '../../server/fields.ts';
import { whenGone } from '../../server/request-body.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { type OptionRules, type Options, off } from '../options.ts';
import { enclosed, joined, jsonHeaders, mapped, sendLines, sendPieces } from '../streams.ts';
import { addCars, addedIn, addFiles, addRules } from '../uploads.ts';
import { existingPin, fieldsOf, findPin, pinAll, pinOne, unpinAll } from '../users-pins.ts';
import { argumentsOf, rpc } from './command.ts';

type Deps = Pick<Agent, 'block' | 'pinset'>;

const updateMsMax = 600_000;

/** Announcing is up to the nodes, and the others act on the client. */
const harmless = ['fast-provide*', 'progress', 'quiet', 'quieter', 'silent'];
const kuboAddRules: OptionRules = {
  known: [...harmless, 'pin', 'pin-name', 'stdin-name', 'ignore*', 'dereference*', 'inline-limit'],
  fixed: {
    'only-hash': off,
    trickle: off,
    inline: off,
    fscache: off,
    'preserve-mode': off,
    'preserve-mtime': off,
    'empty-dirs': ['true', 'false'],
    'max-file-links': ['174'],
    'max-directory-links': ['0'],
    'max-hamt-fanout': ['256'],
  },
};
const recursively: OptionRules = {
  known: [...harmless, 'name', 'stream'],
  fixed: { recursive: ['true'], type: ['recursive'] },
};
const listRules: OptionRules = {
  known: ['quiet', 'stream', 'names', 'name', 'paths'],
  fixed: { type: ['all', 'recursive', 'direct'] },
};

/** kubo's commands set nothing but a name, so an existing pin keeps its other fields. */
async function* added(agent: Deps, options: Options, exchange: Exchange): AsyncGenerator<object> {
  const fields = options.flag('pin', true) ? { name: options.text('pin-name') } : null;
  for (const root of await addFiles(agent, exchange, options, fields))
    for await (const { name, cid, size } of addedIn(agent, root))
      yield { Name: name, Hash: `${cid}`, Size: `${size}` };
}

async function* imported(agent: Deps, options: Options, exchange: Exchange) {
  const pins = options.flag('pin-roots', true);
  const { roots } = await addCars(agent, exchange, pins ? {} : null);
  const Stats = { BlockCount: 0, BlockBytesCount: 0 };
  for (const root of roots) {
    const pin = present(await agent.pinset.pins.latest(root), 'the pin of an import');
    Stats.BlockCount += pin.blocks ?? 0;
    Stats.BlockBytesCount += pin.bytes ?? 0;
    if (pins) yield { Root: { Cid: { '/': pin.given }, PinErrorMsg: '' } };
  }
  if (options.flag('stats')) yield { Stats };
}

async function* listed(agent: Deps, options: Options): AsyncGenerator<StoredPin> {
  const isDirect = options.text('type') === 'direct';
  const paths = options.all('arg');
  for (const path of paths) {
    const pin = isDirect ? null : await findPin(agent.pinset.pins, path);
    if (pin === null) throw new AgentError('not-found', `path '${path}' is not pinned`);
    yield pin;
  }
  if (paths.length > 0 || isDirect) return;
  const part = options.text('name') ?? '';
  for await (const pin of agent.pinset.pins.ofUsers()) if (pin.name.includes(part)) yield pin;
}

function list(agent: Deps, options: Options, { reply }: Exchange) {
  const hasNames = options.flag('names') || options.text('name') !== undefined;
  const rowOf = ({ name }: StoredPin) => ({ Type: 'recursive', ...(hasNames && { Name: name }) });
  const pins = listed(agent, options);
  if (options.flag('stream'))
    return sendLines(
      reply,
      mapped(pins, (pin) => ({ Cid: pin.given, ...rowOf(pin) })),
    );
  const keys = mapped(pins, (pin) => `${JSON.stringify(pin.given)}:${JSON.stringify(rowOf(pin))}`);
  return sendPieces(reply, joined(enclosed('{"Keys":{', keys, '}}\n')), jsonHeaders);
}

/** An upload that was not to be pinned loses the name and the expiry of its temporary pin. */
async function pinAdd({ pins }: Agent['pinset'], options: Options, { request }: Exchange) {
  const items = argumentsOf(options).map(async (cid) => {
    const name = options.text('name') ?? (await findPin(pins, cid))?.name ?? '';
    return { cid, fields: { name, expiresAt: null } };
  });
  const made = await pinAll(pins, await Promise.all(items), writeOptionsOf(request));
  return { Pins: made.map(({ given }) => given) };
}

async function pinUpdate({ pins }: Agent['pinset'], options: Options, exchange: Exchange) {
  const [from = '', to = ''] = argumentsOf(options, 2);
  const unpins = options.flag('unpin', true);
  const how = writeOptionsOf(exchange.request);
  const old = await existingPin(pins, from);
  const next = await pinOne(pins, to, fieldsOf(old), how);
  const waiting = { waitMs: updateMsMax, signal: whenGone(exchange.reply) };
  if (unpins) await pins.unpinReplaced({ old: old.cid, next }, { ...how, ...waiting });
  return { Pins: [old.given, next.given] };
}

export const createRpcPinRoutes = (agent: Deps): Route[] => [
  rpc('add', 'upload', [addRules, kuboAddRules], (options, exchange) =>
    sendLines(exchange.reply, added(agent, options, exchange)),
  ),
  rpc(
    'dag/import',
    'upload',
    [
      {
        known: [...harmless, 'pin-roots', 'stats', 'allow-big-block'],
        fixed: { 'local-only': off },
      },
    ],
    (options, exchange) => sendLines(exchange.reply, imported(agent, options, exchange)),
  ),
  rpc('pin/add', 'write', [recursively], (...how) => pinAdd(agent.pinset, ...how)),
  rpc('pin/rm', 'write', [recursively], async (options, { request }) => {
    const gone = await unpinAll(agent.pinset.pins, argumentsOf(options), writeOptionsOf(request));
    return { Pins: gone.map(({ given }) => given) };
  }),
  rpc('pin/update', 'write', [{ known: [...harmless, 'unpin'] }], (...how) =>
    pinUpdate(agent.pinset, ...how),
  ),
  rpc('pin/ls', 'read', [listRules], (options, exchange) => list(agent, options, exchange)),
];
