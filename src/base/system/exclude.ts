/** Matches the entries of a folder against the globs of `--exclude`. */
import { isAbsolute, posix, relative, resolve } from 'node:path';
import { LRUCache } from 'lru-cache';

/** Node's wildcards skip names that start with a dot, so dots become a noncharacter. */
const undotted = (text: string): string => text.replaceAll('.', '\ufdd0');

/** Braces, patterns such as `@(a|b)` and classes such as `[[:digit:]]`, which Node matches. */
const extended = /[{(]|\[:/;

/** An escaped character, a class, `**` as a whole name, or any other character. */
const tokens = /\\.|\[[!^]?(?:\\.|[^\\])(?:\\.|[^\]\\])*\]|(?<=^|\/)\*\*(?:\/|$)|\*+|./gsu;

const literal = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`;

function sourceOf(token: string): string {
  if (token === '**/') return '(?:.*/)?';
  if (token.startsWith('*')) return '[^/]*';
  if (token === '?') return '[^/]';
  const [, not, members] = /^\[([!^]?)(.+)\]$/su.exec(token) ?? [];
  if (members === undefined) return literal(token.replace(/^\\(?=.)/su, ''));
  const ranges = members.matchAll(/\\?(.)(?:-\\?(.))?/gsu);
  const sources = [...ranges].map(([, from = '', to = from]) =>
    to > from ? `${literal(from)}-${literal(to)}` : literal(from),
  );
  return `(?!/)[${not && '^'}${sources.join('')}]`;
}

/** By the rules of gitignore(5). Node's matcher has no escapes. */
function expressionOf(pattern: string): RegExp {
  const inside = pattern.endsWith('/**') ? '.+' : '';
  const parts = (inside ? pattern.slice(0, -2) : pattern).match(tokens) ?? [];
  return new RegExp(`^${parts.map(sourceOf).join('')}${inside}$`, 'su');
}

const expressions = new LRUCache<string, RegExp>({ max: 10_000, memoMethod: expressionOf });

const matches = (subject: string, pattern: string): boolean =>
  expressions.memo(pattern).test(subject) ||
  (extended.test(pattern) && posix.matchesGlob(undotted(subject), undotted(pattern)));

/**
 * As in .gitignore, a glob with a slash matches the path from the top folder, any other matches a
 * name at any depth, and a final slash restricts it to folders. An accent matches in both forms.
 */
export function isExcluded(globs: readonly string[], path: string, isFolder: boolean): boolean {
  return globs.some((glob) => {
    if (glob.endsWith('/') && !isFolder) return false;
    const pattern = glob.replace(/\/+$/, '').replace(/\/{2,}/g, '/');
    const subject = pattern.includes('/') ? path : posix.basename(path);
    return matches(subject.normalize(), pattern.replace(/^\.?\//, '').normalize());
  });
}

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
export const isList = (glob: string): boolean => /,/.test(glob.replace(/\{.*\}/, ''));

export const unmatchedText = (glob: string): string =>
  `--exclude '${glob}' matches nothing${isList(glob) ? '; repeat the option for each glob' : ''}`;
