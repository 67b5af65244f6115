/** The routes of ipfs-cluster's REST API that add content, and write and list pins. */

import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { isTag } from '#base/wire/files/pin-rule.ts';
import { copiesOf } from '#cluster/catalog/pins/pin-request.ts';
import { dagPbCode, parseCid } from '#content/ipld/cid-text.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { isNameReference } from '#content/ipld/name-reference.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import type { StoredPin } from '#files/pins/listing.ts';
import { isUsersPin } from '#files/pins/listing.ts';
import { blockLoader } from '#files/pins/references.ts';
import type { MemberRow } from '#fleet/status/status-document.ts';
import type { Agent } from '../../agent.ts';
import { writeOptionsOf } from '../../server/fields.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { command } from '../command.ts';
import { peersOf } from '../members.ts';
import { type OptionRules, type Options, off, unsupported } from '../options.ts';
import {
  commaSeparated,
  joinShortTexts,
  jsonHeaders,
  mapItems,
  sendLines,
  sendPieces,
} from '../streams.ts';
import { addCars, addedIn, addFiles, addRules } from '../uploads.ts';
import {
  asListed,
  existingPin,
  findPin,
  findWith,
  listedPins,
  pinOne,
  unpinAll,
  updatedFields,
} from '../users-pins.ts';
import { expiryOf, pinJson, pinRules, policyIn, statesIn, statusJson } from './json.ts';

type Deps = Pick<Agent, 'reads' | 'pinset' | 'status' | 'member' | 'confirm'>;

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

/** The peers of ipfs-cluster's `--allocations`, which become a rule that names our nodes. */
const allocationsIn = (options: Options): string[] | undefined =>
  options.text('user-allocations')?.split(',');

/** The id of an adopted peer stands for the node on its kubo, so scripts need no change. */
async function namesOf(agent: Deps, ids: readonly string[]): Promise<string[]> {
  const { peers } = await peersOf(agent);
  const adopted = await agent.pinset.adoption.adoptedNodes();
  const names = ids.map((id) => {
    const node = adopted.get(id) ?? id;
    const name = peers.find(({ peerId }) => peerId === node)?.name;
    if (name !== undefined) return name;
    const text = `the allocation ${id.slice(0, 128)} is no peer of this cluster; see peers ls`;
    throw new AgentError('bad-request', text);
  });
  return [...new Set(names)];
}

/** The policy of a request, with its rule. `old` is the pin that it replaces, if that is known. */
async function placedPolicyIn(
  agent: Deps,
  options: Options,
  old: StoredPin | null,
): Promise<PinFields> {
  const usual = agent.pinset.pins.copiesDefault();
  const ids = allocationsIn(options);
  const on = ids === undefined ? [] : await namesOf(agent, ids);
  const policy = policyIn(options, on.length === 0 ? usual : copiesOf({ max: on.length }, usual));
  // With the factor -1, ipfs-cluster ignores the allocations too.
  if (on.length > 0 && policy.max !== copiesMax) return { ...policy, on };
  // This API can't set a rule with tags, so it does not remove one.
  return old?.on?.some(isTag) === false ? { ...policy, on: [] } : policy;
}

/** `size` is that of the file, if the root is one. */
async function carOutput(agent: Deps, name: string, root: string) {
  const pin = present(await agent.pinset.pins.latest(root), 'the pin of an import');
  const cid = parseCid(root, 'cid');
  const load = blockLoader(agent, cid);
  const entry = cid.code === dagPbCode ? await loadEntry(cid, load).catch(() => null) : null;
  const size = entry?.type === 'file' ? sizeOf(entry) : 0;
  const allocations = pin.allocation.peers;
  return { name, cid: pin.given, bytes: pin.bytes, ...(size > 0 && { size }), allocations };
}

async function* added(agent: Deps, options: Options, exchange: Exchange): AsyncGenerator<object> {
  const policy = options.flag('no-pin') ? null : await placedPolicyIn(agent, options, null);
  if (options.text('format') === 'car') {
    if (options.flag('wrap-with-directory')) throw unsupported('wrapping a CAR');
    const { name, roots } = await addCars(agent, exchange, policy);
    for (const root of roots) yield await carOutput(agent, name, root);
    return;
  }
  for (const root of await addFiles(agent, exchange, options, policy)) {
    const allocations = (await agent.pinset.pins.latest(`${root.cid}`))?.allocation.peers;
    for await (const { name, cid, size } of addedIn(root))
      yield { name, cid: `${cid}`, size, allocations };
  }
}

async function shownPeers(agent: Deps, options: Options): Promise<MemberRow[]> {
  const { self, peers } = await peersOf(agent);
  return options.flag('local') ? [self] : peers;
}

