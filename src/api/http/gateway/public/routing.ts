/**
 * The Delegated Routing V1 API, for what this gateway serves. It names the gateway itself as the
 * only provider, at the address that the client used, so it is right behind a load balancer too.
 */
import { hash } from 'node:crypto';
import { base58btc } from 'multiformats/bases/base58';
import { AgentError, errorText } from '#base/error.ts';
import { ProblemError, wrongField } from '#base/problem-error.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { wantedCid } from '#content/ipld/cid-text.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import { multiaddrOfUrl } from '#files/publish/address.ts';
import type { PublicContent } from '#files/publish/content.ts';
import type { Exchange } from '../../server/route.ts';
import { formatTypes } from '../formats.ts';
import { partsOf } from '../response.ts';
import type { SendRecord } from './ipns-records.ts';

export const routingPrefix = '/routing/v1/';

const sha256Prefix = Buffer.of(0x12, 32);
const jsonType = 'application/json';
const linesType = 'application/x-ndjson';
/** What is absent may be published at any moment. */
const cachedSeconds = { found: 300, absent: 15 };

interface Peer {
  readonly Schema: 'peer';
  readonly ID: string;
  readonly Addrs: readonly [string];
  readonly Protocols: readonly string[];
}

/** Clients need a peer id, but HTTP proves none. This one is the same on every node. */
function providerOf({ request }: Exchange): Peer {
  const url = URL.parse(`${request.protocol}://${request.host}`);
  if (url === null) throw wrongField('Host', request.host, 'It takes a host and a port');
  const address = multiaddrOfUrl(url);
  const id = base58btc.baseEncode(Buffer.concat([sha256Prefix, hash('sha256', address, 'buffer')]));
  return { Schema: 'peer', ID: id, Addrs: [address], Protocols: ['transport-ipfs-gateway-http'] };
}

/** A filter lists names of which one must occur, and with `!` those that must not (IPIP-484). */
function passes(filter: string | null, names: readonly string[]): boolean {
  const terms = (filter ?? '').toLowerCase().split(',').filter(Boolean);
  const wanted = terms.filter((term) => !term.startsWith('!'));
  if (names.some((name) => terms.includes(`!${name}`))) return false;
  return wanted.length === 0 || names.some((name) => wanted.includes(name));
}

function isWanted(exchange: Exchange, { Addrs: [address], Protocols }: Peer): boolean {
  const query = new URLSearchParams(partsOf(exchange).search);
  const [, network = '', , transport = '', , scheme = ''] = address.split('/');
  return (
    passes(query.get('filter-addrs'), [network, transport, scheme]) &&
    passes(query.get('filter-protocols'), Protocols)
  );
}

/** The first of the types that the client accepts. Throws 406. */
function typeFor({ request }: Exchange, types: readonly string[]): string {
  const ranges = (request.headers.accept || '*/*')
    .split(',')
    .map((range) => range.replace(/;.*/s, '').trim().toLowerCase());
  const type = types.find((one) => [one, 'application/*', '*/*'].some((r) => ranges.includes(r)));
  if (type !== undefined) return type;
  throw new ProblemError('bad-request', `retry with Accept: ${types[0]}`, { status: 406 });
}

const unprocessable = (text: string): ProblemError =>
  new ProblemError('bad-request', text, { status: 422 });

function sendPeers(exchange: Exchange, field: string, all: readonly Peer[]): unknown {
  const type = typeFor(exchange, [jsonType, linesType]);
  const peers = all.filter((peer) => isWanted(exchange, peer));
  const lines = peers.map((peer) => `${JSON.stringify(peer)}\n`);
  const seconds = peers.length > 0 ? cachedSeconds.found : cachedSeconds.absent;
  return exchange.reply
    .headers({ 'cache-control': `public, max-age=${seconds}`, vary: 'Accept' })
    .type(type)
    .send(Buffer.from(type === jsonType ? JSON.stringify({ [field]: peers }) : lines.join('')));
}

export function createRouting(
  blocks: Pick<PublicContent, 'rootOf'>,
  sendRecord: SendRecord,
): (exchange: Exchange) => Promise<unknown> {
  async function isServed(text: string): Promise<boolean> {
    let cid: ReturnType<typeof wantedCid>;
    try {
      cid = wantedCid(cidOf(text));
    } catch (thrown) {
      throw unprocessable(errorText(thrown));
    }
    return cid !== null && (await blocks.rootOf(cid)) !== null;
  }

  /** An answer of another type says that there is no record (IPIP-513). */
  function sendRecordIfAny(exchange: Exchange, id: string): Promise<unknown> {
    typeFor(exchange, [formatTypes['ipns-record']]);
    return sendRecord(exchange, id).catch((thrown: unknown) => {
      if (!(thrown instanceof AgentError) || thrown.code !== 'not-found') throw thrown;
      return exchange.reply
        .headers({ 'cache-control': `public, max-age=${cachedSeconds.absent}`, vary: 'Accept' })
        .type('text/plain; charset=utf-8')
        .send(`${thrown.message}\n`);
    });
  }

  return async (exchange) => {
    const below = partsOf(exchange).path.slice(routingPrefix.length);
    const [, kind, id = ''] = /^(.+)\/([^/]+)$/.exec(below) ?? [];
    if (kind === 'ipns') return sendRecordIfAny(exchange, id);
    if (kind === 'providers')
      return sendPeers(exchange, 'Providers', (await isServed(id)) ? [providerOf(exchange)] : []);
    if (kind === 'peers' && ipnsIdOf(id) === null) throw unprocessable('that is no peer id');
    if (kind === 'peers') return sendPeers(exchange, 'Peers', []);
    const text = 'this router knows only providers, peers and IPNS records';
    const isInSpec = kind === 'dht/closest/peers';
    throw new ProblemError('bad-request', text, { status: isInSpec ? 501 : 400 });
  };
}
