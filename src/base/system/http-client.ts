/**
 * The one set-up of undici, for daemons and for outside servers. It follows the proxy variables,
 * can trust a private CA, and takes no request without an abort signal. undici is loaded with the
 * first request, so an idle agent does not pay for it.
 */

import { BlockList, isIP, type LookupFunction } from 'node:net';
import type { Readable } from 'node:stream';
import type { Dispatcher } from 'undici';
import type { Ms } from '../brand.ts';
import { AgentError } from '../error.ts';
import { bareHostOf, isLoopback } from './loopback.ts';

export interface HttpOptions {
  /** Never use a proxy, as for a daemon that belongs to this node. */
  readonly direct?: boolean;
  /** PEM certificates that are trusted in place of the default ones. */
  readonly ca?: string | null;
  /** The name that the server's certificate must have. @default the URL's host */
  readonly serverName?: string | null;
  /** Resolves the host names of direct connections. @default the system's */
  readonly lookup?: LookupFunction;
  /** Direct connections go to this Unix socket, whatever the URL's host. */
  readonly socketPath?: string | null;
  /** For each origin. @default unlimited */
  readonly connections?: number;
  /** A login is not passed on to another origin. @default 0 */
  readonly redirectsMax?: number;
  /** The longest wait for the headers, or for a part of the body. @default only the signal's */
  readonly silenceMsMax?: Ms;
  /** @default process.env */
  readonly env?: NodeJS.ProcessEnv;
}

export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Readable | null;
  /** The deadline. It also covers the body. */
  readonly signal: AbortSignal;
}

export type HttpResponse = Dispatcher.ResponseData;

export interface HttpClient {
  request(url: URL | string, request: HttpRequest): Promise<HttpResponse>;
  /** Ends all connections and the requests on them. */
  close(): Promise<void>;
}

async function open(options: HttpOptions): Promise<HttpClient> {
  const { Agent, EnvHttpProxyAgent, interceptors, request } = await import('./undici.ts');
  const { ca, serverName, connections, redirectsMax = 0, silenceMsMax = 0 } = options;
  const { env = process.env, lookup, socketPath } = options;
  const tls = { ...(ca && { ca }), ...(serverName && { servername: serverName }) };
  const shared = {
    // `connections` limits the requests at once only if a connection carries one at a time.
    allowH2: false,
    headersTimeout: silenceMsMax,
    bodyTimeout: silenceMsMax,
    connect: tls,
    ...(connections && { connections }),
  };
  const connect = { ...tls, ...(lookup && { lookup }), ...(socketPath && { socketPath }) };
  const direct = new Agent({ ...shared, connect });
  let proxied: Dispatcher | null = null;

  // Decided for each dispatch, because a redirect may lead to another host.
  const viaProxy: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (asked, handler) => {
    if (isNeverProxied(bareHostOf(new URL(String(asked.origin))), env))
      return dispatch(asked, handler);
    proxied ??= new EnvHttpProxyAgent({
      ...shared,
      ...proxySettingsOf(env),
      requestTls: tls,
      // Many proxies allow CONNECT only to port 443, so plain HTTP is not tunnelled.
      proxyTunnel: false,
    });
    return proxied.dispatch(asked, handler);
  };
  let dispatcher: Dispatcher = options.direct ? direct : direct.compose(viaProxy);
  if (redirectsMax > 0)
    dispatcher = dispatcher.compose(interceptors.redirect({ maxRedirections: redirectsMax }));

  return {
    request: (url, asked) => request(url, { ...asked, dispatcher }),
    close: async () => {
      await Promise.all([direct.destroy(), proxied?.destroy()]);
    },
  };
}

/** undici notices an abort only once it is connected, and a proxy may never answer a CONNECT. */
function untilAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const onAbort = (): void => reject(signal.reason);
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  return promise;
}

export function createHttpClient(options: HttpOptions = {}): HttpClient {
  let opened: Promise<HttpClient> | null = null;
  return {
    request: async (url, asked) => {
      opened ??= open(options);
      return untilAborted(asked.signal, (await opened).request(url, asked));
    },
    close: async () => (await opened)?.close(),
  };
}

type Env = Readonly<Record<string, string | undefined>>;

/** The options of undici's `EnvHttpProxyAgent`. An empty text means none. */
interface ProxySettings {
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
}

const variable = (env: Env, name: string): string =>
  (env[name.toLowerCase()] || env[name] || '').trim();

/** As in curl and Go, a proxy without a scheme speaks HTTP. */
function proxyOf(env: Env, name: string): string {
  const text = variable(env, name);
  const url = text === '' || text.includes('://') ? text : `http://${text}`;
  if (url === '' || /^(https?|socks5?):$/.test(URL.parse(url)?.protocol ?? '')) return url;
  // The value is not repeated, because it may hold a password.
  throw new AgentError('unavailable', `${name} must be a URL such as http://proxy.example:3128`);
}

const proxySettingsOf = (env: Env): ProxySettings => ({
  httpProxy: proxyOf(env, 'HTTP_PROXY'),
  httpsProxy: proxyOf(env, 'HTTPS_PROXY'),
  noProxy: variable(env, 'NO_PROXY'),
});

/** The exceptions that undici does not make by itself: loopback, and networks in `NO_PROXY`. */
function isNeverProxied(host: string, env: Env): boolean {
  if (isLoopback(host)) return true;
  const family = isIP(host);
  if (family === 0) return false;
  const type = family === 4 ? 'ipv4' : 'ipv6';
  const bitsMax = family === 4 ? 32 : 128;
  const networks = new BlockList();
  for (const entry of variable(env, 'NO_PROXY').split(/[,\s]/)) {
    const [, address = '', bits = bitsMax] = /^([^/]+)(?:\/(\d+))?$/.exec(entry) ?? [];
    if (isIP(address) === family && Number(bits) <= bitsMax)
      networks.addSubnet(address, Number(bits), type);
  }
  return networks.check(host, type);
}

/** The `proxyEnv` for one of Node's own agents, by the same rules. It is empty for no proxy. */
export function proxyEnvFor(host: string, env: Env = process.env): Record<string, string> {
  if (isNeverProxied(host, env)) return {};
  const { httpProxy, httpsProxy, noProxy } = proxySettingsOf(env);
  if (httpProxy === '' && httpsProxy === '') return {};
  return { HTTP_PROXY: httpProxy, HTTPS_PROXY: httpsProxy || httpProxy, NO_PROXY: noProxy };
}

/** Runs `work` with a client of its own, and closes that afterwards. */
export async function withHttpClient<T>(
  options: HttpOptions,
  work: (client: HttpClient) => Promise<T>,
): Promise<T> {
  const client = createHttpClient(options);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}
