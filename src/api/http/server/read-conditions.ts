/** Evaluates `If-Match` and `If-None-Match` on a read (RFC 9110, section 13.1). */
import type { IncomingHttpHeaders } from 'node:http';
import { ProblemError } from '#base/problem-error.ts';

/** A tag may contain commas. */
const tagsIn = (header: string): string[] => header.match(/(W\/)?"[^"]*"|^\s*\*\s*$/g) ?? [];

const withoutWeak = (tag: string): string => tag.replace(/^W\//, '');

/**
 * Throws 412 if `If-Match` names none of the content's `etags`. Returns whether `If-None-Match`
 * names one of them, so that the answer is 304.
 */
export function isNotModified(headers: IncomingHttpHeaders, etags: readonly string[]): boolean {
  const { 'if-match': match, 'if-none-match': noneMatch = '' } = headers;
  const matches = (tag: string): boolean =>
    tag.trim() === '*' || etags.some((etag) => withoutWeak(etag) === tag);
  if (match !== undefined && !tagsIn(match).some(matches)) {
    const text = `If-Match: the content has changed, and its ETag is now ${etags[0]}`;
    throw new ProblemError('conflict', text, { status: 412 });
  }
  return tagsIn(noneMatch).map(withoutWeak).some(matches);
}
