/** One agent's address: its connections, a single HTTP exchange, and the probes. */
import { Agent, type ClientRequest, type IncomingMessage, request } from 'node:http';
import { Agent as TlsAgent, type AgentOptions as TlsAgentOptions } from 'node:https';
import { Readable } from 'node:stream';
import { stalePreference } from '#base/stale-reads.ts';
import type { AddressOptions, Bytes, ClientOptions } from './api.ts';
import { invalid } from './error.ts';
import { checkHeader, isSentOnce, isStream, type Request } from './request.ts';

const connectionsMax = 256;
/** Below the time after which an agent or a proxy closes an idle connection. */
const idleMs = 4000;

/** How far an exchange has come. Nothing is sent before it is `connected`. */
export type ConnectionStage = 'connecting' | 'handshake' | 'connected';

export interface SentRequest {
  readonly response: Promise<IncomingMessage>;
  stage(): ConnectionStage;
  /** What the caller's own upload stream threw, if it did. */
  uploadFailure(): { readonly thrown: unknown } | null;
}

export type ProbeResult = 'ok' | 'not-ready' | 'silent' | 'failed';

export interface Address {
  readonly url: string;
  send(request: Request, signal: AbortSignal): SentRequest;
  /** Whether a connection to it was ever made. */
  wasReached(): boolean;
  /** Calls that probe at the same time share one request. */
  probe(path: '/livez' | '/readyz', limitMs: number): Promise<ProbeResult>;
  close(): void;
}

/** These are the agent's own paths, which people copy with its address. */
const ownPath = /^\/(status|metrics|pinning|v1(\/.*)?)$/;

/** The URL without a final slash. A path is the prefix under which a proxy serves the agent. */
export function baseUrlOf(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url !== null && ['http:', 'https:'].includes(url.protocol))
    return url.origin + url.pathname.replace(/\/+$/, '').replace(ownPath, '');
  throw invalid(`urls: got '${text}'. It takes a URL such as http://127.0.0.1:9099`);
}

function tlsOptionsOf({ tls }: AddressOptions, shared: ClientOptions): TlsAgentOptions {
  const ca = tls?.ca ?? shared.ca;
  // Node would take the name of a file for an empty list of authorities.
  if ([ca ?? []].flat().some((pem) => !Buffer.from(pem).includes('-----BEGIN')))
    throw invalid('ca: it takes certificates in PEM format, such as the text of a file');
  return Object.fromEntries(Object.entries({ ...tls, ca }).filter(([, one]) => one !== undefined));
}

/** Streams the body with backpressure. A failure of the source goes to `onFailure`. */
function writeBody(sent: ClientRequest, body: Bytes | null, onFailure: (thrown: unknown) => void) {
  if (!isStream(body)) return void sent.end(body ?? undefined);
  const source = Readable.from(body, { objectMode: false });
  source.once('error', onFailure).pipe(sent);
  sent.once('close', () => source.destroy());
}

export function createAddress(own: AddressOptions, shared: ClientOptions): Address {
  const url = baseUrlOf(own.url);
  const { protocol, origin } = new URL(url);
  const prefix = url.slice(origin.length);
  const isTls = protocol === 'https:';
  const token = (own.token === undefined ? shared.token : own.token)?.trim();
  const authorization = token ? { authorization: `Bearer ${token}` } : {};
  const preference = shared.stale ? { prefer: stalePreference } : {};
  if (token) checkHeader('token', token);
  const tls = tlsOptionsOf(own, shared);
  const poolOf = (options: TlsAgentOptions): Agent =>
    // A resumed TLS session would skip `checkServerIdentity`.
    isTls ? new TlsAgent({ ...tls, ...options, maxCachedSessions: 0 }) : new Agent(options);
  // Node does not let the idle connections of a pool keep the process alive.
  const kept = poolOf({ keepAlive: true, timeout: idleMs, maxSockets: connectionsMax });
  const single = poolOf({ keepAlive: false });
  let wasReached = false;
  const probes = new Map<string, Promise<ProbeResult>>();

  function send(asked: Request, signal: AbortSignal): SentRequest {
    let stage: ConnectionStage = 'connecting';
    let failure: { thrown: unknown } | null = null;
    const sent = request(url, {
      // A kept connection may have died unnoticed, which would leave the outcome unknown.
      agent: isSentOnce(asked) ? single : kept,
      method: asked.operation.method,
      path: prefix + asked.path,
      // With `close`, an agent that refuses an upload would hang up before its answer is read.
      headers: { connection: 'keep-alive', ...authorization, ...preference, ...asked.headers },
    });
    const onFailure = (thrown: unknown): void => {
      failure = { thrown };
      sent.destroy(new Error('the upload failed'));
    };
    const begin = (): void => {
      stage = 'connected';
      wasReached = true;
      try {
        writeBody(sent, typeof asked.body === 'function' ? asked.body() : asked.body, onFailure);
      } catch (thrown) {
        onFailure(thrown);
      }
    };
    sent.once('socket', (socket) => {
      if (!socket.connecting) return begin();
      socket.once('connect', () => {
        stage = 'handshake';
      });
      socket.once(isTls ? 'secureConnect' : 'connect', begin);
    });
    const response = new Promise<IncomingMessage>((resolve, reject) => {
      const abort = (): void => {
        sent.destroy();
        // A request that still waits for a connection would report this only once it has one.
        reject(signal.reason);
      };
      signal.addEventListener('abort', abort);
      sent.on('error', reject).once('response', (message) => {
        // The agent has answered before the upload's end, so the rest is of no use.
        message.once('end', () => sent.writableEnded || sent.destroy());
        resolve(message);
      });
      sent.once('close', () => signal.removeEventListener('abort', abort));
    });
    return { response, stage: () => stage, uploadFailure: () => failure };
  }

  function probeNow(path: string, limitMs: number): Promise<ProbeResult> {
    const signal = AbortSignal.timeout(limitMs);
    return new Promise((resolve) =>
      request(url, { agent: single, path: prefix + path, headers: authorization, signal })
        .on('error', () => resolve(signal.aborted ? 'silent' : 'failed'))
        .once('response', (message) => {
          message.destroy();
          wasReached = true;
          resolve(message.statusCode === 503 ? 'not-ready' : 'ok');
        })
        .end(),
    );
  }

  return {
    url,
    send,
    wasReached: () => wasReached,
    probe(path, limitMs) {
      const key = `${path} ${limitMs}`;
      const probe = probes.get(key) ?? probeNow(path, limitMs).finally(() => probes.delete(key));
      probes.set(key, probe);
      return probe;
    },
    close() {
      kept.destroy();
      single.destroy();
    },
  };
}
