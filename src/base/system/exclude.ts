/** Matches the entries of a folder against the globs of `--exclude`. */
import { isAbsolute, relative, resolve } from 'node:path';
import ignore, { type Ignore } from 'ignore';
import { LRUCache } from 'lru-cache';
import { AgentError } from '../error.ts';

/**
 * Braces and extended globs, such as `{a,b}` and `@(a|b)`. By the rules of .gitignore they match
 * nothing, so what the user means to leave out would be stored or published.
 */
const alternatives = /(?<!\\)(\{[^{}]*(,|\.\.)[^{}]*\}|[@+!*?]\([^()]*\|[^()]*\)|[@+!]\([^()]*\))/;

function matcherOf(glob: string): Ignore {
  if (alternatives.test(glob))
    throw new AgentError(
      'bad-request',
      `the glob '${glob}' has alternatives; repeat the option for each, or escape the bracket`,
    );
  const rule = glob
    .replace(/\/{2,}/g, '/')
    .replace(/^\.\//, '/')
    .replace(/^[!#]/, '\\$&');
  return ignore({ ignorecase: false, allowRelativePaths: true }).add([rule.normalize()]);
}

/** A matcher remembers every path that it was asked for, so it is not kept for long. */
const matchers = new LRUCache<string, Ignore>({ max: 10_000, ttl: 1000, memoMethod: matcherOf });

/** By the rules of .gitignore. An accent matches in both of its forms. */
export const isExcluded = (globs: readonly string[], path: string, isFolder: boolean): boolean =>
  globs.some((glob) => matchers.memo(glob).ignores(path.normalize() + (isFolder ? '/' : '')));

/**
 * The glob, and what it means from inside the folder if it is a path into that from the working
 * folder, as a shell completes it.
 */
export function spellingsOf(glob: string, folder: string): string[] {
  if (!glob.replace(/\/+$/, '').includes('/')) return [glob];
  const inside = relative(resolve(folder), resolve(glob));
  if (inside === '' || /^\.\.(\/|$)/.test(inside) || isAbsolute(inside)) return [glob];
  return [glob, `/${inside}${glob.endsWith('/') ? '/' : ''}`];
}

/** Whether it looks like several globs with commas, which match nothing together. */
export const isList = (glob: string): boolean => glob.includes(',');

export const unmatchedText = (glob: string): string =>
  `--exclude '${glob}' matches nothing${isList(glob) ? '; repeat the option for each glob' : ''}`;