async function statusOf(agent: Deps, text: string, peers: readonly MemberRow[]) {
  const cid = await agent.pinset.references.resolveCid(text);
  const pin = await findWith(agent.pinset.pins.withCopies, cid);
  return statusJson(isNameReference(text) ? cid : text, pin, peers);
}

/** A filter leaves out the peers in other states, and the pins that have no peer left. */
async function* statuses(agent: Deps, options: Options, filter = options.text('filter')) {
  const states = statesIn(filter);
  await agent.confirm('required');
  const peers = await shownPeers(agent, options);
  const cids = options.text('cids')?.split(',');
  for (const cid of cids ?? []) yield await statusOf(agent, cid, peers);
  if (cids !== undefined) return;
  const read = (after: string | null) => agent.pinset.pins.page({ after, limit: pageSize });
  for await (const { pins } of pagesOf(read))
    for (const pin of pins.filter(isUsersPin).map(asListed)) {
      const status = statusJson(pin.given, pin, peers);
      const rows = Object.entries(status.peer_map);
      const kept = rows.filter(([, row]) => states?.has(row.status) ?? true);
      if (kept.length > 0) yield { ...status, peer_map: Object.fromEntries(kept) };
    }
}

export function createRestPinRoutes(agent: Deps): Route[] {
  const { pins, stores } = agent.pinset;

  async function pin(text: string, options: Options, exchange: Exchange) {
    const from = options.text('pin-update');
    const old = from === undefined ? null : await existingPin(pins, from);
    const expiry = expiryOf(options);
    const policy =
      old === null
        ? await placedPolicyIn(agent, options, await findPin(pins, text))
        : {
            ...(await updatedFields(pins, old, text)),
            name: options.text('name') ?? old.name,
            ...(Object.keys(expiry).length > 0 && { expiresAt: undefined, ...expiry }),
          };
    const made = await pinOne(pins, text, policy, writeOptionsOf(exchange.request));
    pins.dialOrigins(options.text('origins')?.split(',', originsMax) ?? []);
    return {
      ...pinJson(made),
      shard_size: options.integer('shard-size') ?? 0,
      user_allocations: allocationsIn(options) ?? null,
      pin_update: old?.given ?? null,
    };
  }

  async function status(options: Options, exchange: Exchange) {
    await agent.confirm('required');
    return statusOf(agent, paramsOf(exchange).cid, await shownPeers(agent, options));
  }

  /** Has the nodes try the failed copies of one pin again, or without `cid` those of all pins. */
  async function retry(options: Options, cid?: string): Promise<void> {
    const peer = options.flag('local') ? (await peersOf(agent)).self.peerId : undefined;
    await stores.retryPins({ cid, peer });
  }

  async function recover(options: Options, exchange: Exchange) {
    const found = await findPin(pins, paramsOf(exchange).cid);
    if (found !== null) await retry(options, found.cid);
    return status(options, exchange);
  }

  /** Lists the failed copies first, because a retry changes their state. */
  async function* recovered(options: Options): AsyncGenerator<object> {
    yield* statuses(agent, options, 'error');
    await retry(options);
  }

  function pinned(options: Options, { reply }: Exchange) {
    const types = options.text('filter')?.split(',') ?? ['all'];
    if (types.some((type) => !pinTypes.includes(type)))
      throw new AgentError('bad-request', 'invalid filter value');
    const listed = types.includes('all') || types.includes('pin') ? listedPins(pins) : [];
    return sendLines(reply, mapItems(listed, pinJson), noContent);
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
      const texts = mapItems(outputs, (output) => JSON.stringify(output));
      return sendPieces(
        exchange.reply,
        joinShortTexts(commaSeparated('[', texts, ']\n')),
        jsonHeaders,
      );
    }),
    ...targets.flatMap(([url, textOf]) => [
      command('POST', url, 'write', writeRules, (options, exchange) =>
        pin(textOf(exchange), options, exchange),
      ),
      command('DELETE', url, 'write', [], async (_, exchange) => {
        const old = await existingPin(pins, textOf(exchange));
        await unpinAll(pins, [old], writeOptionsOf(exchange.request));
        return pinJson(old);
      }),
    ]),
    command('GET', '/allocations', 'read', [{ known: ['filter'] }], pinned),
    command('GET', '/allocations/{cid}', 'read', [], async (_, exchange) =>
      pinJson(await existingPin(pins, paramsOf(exchange).cid)),
    ),
    command('GET', '/pins', 'read', [statusRules], (options, { reply }) =>
      sendLines(reply, statuses(agent, options), noContent),
    ),
    command('GET', '/pins/{cid}', 'read', [statusRules], status),
    command('POST', '/pins/{cid}/recover', 'write', [statusRules], recover),
    command('POST', '/pins/recover', 'write', [statusRules], (options, exchange) =>
      sendLines(exchange.reply, recovered(options), noContent),
    ),
  ];
}
