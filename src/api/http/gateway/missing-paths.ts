/**
 * Answers a path that a site lacks, with the first of these that exists: PATH.html, the file of the
 * previous version, the target of a rule in `_redirects`, and 404.html. Each function resolves with
 * null if it has no answer.
 */
import { unescape as percentDecoded } from 'node:querystring';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { sitePathOf } from '#content/ipld/site/path-pattern.ts';
import {
  isRedirection,
  locationOf,
  outcomesOf,
  type RedirectOutcome,
} from '#content/ipld/site/redirects-file.ts';
import { startReading } from '../server/byte-range.ts';
import { bytesOf, fileAt, sendFile, typeOf } from './file-responses.ts';
import { type Found, partsOf, urlPathOf } from './response.ts';

const errorPage: RedirectOutcome = { to: '/404.html', status: 404 };

type OpenPrevious = () => Promise<Found | null>;

const withEnding = (names: readonly string[]): string[] => [
  ...names.slice(0, -1),
  `${names.at(-1)}.html`,
];

/** Sends the file at these names. An error page keeps its own type and the gateway's caching. */
async function sendAt(found: Found, names: readonly string[], status = 200): Promise<unknown> {
  const { request, reply, mount } = found;
  const file = await fileAt(found, found.start, names);
  if (file === null) return null;
  const name = names.at(-1) ?? '';
  if (status === 200) return answered(sendFile({ ...found, target: file.cid }, file, name));
  found.reader.reservePipe(sizeOf(file));
  const type = await typeOf(found, file, name);
  const body = request.method === 'HEAD' ? undefined : await startReading(bytesOf(found, file));
  reply.header('etag', `"${file.cid}"`).header('cache-control', mount.pageCacheControl);
  return answered(reply.code(status).type(type).send(body));
}

/** A reply resolves with nothing once it is sent, which must not count as no answer. */
async function answered(sending: unknown): Promise<true> {
  await sending;
  return true;
}

function redirect({ reply, mount }: Found, location: string, status: number): Promise<true> {
  reply.header('cache-control', mount.pageCacheControl);
  return answered(reply.redirect(location, status));
}

/** Answers `/PATH` with PATH.html. `/PATH/` leads there, since its relative links would break. */
export async function sendAsPage(found: Found): Promise<unknown> {
  const { site, start, names } = found;
  if (site === null || names.length === 0) return null;
  const { path, search } = partsOf(found);
  if (!path.endsWith('/')) return sendAt(found, withEnding(names));
  const page = await fileAt(found, start, withEnding(names));
  return page && redirect(found, urlPathOf('', names) + search, 301);
}

async function sendOutcome(found: Found, outcome: RedirectOutcome): Promise<unknown> {
  const { to, status } = outcome;
  if (isRedirection(outcome))
    return redirect(found, locationOf(outcome, partsOf(found).search), status);
  const sent = to.replace(/[?#].*/s, '').split('/');
  const names = sent.filter(Boolean).map((name) => percentDecoded(name));
  return (
    (await sendAt(found, names, status)) ??
    (await sendAt(found, [...names, 'index.html'], status)) ??
    (names.length === 0 ? null : sendAt(found, withEnding(names), status))
  );
}

export async function sendInPlace(found: Found, openPrevious?: OpenPrevious): Promise<unknown> {
  if (found.site === null) return null;
  const page = await sendAsPage(found);
  if (page !== null) return page;
  const path = sitePathOf(partsOf(found).path);
  const outcomes = [...outcomesOf(found.site.redirects, path), errorPage];
  // A rule that says where a file went, or that it is gone, wins over the previous version.
  const mayLend = outcomes[0]?.status === 200 || outcomes[0]?.status === 404;
  const previous = mayLend && (await openPrevious?.());
  let answer = previous ? await sendAt(previous, found.names) : null;
  for (const outcome of outcomes) answer ??= await sendOutcome(found, outcome);
  return answer;
}
