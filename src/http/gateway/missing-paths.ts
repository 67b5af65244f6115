/** Answers a path that a site lacks by the rules of its `_redirects` file. */
import { unescape as percentDecoded } from 'node:querystring';
import { errorText } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import { sizeOf } from '../../content/formats/file-bytes.ts';
import { savedText } from '../../system/saved-text.ts';
import { collected, started } from '../server/byte-range.ts';
import { bytesOf, fileAt, sendFile, typeOf } from './file-responses.ts';
import { parseRedirects, type Rule, redirectsBytesMax, ruleFor } from './redirects-file.ts';
import { type Found, partsOf } from './response.ts';

/** The site is wrong, not the request. */
const brokenSite = (text: string): ProblemError =>
  new ProblemError('bad-request', text, { status: 500 });

async function rulesOf(root: Found): Promise<Rule[]> {
  const file = await fileAt(root, root.start, ['_redirects']);
  if (file === null) return [];
  if (sizeOf(file) > redirectsBytesMax)
    throw brokenSite(`_redirects has more than ${redirectsBytesMax} bytes`);
  const bytes = await collected(bytesOf(root, file));
  try {
    // A comment in another encoding does no harm.
    return parseRedirects(savedText(bytes) ?? bytes.toString());
  } catch (thrown) {
    throw brokenSite(errorText(thrown));
  }
}

/** The visitor's query follows that of the rule. */
function locationOf(to: string, search: string): string {
  const [, base = '', fragment = ''] = /^([^#]*)(.*)$/s.exec(to) ?? [];
  const query = base.includes('?') ? search.replace('?', '&') : search;
  const ascii = (text: string): string => text.replace(/[^!-~]+/g, encodeURIComponent);
  return ascii(base) + query + ascii(fragment);
}

/** `root` has the names that were asked for, and the site as its target. null: no rule applies. */
export async function sendByRule(root: Found): Promise<unknown> {
  const { request, reply, start, mount } = root;
  const rule = ruleFor(await rulesOf(root), root.names);
  if (rule === null) return null;
  if (rule.status >= 300 && rule.status < 400) {
    reply.header('cache-control', mount.pageCacheControl);
    return reply.redirect(locationOf(rule.to, partsOf(root).search), rule.status);
  }
  const asked = rule.to
    .replace(/[?#].*/s, '')
    .split('/')
    .filter(Boolean);
  const path = asked.map((name) => percentDecoded(name));
  for (const names of [path, [...path, 'index.html']]) {
    const file = await fileAt(root, start, names);
    if (file === null) continue;
    const name = names.at(-1) ?? '';
    if (rule.status === 200) return sendFile({ ...root, target: file.cid }, file, name);
    root.reader.reserve(sizeOf(file));
    const type = await typeOf(root, file, name);
    const body = request.method === 'HEAD' ? undefined : await started(bytesOf(root, file));
    reply.header('cache-control', mount.pageCacheControl);
    return reply.code(rule.status).type(type).send(body);
  }
  return null;
}
