/** Reads the query of a compatible request. An option that we can't honour is refused by name. */
import type { FastifyRequest } from 'fastify';
import type { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';

export interface OptionRules {
  /** Options that the handler reads, or that change nothing on a server. `*` ends a prefix. */
  readonly known?: readonly string[];
  /** Options that are accepted only with one of these values. */
  readonly fixed?: Readonly<Record<string, readonly string[]>>;
  /** The option that each short name stands for. */
  readonly short?: Readonly<Record<string, string>>;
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

/** The refusal of a request as it is written, before its command has run. */
export const malformed = (text: string): AgentError =>
  new ProblemError('bad-request', text, { isMalformed: true });

export const unsupported = (what: string, instead = ''): AgentError =>
  malformed(`${what} is not supported by Bellwether${instead && `; ${instead}`}`);

/** Both programs take these spellings. */
function booleanOf(text: string): boolean | undefined {
  if (/^(1|t|true)$/i.test(text)) return true;
  return /^(0|f|false)$/i.test(text) ? false : undefined;
}

/** The query, with long names in place of short ones. */
function queryOf(url: string, rules: readonly OptionRules[]): URLSearchParams {
  const given = new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : '');
  const long = new Map(rules.flatMap((each) => Object.entries(each.short ?? {})));
  return new URLSearchParams(
    [...given].map(([name, value]): [string, string] => [long.get(name) ?? name, value]),
  );
}

export function optionsOf(request: FastifyRequest, rules: readonly OptionRules[]): Options {
  const query = queryOf(request.url, rules);
  // kubo reads a flag without a value as true. ipfs-cluster reads any such option as not given.
  const isKubo = request.routeOptions.url?.startsWith(rpcPrefix) === true;
  const flagOf = (value: string): boolean | undefined =>
    value === '' && isKubo ? true : booleanOf(value);
  const known = rules.flatMap((each) => each.known ?? []);
  const fixed = new Map(rules.flatMap((each) => Object.entries(each.fixed ?? {})));
  const isKnown = (name: string): boolean =>
    known.some((each) => (each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : each === name));
  for (const [name, given] of query) {
    const values = fixed.get(name);
    const isFlag = values?.some((one) => /^(true|false)$/.test(one)) ?? given === '';
    const value = isFlag ? String(flagOf(given) ?? given) : given;
    if (value === '' || isKnown(name) || values?.includes(value)) continue;
    const instead = values?.[0] === undefined ? '' : `it takes ${values[0]}`;
    throw unsupported(`the option ${name}=${value.slice(0, 200)}`, instead);
  }
  const wrong = (name: string, takes: string): AgentError =>
    malformed(`the option ${name} takes ${takes}, not ${query.get(name)}`);
  const text = (name: string): string | undefined => query.get(name) || undefined;
  return {
    text,
    flag: (name, otherwise = false) => {
      const value = query.get(name);
      if (value === null || (value === '' && !isKubo)) return otherwise;
      const flag = flagOf(value);
      if (flag === undefined) throw wrong(name, 'true or false');
      return flag;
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
