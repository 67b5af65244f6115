/** The rules of a site's `_redirects` file (specs.ipfs.tech/http-gateways/web-redirects-file). */
import { AgentError } from '../../base/error.ts';

export const redirectsBytesMax = 64 * 1024;

const statuses = new Set(['200', '301', '302', '303', '307', '308', '404', '410', '451']);

export interface Rule {
  /** The segments of the pattern. `:name` matches one, and a last `*` all the rest. */
  readonly from: readonly string[];
  readonly to: string;
  readonly status: number;
}

function ruleOf(line: string, number: number): Rule {
  const refuse = (why: string): AgentError =>
    new AgentError('bad-request', `_redirects, line ${number}: ${why}`);
  const [from = '', to, written = '301', ...more] = line.split(/\s+/);
  // Netlify's `!` lets a rule hide a file. Here a file always wins, as the spec demands.
  const status = written.replace(/!$/, '');
  if (to === undefined || more.length > 0) throw refuse('a rule is FROM TO [STATUS]');
  if (!/^\/[^*]*\*?$/.test(from)) throw refuse('FROM begins with /, and has * only at its end');
  if (!statuses.has(status)) throw refuse(`STATUS is one of ${[...statuses].join(', ')}`);
  const isUrl = /^(https?|ipfs|ipns):\/\//.test(to) && status.startsWith('3');
  if (!to.startsWith('/') && !isUrl) throw refuse('TO is a path, or for a redirect a URL');
  const segments = from.split('/').filter(Boolean);
  const placeholders = segments.filter((segment) => segment.startsWith(':'));
  if (new Set(placeholders).size < placeholders.length) throw refuse('a placeholder occurs twice');
  return { from: segments, to, status: Number(status) };
}

/** Throws `bad-request` with the first wrong line. */
export function parseRedirects(text: string): Rule[] {
  return text
    .split(/\r\n?|\n/)
    .map((line) => line.replace(/(^|\s)#.*/s, '').trim())
    .flatMap((line, at) => (line === '' ? [] : ruleOf(line, at + 1)));
}

/** The values of the placeholders, escaped for a URL; null if the path does not match. */
function matchOf({ from }: Rule, names: readonly string[]): Map<string, string> | null {
  const values = new Map<string, string>();
  const escaped = names.map((name) => encodeURIComponent(name.toWellFormed()));
  for (const [at, segment] of from.entries()) {
    if (segment === '*') return values.set(':splat', escaped.slice(at).join('/'));
    const value = escaped[at];
    if (value === undefined) return null;
    if (segment.startsWith(':')) values.set(segment, value);
    else if (segment !== names[at] && segment !== value) return null;
  }
  return from.length === names.length ? values : null;
}

/** The first rule that matches the path, with its placeholders filled in. */
export function ruleFor(rules: readonly Rule[], names: readonly string[]): Rule | null {
  for (const rule of rules) {
    const values = matchOf(rule, names);
    if (values !== null)
      return { ...rule, to: rule.to.replace(/:[\w]+/g, (name) => values.get(name) ?? name) };
  }
  return null;
}
