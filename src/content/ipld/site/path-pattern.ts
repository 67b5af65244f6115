/**
 * The path patterns of `_redirects` and `_headers`. `:name` matches one segment, and one `*` any
 * text. A match takes time in proportion to the pattern, however long the path is.
 */
import { unescape as percentDecoded } from 'node:querystring';

export interface PathPattern {
  /** The whole segments before the `*`, decoded. */
  readonly segments: readonly string[];
  /** The text between the last slash and the `*`, and all that follows it. null without a `*`. */
  readonly star: { readonly head: string; readonly tail: string } | null;
}

/** A request's path, cut up once for all patterns. */
export interface SitePath {
  readonly sent: string;
  readonly decoded: string;
  readonly segments: readonly { readonly sent: string; readonly name: string; at: number }[];
}

/** The values of the placeholders and of `:splat`, as the visitor sent them. */
export type Captures = ReadonlyMap<string, string>;

const isPlaceholder = (segment: string): boolean => segment.startsWith(':');

export function sitePathOf(sent: string): SitePath {
  const segments = [...sent.matchAll(/[^/]+/g)].map(({ 0: segment, index }) => ({
    sent: segment,
    name: percentDecoded(segment),
    at: index,
  }));
  return { sent, decoded: percentDecoded(sent), segments };
}

/** The pattern, or the reason why this text is not a pattern. */
export function patternOf(text: string): PathPattern | string {
  if (/^(https?:)?\/\/[^/]/i.test(text)) return 'it names a host, and only paths are matched';
  if (!text.startsWith('/')) return 'a path begins with /';
  if (text.includes('?')) return 'a query is not matched';
  const [before = '', tail, ...more] = text.split('*');
  if (more.length > 0) return 'a path has at most one *';
  const parts = before.split('/');
  const head = tail === undefined ? '' : (parts.pop() ?? '');
  const placeholders = parts.filter(isPlaceholder);
  if (isPlaceholder(head) || tail?.includes('/:')) return 'a placeholder comes before the *';
  if (placeholders.some((name) => !/^:\w[\w-]*$/.test(name)))
    return 'a placeholder is a whole segment of letters, digits, _ and -';
  if (new Set(placeholders).size < placeholders.length) return 'a placeholder occurs twice';
  return {
    segments: parts.filter(Boolean).map((part) => percentDecoded(part)),
    star: tail === undefined ? null : { head: percentDecoded(head), tail: percentDecoded(tail) },
  };
}

/** The length of the start of `sent` that decodes to `head`. */
function sentLengthOf(head: string, sent: string): number {
  let length = 0;
  for (let bytes = Buffer.byteLength(head); bytes > 0; bytes--)
    length += sent[length] === '%' ? 3 : 1;
  return length;
}

/** null if the path does not match. A final slash makes no difference. */
export function capturesOf({ segments, star }: PathPattern, path: SitePath): Captures | null {
  const captures = new Map<string, string>();
  for (const [at, wanted] of segments.entries()) {
    const segment = path.segments[at];
    if (segment === undefined) return null;
    if (isPlaceholder(wanted)) captures.set(wanted, segment.sent);
    else if (wanted !== segment.name) return null;
  }
  const next = path.segments[segments.length];
  if (star === null) return next === undefined ? captures : null;
  if (next === undefined) return star.head + star.tail === '' ? captures.set(':splat', '') : null;
  if (!next.name.startsWith(star.head) || !path.decoded.endsWith(star.tail)) return null;
  return captures.set(':splat', path.sent.slice(next.at + sentLengthOf(star.head, next.sent)));
}
