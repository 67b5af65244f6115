/**
 * The Delegated Routing V1 API, for what this gateway serves. It names the gateway itself as the
 * only provider, at the address that the client used, so it is right behind a load balancer too.
 */
import { hash } from 'node:crypto';
import { isIP } from 'node:net';
import { base58btc } from 'multiformats/bases/base58';
import { AgentError } from '../../../base/error.ts';
import { wrongField } from '../../../base/problem-error.ts';
import { cidOf } from '../../../content/formats/cid-reference.ts';
import { wantedCid } from '../../../content/formats/cid-text.ts';
import type { PublicContent } from '../../../pinset/public/content.ts';
import type { Exchange } from '../../server/route.ts';
import { partsOf } from '../response.ts';
import type { SendRecord } from './ipns-records.ts';

const sha256Prefix = Buffer.of(0x12, 32);

/** Clients need a peer id, but HTTP proves none. This one is the same on every node. */
function providerOf({ request }: Exchange): object {
  const url = URL.parse(`${request.protocol}://${request.host}`);
  if (url === null) throw wrongField('Host', request.host, 'It takes a host and a port');
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const isTls = url.protocol === 'https:';
  const kind = isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`;
  const address = `/${kind}/${host}/tcp/${url.port || (isTls ? 443 : 80)}/${isTls ? 'https' : 'http'}`;
  const id = base58btc.baseEncode(Buffer.concat([sha256Prefix, hash('sha256', address, 'buffer')]));
  return { Schema: 'peer', ID: id, Addrs: [address], Protocols: ['transport-ipfs-gateway-http'] };
}

export function createRouting(
  blocks: Pick<PublicContent, 'rootOf'>,
  sendRecord: SendRecord,
): (exchange: Exchange) => Promise<unknown> {
  return async (exchange) => {
    const { reply } = exchange;
    const [, kind, id = ''] = /^\/routing\/v1\/(\w+)\/([^/]+)$/.exec(partsOf(exchange).path) ?? [];
    const answer = (body: object, seconds: number): unknown =>
      reply
        .header('cache-control', `public, max-age=${seconds}`)
        .header('vary', 'Accept')
        .type('application/json')
        .send(Buffer.from(JSON.stringify(body)));
    if (kind === 'ipns') return sendRecord(exchange, id);
    if (kind === 'peers') return answer({ Peers: [] }, 300);
    if (kind !== 'providers')
      throw new AgentError('not-built', 'this router knows only providers and IPNS records');
    const cid = wantedCid(cidOf(id));
    const isServed = cid !== null && (await blocks.rootOf(cid)) !== null;
    return answer({ Providers: isServed ? [providerOf(exchange)] : [] }, isServed ? 300 : 15);
  };
}
