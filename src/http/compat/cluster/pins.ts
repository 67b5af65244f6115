/** The routes of ipfs-cluster's REST API that add content, and write and list pins. */

import { present } from '../../../base/assert.ts';
import { AgentError } from '../../../base/error.ts';
import { cidOf } from '../../../content/formats/cid-reference.ts';
import { dagPbCode, parseCid } from '../../../content/formats/cid-text.ts';
import { sizeOf } from '../../../content/formats/file-bytes.ts';
import { loadEntry } from '../../../content/formats/resolve-path.ts';
import { listPins, pinNow, type ShownPin } from '../../../pinset/pins/listing.ts';
import { blockLoader } from '../../../pinset/pins/path.ts';
import { placementOf } from '../../../pinset/pins/placement.ts';
import { createProviderHints } from '../../../pinset/requests/provider-hints.ts';
import type { MemberRow } from '../../../status/status-document.ts';
import type { Agent } from '../../agent.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { endOf } from '../../v1/pin.ts';
import { command } from '../command.ts';
import { type OptionRules, type Options, off, unsupported } from '../options.ts';
import * as pinset from '../pinset.ts';
import { enclosed, joined, jsonHeaders, mapped, sendLines, sendPieces } from '../streams.ts';
import { addCars, addedIn, addFiles, addRules, type UploadPolicy } from '../uploads.ts';
import { allocationsIn, placedPolicyIn } from './allocations.ts';
import { expiryOf, pinJson, pinRules, statesIn, statusJson } from './json.ts';
import { peersOf } from './peers.ts';
import { retry } from './upkeep.ts';

const pageSize = 500;
const noContent = 204;
const originsMax = 20;
const pinTypes = ['all', 'pin', 'meta-pin', 'clusterdag-pin', 'shard-pin'];

const restAddRules: OptionRules = {
  // Every add is stored on this node first, which is what `local` asks for.
  known: ['local', 'stream-channels', 'no-pin'],
  fixed: { layout: ['balanced'], format: ['unixfs', 'car'], shard: off, 'no-copy': off, wrap: off },
};
const statusRules: OptionRules = { known: ['local', 'filter', 'cids'] };

const paramsOf = ({ request }: Exchange) => request.params as { cid: string; '*'?: string };

async function uploadPolicyOf(agent: Agent, options: Options): Promise<UploadPolicy | null> {
  if (options.flag('no-pin')) return null;
  const policy = pinset.checkedPolicy(await placedPolicyIn(agent, options, null));
  const { name = '', labels } = policy;
  const expiresAtMs = endOf(policy, agent.clusterWallMs).atMs;
  return { name, ...(await placementOf(agent, policy)), labels, expiresAtMs };
}

/** `size` is that of the file, if the root is one. */
async function carOutput(agent: Agent, name: string, root: string) {
  const pin = present(await pinset.recordOf(agent, root), 'the pin of an import');
  const cid = parseCid(root, 'cid');
  const load = blockLoader(agent, cid);
  const entry = cid.code === dagPbCode ? await loadEntry(cid, load).catch(() => null) : null;
  const size = entry?.type === 'file' ? sizeOf(entry) : 0;
  const allocations = pin.allocation.peers;
  return { name, cid: pin.given, bytes: pin.bytes, ...(size > 0 && { size }), allocations };
}

async function* added(agent: Agent, options: Options, exchange: Exchange): AsyncGenerator<object> {
  const policy = await uploadPolicyOf(agent, options);
  if (options.text('format') === 'car') {
    if (options.flag('wrap-with-directory')) throw unsupported('wrapping a CAR');
    const { name, roots } = await addCars(agent, exchange, policy);
    for (const root of roots) yield await carOutput(agent, name, root);
    return;
  }
  for (const root of await addFiles(agent, exchange, options, policy)) {
    const allocations = (await pinset.recordOf(agent, cidOf(`${root.cid}`)))?.allocation.peers;
    for await (const { name, cid, size } of addedIn(agent, root))
      yield { name, cid: `${cid}`, size, allocations };
  }
}

async function shownPeers(agent: Agent, options: Options): Promise<MemberRow[]> {
  const { self, peers } = await peersOf(agent);
  return options.flag('local') ? [self] : peers;
}

const isShown = (pin: ShownPin): boolean => pinset.isListed(pin, pin.expiresAt !== null);

async function statusOf(agent: Agent, text: string, peers: readonly MemberRow[]) {
  const pin = await pinNow(agent, cidOf(text));
  return statusJson(text, pin !== null && isShown(pin) ? pin : null, peers);
}

