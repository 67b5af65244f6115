/** The rules of a site's `_headers` file: a path on one line, and its headers on the next ones. */
import {
  capturesOf,
  type PathPattern,
  patternOf,
  type SitePath,
  sitePathOf,
} from './path-pattern.ts';
import { type Problem, type RuleFile, ruleLinesOf, skipped } from './rule-file.ts';

/** Proxies refuse a response whose head is much longer. */
const headBytesMax = 16 * 1024;
const lineBytesMax = 8 * 1024;
const excessText =
  'with it the headers exceed 16 KiB; a response that matches so many gets only the first 16 KiB';

/** The values of each header, by its name in lower case. */
export type SiteHeaders = ReadonlyMap<string, readonly string[]>;

export interface HeaderRule {
  readonly path: PathPattern;
  readonly headers: SiteHeaders;
}

const refusals: readonly (readonly [name: RegExp, why: string])[] = [
  [
    /^(content-(length|encoding|range)|transfer-encoding|accept-ranges|trailer|te)$/,
    'it would change the framing of the response',
  ],
  [
    /^(connection|keep-alive|upgrade|alt-svc|http2-settings|proxy-.*|x-accel-.*|x-sendfile)$/,
    'it would steer the connection or a proxy',
  ],
  [/^(age|allow|content-location|date|etag|server|x-ipfs-.*)$/, 'the gateway sets that header'],
  [/^location$/, 'redirects belong in _redirects'],
  [/^clear-site-data$/, 'it would clear the cookies of other sites too'],
  [/^basic-auth$/, 'there is NO password protection, and this file is public too'],
];

/** The name and the value, or the reason why the line is not honoured. */
function headerOf(line: string): readonly [name: string, value: string] | string {
  const [, written, value = ''] = /^([a-z][\w-]*)[ \t]*:[ \t]*(.*)$/is.exec(line) ?? [];
  if (written === undefined) return 'a line is a path, or NAME: VALUE';
  if (line.length > lineBytesMax) return `a header has at most ${lineBytesMax} bytes`;
  if (/[^\t -~]/.test(value)) return 'a value has only printable ASCII characters';
  const name = written.toLowerCase();
  if (name === 'set-cookie' && /[;,]\s*domain\s*=/i.test(value))
    return 'a cookie with a Domain would reach other sites';
  return refusals.find(([pattern]) => pattern.test(name))?.[1] ?? [name, value];
}

const sentBytesOf = (name: string, value: string): number => `${name}: ${value}\r\n`.length;

/** A header's line, and the rule that it belongs to. */
interface HeaderLine {
  readonly line: number;
  readonly rule: HeaderRule;
  readonly name: string;
  readonly bytes: number;
  /** The rule's pattern, as a path that the pattern matches. */
  readonly sample: SitePath;
}

/** Sites rely on a host that joins the values of these headers. */
const additive = /^(content-security-policy|permissions-policy|x-robots-tag|link|set-cookie)/;
const comparisonsMax = 20_000;

/** Whether the later line takes a value away, other than as the exception to a wider rule. */
function replaces(later: HeaderLine, earlier: HeaderLine): boolean {
  const { name, rule } = later;
  const kept = rule.headers.get(name) ?? [];
  const isReplaced =
    capturesOf(rule.path, earlier.sample) !== null ||
    (additive.test(name) && capturesOf(earlier.rule.path, later.sample) !== null);
  return isReplaced && (earlier.rule.headers.get(name) ?? []).some((one) => !kept.includes(one));
}

/** Names the lines whose values are lost, although Cloudflare Pages would send them too. */
function lossesOf(lines: readonly HeaderLine[]): Problem[] {
  const problems: Problem[] = [];
  let comparisons = 0;
  for (const all of Map.groupBy(lines, ({ name }) => name).values()) {
    const same = all.filter(({ rule }, at) => rule !== all[at - 1]?.rule);
    for (const [at, earlier] of same.entries()) {
      comparisons += same.length - at - 1;
      if (comparisons > comparisonsMax) return problems;
      const later = same.slice(at + 1).find((one) => replaces(one, earlier));
      if (later === undefined) continue;
      const text = `line ${later.line} replaces this value where both paths match; none are joined`;
      problems.push({ line: earlier.line, text });
    }
  }
  return problems;
}

/**
 * Names the line from which a response may lose headers. It assumes that one request can match all
 * paths, because comparing each pair of them would take too long.
 */
function excessOf(lines: readonly HeaderLine[]): Problem[] {
  const sizes = new Map<string, { rule: HeaderRule; bytes: number; bytesMax: number }>();
  let totalBytes = 0;
  for (const { line, rule, name, bytes: lineBytes } of lines) {
    const before = sizes.get(name) ?? { rule, bytes: 0, bytesMax: 0 };
    const bytes = lineBytes + (before.rule === rule ? before.bytes : 0);
    const bytesMax = Math.max(bytes, before.bytesMax);
    sizes.set(name, { rule, bytes, bytesMax });
    totalBytes += bytesMax - before.bytesMax;
    if (totalBytes > headBytesMax) return [{ line, text: excessText }];
  }
  return [];
}

export function parseHeaders(text: string): RuleFile<HeaderRule> {
  const rules: HeaderRule[] = [];
  const problems: Problem[] = [];
  const headerLines: HeaderLine[] = [];
  let headers: Map<string, string[]> | null = null;
  let sample = sitePathOf('/');
  for (const line of ruleLinesOf(text)) {
    if (/^(\/|\*|https?:\/\/)/i.test(line.text)) {
      const written = line.text.replace(/\s#.*/s, '').trim();
      const path = patternOf(written);
      sample = sitePathOf(written);
      headers = new Map();
      if (typeof path === 'string') problems.push(skipped(line, `${path}; so are its headers`));
      else rules.push({ path, headers });
      continue;
    }
    const header = headerOf(line.text);
    if (typeof header === 'string') problems.push(skipped(line, header));
    else if (headers === null) problems.push(skipped(line, 'a path comes before its headers'));
    else headers.set(header[0], [...(headers.get(header[0]) ?? []), header[1]]);
    const rule = rules.at(-1);
    if (typeof header !== 'string' && rule?.headers === headers)
      headerLines.push({
        line: line.number,
        rule,
        name: header[0],
        bytes: sentBytesOf(...header),
        sample,
      });
    // The line may be a path without its slash, whose headers must not go to the path before it.
    if (typeof header === 'string' && !/[\s:]/.test(line.text)) headers = null;
  }
  // The excess comes first, because only the first problems are shown.
  return { rules, problems: [...excessOf(headerLines), ...problems, ...lossesOf(headerLines)] };
}

/** The last matching rule for a header counts. Headers beyond 16 KiB are dropped. */
export function headersAt(rules: readonly HeaderRule[], path: SitePath): SiteHeaders {
  const matching = rules.filter((rule) => capturesOf(rule.path, path) !== null);
  const all = new Map(matching.flatMap(({ headers }) => [...headers]));
  let bytes = 0;
  for (const [name, values] of all) {
    bytes += values.reduce((sum, value) => sum + sentBytesOf(name, value), 0);
    if (bytes > headBytesMax) all.delete(name);
  }
  return all;
}
