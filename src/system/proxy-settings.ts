/** Reads the proxy variables, and decides which hosts are reached without the proxy. */
import { BlockList, isIP } from 'node:net';
import { AgentError } from '../base/error.ts';
import { isLoopback } from './loopback.ts';

type Env = Readonly<Record<string, string | undefined>>;

/** The options of undici's `EnvHttpProxyAgent`. An empty text means none. */
export interface ProxySettings {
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

export const proxySettingsOf = (env: Env): ProxySettings => ({
  httpProxy: proxyOf(env, 'HTTP_PROXY'),
  httpsProxy: proxyOf(env, 'HTTPS_PROXY'),
  noProxy: variable(env, 'NO_PROXY'),
});

/** The exceptions that undici does not make by itself: loopback, and networks in `NO_PROXY`. */
export function isNeverProxied(host: string, env: Env): boolean {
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