/** A filter leaves out the peers in other states, and the pins that have no peer left. */
async function* statuses(agent: Agent, options: Options, filter = options.text('filter')) {
  const states = statesIn(filter);
  await pinset.catchUp(agent);
  const peers = await shownPeers(agent, options);
  const cids = options.text('cids')?.split(',');
  for (const cid of cids ?? []) yield await statusOf(agent, cid, peers);
  for (let after: string | undefined, more = cids === undefined; more; ) {
    const { pins, next } = await listPins(agent, { after, limit: pageSize });
    for (const pin of pins.filter(isShown)) {
      const status = statusJson(pin.given, pin, peers);
      const rows = Object.entries(status.peer_map);
      const kept = rows.filter(([, row]) => states?.has(row.status) ?? true);
      if (kept.length > 0) yield { ...status, peer_map: Object.fromEntries(kept) };
    }
    after = next ?? undefined;
    more = next !== null;
  }
}

export function createPinRoutes(agent: Agent): Route[] {
  const hints = createProviderHints(agent);

  async function pin(text: string, options: Options, exchange: Exchange) {
    const from = options.text('pin-update');
    const old = from === undefined ? null : await pinset.existingPin(agent, from);
    const expiry = expiryOf(options);
    const policy =
      old === null
        ? await placedPolicyIn(agent, options, await pinset.findPin(agent, text))
        : {
            ...pinset.policyOf(old),
            name: options.text('name') ?? old.name,
            ...(Object.keys(expiry).length > 0 && { expiresAt: undefined, ...expiry }),
          };
    const made = await pinset.pin(agent, text, policy, exchange);
    hints.dial(options.text('origins')?.split(',', originsMax) ?? []);
    return {
      ...pinJson(made),
      shard_size: options.integer('shard-size') ?? 0,
      user_allocations: allocationsIn(options) ?? null,
      pin_update: old?.given ?? null,
    };
  }

  async function status(options: Options, exchange: Exchange) {
    await pinset.catchUp(agent);
    return statusOf(agent, paramsOf(exchange).cid, await shownPeers(agent, options));
  }

  async function recover(options: Options, exchange: Exchange) {
    const found = await pinset.findPin(agent, paramsOf(exchange).cid);
    if (found !== null) await retry(agent, found.cid, options, exchange);
    return status(options, exchange);
  }

  /** Lists the failed copies first, because a retry changes their state. */
  async function* recovered(options: Options, exchange: Exchange): AsyncGenerator<object> {
    yield* statuses(agent, options, 'error');
    await retry(agent, null, options, exchange);
  }

  function pinned(options: Options, { reply }: Exchange) {
    const types = options.text('filter')?.split(',') ?? ['all'];
    if (types.some((type) => !pinTypes.includes(type)))
      throw new AgentError('bad-request', 'invalid filter value');
    const pins = types.includes('all') || types.includes('pin') ? pinset.allPins(agent) : [];
    return sendLines(reply, mapped(pins, pinJson), noContent);
  }

  const writeRules = [pinRules, { known: ['pin-update'] }];
  const targets: [string, (exchange: Exchange) => string][] = [
    ['/pins/{cid}', (exchange) => paramsOf(exchange).cid],
    ['/pins/ipfs/{*path}', (exchange) => `/ipfs/${paramsOf(exchange)['*']}`],
  ];
  return [
    command('POST', '/add', 'upload', [pinRules, addRules, restAddRules], (options, exchange) => {
      const outputs = added(agent, options, exchange);
      if (options.flag('stream-channels', true)) return sendLines(exchange.reply, outputs);
      const texts = mapped(outputs, (output) => JSON.stringify(output));
      return sendPieces(exchange.reply, joined(enclosed('[', texts, ']\n')), jsonHeaders);
    }),
    ...targets.flatMap(([url, textOf]) => [
      command('POST', url, 'write', writeRules, (options, exchange) =>
        pin(textOf(exchange), options, exchange),
      ),
      command('DELETE', url, 'write', [], async (_, exchange) =>
        pinJson(await pinset.unpin(agent, textOf(exchange), exchange)),
      ),
    ]),
    command('GET', '/allocations', 'read', [{ known: ['filter'] }], pinned),
    command('GET', '/allocations/{cid}', 'read', [], async (_, exchange) =>
      pinJson(await pinset.existingPin(agent, paramsOf(exchange).cid)),
    ),
    command('GET', '/pins', 'read', [statusRules], (options, { reply }) =>
      sendLines(reply, statuses(agent, options), noContent),
    ),
    command('GET', '/pins/{cid}', 'read', [statusRules], status),
    command('POST', '/pins/{cid}/recover', 'write', [statusRules], recover),
    command('POST', '/pins/recover', 'write', [statusRules], (options, exchange) =>
      sendLines(exchange.reply, recovered(options, exchange), noContent),
    ),
  ];
}
