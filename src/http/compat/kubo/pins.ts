/** The commands of kubo's RPC that add files and CARs, and write and list pins. */

import { present } from '../../../base/assert.ts';
import { AgentError } from '../../../base/error.ts';
import type { Agent } from '../../agent.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { type OptionRules, type Options, off } from '../options.ts';
import * as pinset from '../pinset.ts';
import { enclosed, joined, jsonHeaders, mapped, sendLines, sendPieces } from '../streams.ts';
import { addCars, addedIn, addFiles, addRules, type UploadPolicy } from '../uploads.ts';
import { argumentsOf, rpc } from './command.ts';

const updateMsMax = 600_000;
const clientGone = new AgentError('stopped', 'the client has gone');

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
export function uploadPolicyOf(name: string | undefined): UploadPolicy {
  return { name: pinset.checkedPolicy({ name }).name };
}

async function* added(agent: Agent, options: Options, exchange: Exchange): AsyncGenerator<object> {
  const policy = options.flag('pin', true) ? uploadPolicyOf(options.text('pin-name')) : null;
  for (const root of await addFiles(agent, exchange, options, policy))
    for await (const { name, cid, size } of addedIn(agent, root))
      yield { Name: name, Hash: `${cid}`, Size: `${size}` };
}

async function* imported(agent: Agent, options: Options, exchange: Exchange) {
  const pins = options.flag('pin-roots', true);
  const { roots } = await addCars(agent, exchange, pins ? uploadPolicyOf(undefined) : null);
  const Stats = { BlockCount: 0, BlockBytesCount: 0 };
  for (const root of roots) {
    const pin = present(await pinset.recordOf(agent, root), 'the pin of an import');
    Stats.BlockCount += pin.blocks ?? 0;
    Stats.BlockBytesCount += pin.bytes ?? 0;
    if (pins) yield { Root: { Cid: { '/': pin.given }, PinErrorMsg: '' } };
  }
  if (options.flag('stats')) yield { Stats };
}

async function* listed(agent: Agent, options: Options): AsyncGenerator<pinset.Pin> {
  const isDirect = options.text('type') === 'direct';
  const paths = options.all('arg');
  for (const path of paths) {
    const pin = isDirect ? null : await pinset.findPin(agent, path);
    if (pin === null) throw new AgentError('not-found', `path '${path}' is not pinned`);
    yield pin;
  }
  if (paths.length > 0 || isDirect) return;
  const part = options.text('name') ?? '';
  for await (const pin of pinset.allPins(agent)) if (pin.name.includes(part)) yield pin;
}

function list(agent: Agent, options: Options, { reply }: Exchange) {
  const hasNames = options.flag('names') || options.text('name') !== undefined;
  const rowOf = ({ name }: pinset.Pin) => ({ Type: 'recursive', ...(hasNames && { Name: name }) });
  const pins = listed(agent, options);
  if (options.flag('stream'))
    return sendLines(
      reply,
      mapped(pins, (pin) => ({ Cid: pin.given, ...rowOf(pin) })),
    );
  const keys = mapped(pins, (pin) => `${JSON.stringify(pin.given)}:${JSON.stringify(rowOf(pin))}`);
  return sendPieces(reply, joined(enclosed('{"Keys":{', keys, '}}\n')), jsonHeaders);
}

export const createRpcPinRoutes = (agent: Agent): Route[] => [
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
  rpc('pin/add', 'write', [recursively], async (options, exchange) => {
    const Pins: string[] = [];
    for (const path of argumentsOf(options)) {
      const name = options.text('name') ?? (await pinset.findPin(agent, path))?.name ?? '';
      Pins.push((await pinset.pin(agent, path, { name, expiresAt: null }, exchange)).given);
    }
    return { Pins };
  }),
  rpc('pin/rm', 'write', [recursively], async (options, exchange) => {
    const Pins: string[] = [];
    for (const path of argumentsOf(options))
      Pins.push((await pinset.unpin(agent, path, exchange)).given);
    return { Pins };
  }),
  rpc('pin/update', 'write', [{ known: [...harmless, 'unpin'] }], async (options, exchange) => {
    const [from = '', to = ''] = argumentsOf(options, 2);
    const unpins = options.flag('unpin', true);
    const old = await pinset.existingPin(agent, from);
    const made = await pinset.pin(agent, to, pinset.policyOf(old), exchange);
    if (unpins && made.cid !== old.cid) {
      // The new pin may need blocks that only the old one keeps.
      const gone = new AbortController();
      exchange.reply.raw.once('close', () => gone.abort(clientGone));
      const { cid, min } = made;
      await agent.waitForCopies({ cid, min, timeoutMs: updateMsMax, signal: gone.signal });
      await pinset.unpin(agent, old.cid, exchange);
    }
    return { Pins: [old.given, made.given] };
  }),
  rpc('pin/ls', 'read', [listRules], (options, exchange) => list(agent, options, exchange)),
];
