/**
 * The rules of a site's `_redirects` file (specs.ipfs.tech/http-gateways/web-redirects-file). Sites
 * bring Netlify's other rules too, so a line that is not supported is skipped and reported.
 */
import { unescape as percentDecoded } from 'node:querystring';
import {
  type Captures,
  capturesOf,
  type PathPattern,
  patternOf,
  type SitePath,
} from './path-pattern.ts';
import { type Problem, type RuleFile, ruleLinesOf, skipped } from './rule-file.ts';

const statuses = ['200', '301', '302', '303', '307', '308', '404', '410', '451'];
const urlStart = /^(https?|ipfs|ipns):\/\//;
/** With this limit a target stays in proportion to the request's path. */
const capturesUsedMax = 16;
/** Each rule with a missing target costs the gateway several lookups. */
const outcomesMax = 8;

export interface Redirect {
  readonly from: PathPattern;
  readonly to: string;
  readonly status: number;
}

/** What a rule makes of one path. */
export type RedirectOutcome = Omit<Redirect, 'from'>;

export const isRedirection = ({ status }: RedirectOutcome): boolean =>
  status >= 300 && status < 400;

/** The rule, or the reason why it is not supported. */
function redirectOf([path = '', to, written = '301', ...more]: string[]): Redirect | string {
  const from = patternOf(path);
  if (typeof from === 'string') return from;
  if (from.star?.tail) return 'FROM has * only at its end';
  if (to === undefined) return 'a rule is FROM TO [STATUS]';
  if (/^[^/:]+=/.test(to)) return 'a query is not matched';
  if ([written, ...more].some((word) => word.includes('=')))
    return 'conditions such as Country, Language and Role are not supported';
  if (more.length > 0) return 'a rule is FROM TO [STATUS]';
  const status = written.replace(/!$/, '');
  if (!statuses.includes(status)) return `STATUS is one of ${statuses.join(', ')}`;
  if (!to.startsWith('/') && !urlStart.test(to)) return 'TO begins with /, or is a URL';
  if (!status.startsWith('3') && (urlStart.test(to) || to.startsWith('//')))
    return 'the gateway is no proxy, so only a redirect leads to a URL';
  if (/^(\w+:)?\/\/[^/?#]*:[a-z_]/i.test(to)) return 'the host of TO has no placeholder';
  if (to.split(/:[a-z_]/i).length > capturesUsedMax + 1)
    return `TO has at most ${capturesUsedMax} placeholders`;
  return { from, to, status: Number(status) };
}

export function parseRedirects(text: string): RuleFile<Redirect> {
  const rules: Redirect[] = [];
  const problems: Problem[] = [];
  for (const line of ruleLinesOf(text)) {
    const words = line.text.replace(/\s#.*/s, '').trim().split(/\s+/);
    const rule = redirectOf(words);
    if (typeof rule === 'string') problems.push(skipped(line, rule));
    else rules.push(rule);
    // Netlify's `!` lets a rule hide a file, which the spec forbids.
    if (typeof rule !== 'string' && words[2]?.endsWith('!'))
      problems.push({ line: line.number, text: 'its ! has no effect: a file wins over a rule' });
  }
  return { rules, problems };
}

/** The longest name counts, so `:year-:month` and `:post-id` both work. */
function filled(text: string, captures: Captures, escaped: (value: string) => string): string {
  const names = [...captures.keys()].sort((a, b) => b.length - a.length);
  return text.replace(/:[\w-]+/g, (word) => {
    const name = names.find((one) => word === one || word.startsWith(`${one}-`));
    return name === undefined ? word : escaped(captures.get(name) ?? '') + word.slice(name.length);
  });
}

function targetOf(to: string, captures: Captures): string {
  const [, path = '', rest = ''] = /^([^?#]*)(.*)$/s.exec(to) ?? [];
  const target =
    filled(path, captures, (value) => value.replace(/[\\#]/g, encodeURIComponent)) +
    filled(rest, captures, (value) => value.replace(/[&+=#]/g, encodeURIComponent));
  // A visitor's slashes must not turn a path into the address of another host.
  return to.startsWith('//') ? target : target.replace(/^\/+/, '/');
}

/** The outcomes of the first rules that match the path, in their order. */
export function outcomesOf(rules: readonly Redirect[], path: SitePath): RedirectOutcome[] {
  const outcomes: RedirectOutcome[] = [];
  for (const { from, to, status } of rules) {
    const captures = capturesOf(from, path);
    if (captures !== null) outcomes.push({ to: targetOf(to, captures), status });
    if (outcomes.length === outcomesMax) break;
  }
  return outcomes;
}

/** Joins the two queries. A parameter of the visitor's replaces the rule's of that name. */
export function locationOf({ to }: RedirectOutcome, search: string): string {
  const ascii = to.toWellFormed().replace(/[^!-~]+/g, encodeURIComponent);
  const [, path = '', own = '', fragment = ''] = /^([^?#]*)\??([^#]*)(.*)$/s.exec(ascii) ?? [];
  const keyOf = (pair: string): string => percentDecoded(pair.replace(/=.*/s, ''));
  const visitors = search.slice(1).split('&');
  const taken = new Set(visitors.map(keyOf));
  const kept = own.split('&').filter((pair) => !taken.has(keyOf(pair)));
  const query = [...kept, ...visitors].filter(Boolean).join('&');
  return path + (query && `?${query}`) + fragment;
}
