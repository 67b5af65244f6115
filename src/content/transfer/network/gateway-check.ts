/** Asks the gateway for a block as kubo would, by HTTPS and HTTP/2. Names the step that fails. */
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { isIP } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, errorText, systemCode } from '#base/error.ts';
import { bareHostOf } from '#base/system/loopback.ts';
import { blockKey, matchesKey, parseCid } from '../../ipld/cid-text.ts';
import { rawBlock } from '../sources/gateway-source.ts';

const checkMsMax: Ms = 20_000;

async function blockFrom(socket: TLSSocket, url: URL, cid: CidText, signal: AbortSignal) {
  // The request fails too, and reports the error.
  const session = connectHttp2(url, { createConnection: () => socket }).on('error', () => null);
  try {
    const headers = { ':path': `/ipfs/${cid}?format=raw`, accept: rawBlock.accept };
    const request = session.request(headers, { signal });
    const [{ ':status': status }] = await once(request, 'response', { signal });
    if (status !== 200) throw new Error(`HTTP ${status}`);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of request as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > rawBlock.bytesMax) break;
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } finally {
    session.destroy();
  }
}

export async function checkGateway(address: string, cid: CidText): Promise<void> {
  const url = new URL(address);
  const host = bareHostOf(url);
  const signal = AbortSignal.timeout(checkMsMax);
  const socket = connect({
    host,
    port: Number(url.port || 443),
    ALPNProtocols: ['h2', 'http/1.1'],
    ...(isIP(host) === 0 && { servername: host }),
  }).on('error', () => null);
  let problem = 'does not answer';
  try {
    await once(socket, 'connect', { signal });
    problem = 'has no valid HTTPS';
    await once(socket, 'secureConnect', { signal });
    problem = 'does not speak HTTP/2';
    if (socket.alpnProtocol !== 'h2') throw new Error('it offers only HTTP/1.1');
    problem = 'does not serve the content';
    const block = await blockFrom(socket, url, cid, signal);
    if (!(await matchesKey(blockKey(parseCid(cid, 'cid')), block)))
      throw new Error('it sends other bytes');
  } catch (cause) {
    const why = signal.aborted ? 'no answer in time' : systemCode(cause) || errorText(cause);
    throw new AgentError('unavailable', `${url.origin} ${problem} (${why})`, { cause });
  } finally {
    socket.destroy();
  }
}
