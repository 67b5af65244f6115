/**
 * One try to download a snapshot, from an offset. It has two parts, so that the room can be checked
 * between the headers and the body. Throws `not-found` if the server says no, and `unavailable` if
 * another try may work.
 */
import { open } from 'node:fs/promises';
import { AgentError, errorText, systemCode } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { peek } from '#base/system/byte-streams.ts';
import type { HttpClient, HttpResponse } from '#base/system/http-client.ts';
import { snapshotVersion } from '#base/wire/fleet/snapshot-message.ts';
import type { Opened } from './rules/fetch-steps.ts';

const redirectsMax = 10;
const redirects = [301, 302, 303, 307, 308];
/** Gigabytes of unwritten pages would delay the syncs of the log. */
const syncEveryBytes = 128 * 1024 * 1024;

export interface DownloadRequest {
  readonly url: string;
  readonly offset: number;
  /** The file that the first `offset` bytes are from. The server sends any other from its start. */
  readonly version: string | null;
}

export interface Download {
  readonly opened: Opened;
  readonly body: AsyncIterable<Uint8Array> | readonly Uint8Array[];
}

const brokenBy = (thrown: unknown): AgentError =>
  thrown instanceof AgentError ? thrown : new AgentError('unavailable', errorText(thrown));

const headerOf = ({ headers }: HttpResponse, name: string): string => String(headers[name] ?? '');

/** `If-Range` takes no weak ETag. */
function versionOf(response: HttpResponse): string | null {
  const etag = headerOf(response, 'etag');
  const version = etag.startsWith('"') ? etag : headerOf(response, 'last-modified');
  return snapshotVersion.safeParse(version).data ?? null;
}

function headersFor(url: URL, { offset, version }: DownloadRequest): Record<string, string> {
  const login = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`));
  return {
    ...(url.username !== '' && { authorization: `Basic ${login.toString('base64')}` }),
    ...(offset > 0 && { range: `bytes=${offset}-` }),
    ...(offset > 0 && version !== null && { 'if-range': version }),
  };
}

/** A login is not passed on to another origin. */
function redirectedTo(location: string, from: URL): URL {
  const url = URL.parse(location, from.href);
  if (url === null || (url.protocol !== 'https:' && url.protocol !== from.protocol))
    throw new AgentError('not-found', 'the server redirects to an invalid or less secure URL');
  if (url.origin !== from.origin) return url;
  url.username ||= from.username;
  url.password ||= from.password;
  return url;
}

async function follow(
  client: HttpClient,
  request: DownloadRequest,
): Promise<{ url: URL; response: HttpResponse }> {
  // The parent ends this process to cancel.
  const { signal } = new AbortController();
  let url = new URL(request.url);
  for (let count = 0; count <= redirectsMax; count++) {
    const headers = headersFor(url, request);
    const response = await client.request(url, { method: 'GET', headers, signal });
    if (!redirects.includes(response.statusCode)) return { url, response };
    await response.body.dump();
    url = redirectedTo(headerOf(response, 'location'), url);
  }
  throw new AgentError('not-found', `the server redirects more than ${redirectsMax} times`);
}

async function begin(client: HttpClient, request: DownloadRequest): Promise<Download> {
  const { url, response } = await follow(client, request);
  const { statusCode } = response;
  const version = versionOf(response);
  if (statusCode === 200) {
    const { head, all } = await peek(response.body, 4);
    const isCompressed = head.toString('hex', 0, 4) === '28b52ffd';
    const bytesTotal = Number(headerOf(response, 'content-length')) || null;
    return { opened: { url: url.href, offset: 0, version, bytesTotal, isCompressed }, body: all };
  }
  const [, start, total] =
    /^bytes (?:(\d+)-\d+|\*)\/(\d+|\*)$/.exec(headerOf(response, 'content-range')) ?? [];
  const { offset } = request;
  const bytesTotal = Number(total) || null;
  const known = { url: url.href, offset, bytesTotal, isCompressed: false };
  const opened = { ...known, version: version ?? request.version };
  if (statusCode === 206 && offset > 0 && Number(start) === offset)
    return { opened, body: response.body };
  // The file ends at the offset or before it.
  if (statusCode === 416 && offset > 0 && bytesTotal !== null) return { opened, body: [] };
  const mayPass = statusCode >= 500 || statusCode === 408 || statusCode === 429;
  throw new AgentError(
    mayPass ? 'unavailable' : 'not-found',
    `the server answered with status ${statusCode}`,
  );
}

export const beginDownload = (client: HttpClient, request: DownloadRequest): Promise<Download> =>
  begin(client, request).catch((thrown: unknown) => {
    throw brokenBy(thrown);
  });

async function* chunksOf({ body }: Download): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
  } catch (thrown) {
    throw brokenBy(thrown);
  }
}

/** Appends the body to the file. Throws `disk-full` for any failure of the disk. */
export async function finishDownload(
  download: Download,
  path: string,
  onBytes: (bytes: number) => void,
): Promise<void> {
  let unsyncedBytes = 0;
  try {
    const file = await open(path, 'a', 0o600);
    try {
      for await (const chunk of swept(chunksOf(download))) {
        await file.appendFile(chunk);
        onBytes(chunk.length);
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < syncEveryBytes) continue;
        unsyncedBytes = 0;
        await file.datasync();
      }
    } finally {
      await file.datasync().finally(() => file.close());
    }
  } catch (thrown) {
    if (thrown instanceof AgentError || systemCode(thrown) === '') throw thrown;
    throw new AgentError('disk-full', `the snapshot could not be written: ${errorText(thrown)}`);
  }
}
