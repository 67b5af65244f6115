/** Reads the query of a compatible request. An option that we can't honour is refused by name. */
import type { FastifyRequest } from 'fastify';
import { AgentError } from '../../base/error.ts';

export interface OptionRules {
  /** Options that the handler reads, or that change nothing on a server. `*` ends a prefix. */
  readonly known?: readonly string[];
  /** Options that are accepted only with one of these values. */
  readonly fixed?: Readonly<Record<string, readonly string[]>>;
}

export interface Options {
  /** Undefined if it is missing or empty. */
  text(name: string): string | undefined;
  flag(name: string, otherwise?: boolean): boolean;
  integer(name: string): number | undefined;
  all(name: string): string[];
  /** The options with this prefix, by the rest of their names. */
  prefixed(prefix: string): Record<string, string>;
}

export const rpcPrefix = '/api/v0/';

export const off = ['false'];

export const unsupported = (what: string, instead = ''): AgentError =>
  new AgentError(
    'bad-request',
    `${what} is not supported by Bellwether${instead && `; ${instead}`}`,
  );

export function optionsOf(request: FastifyRequest, rules: readonly OptionRules[]): Options {
  const { url, routeOptions } = request;
  const query = new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : '');
  // kubo reads a flag without a value as true. ipfs-cluster reads any such option as not given.
  const isKubo = routeOptions.url?.startsWith(rpcPrefix) === true;
  const known = rules.flatMap((each) => each.known ?? []);
  const fixed = new Map(rules.flatMap((each) => Object.entries(each.fixed ?? {})));
  const isKnown = (name: string): boolean =>
    known.some((each) => (each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : each === name));
  for (const [name, given] of query) {
    const values = fixed.get(name);
    const mayBeFlag = values === undefined || values.some((one) => /^(true|false)$/.test(one));
    const value = given === '' && isKubo && mayBeFlag ? 'true' : given;
    if (value === '' || isKnown(name) || values?.includes(value)) continue;
    const instead = values?.[0] === undefined ? '' : `it takes ${values[0]}`;
    throw unsupported(`the option ${name}=${value.slice(0, 200)}`, instead);
  }
  const wrong = (name: string, takes: string): AgentError =>
    new AgentError('bad-request', `the option ${name} takes ${takes}, not ${query.get(name)}`);
  const text = (name: string): string | undefined => query.get(name) || undefined;
  return {
    text,
    flag: (name, otherwise = false) => {
      const value = query.get(name);
      if (value === null || (value === '' && !isKubo)) return otherwise;
      if (/^(|1|t|true)$/i.test(value)) return true;
      if (/^(0|f|false)$/i.test(value)) return false;
      throw wrong(name, 'true or false');
    },
    integer: (name) => {
      const value = text(name);
      if (value === undefined) return undefined;
      if (/^-?\d{1,15}$/.test(value)) return Number(value);
      throw wrong(name, 'a whole number');
    },
    all: (name) => query.getAll(name),
    prefixed: (prefix) =>
      Object.fromEntries(
        [...query]
          .filter(([name]) => name.startsWith(prefix) && name !== prefix)
          .map(([name, value]) => [name.slice(prefix.length), value]),
      ),
  };
}
