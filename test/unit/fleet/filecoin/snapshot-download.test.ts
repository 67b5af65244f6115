/** What one try of a download makes of the answers of real servers. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { createHttpClient } from '#base/system/http-client.ts';
import { beginDownload, finishDownload } from '#fleet/filecoin/snapshot-download.ts';
import { serve } from '../../../http-server.ts';
import { scratchHome } from '../../cli/command-line.ts';
import { startArchive } from './archive.ts';

function begin(url: string, offset = 0, version: string | null = null) {
  const client = createHttpClient();
  onTestFinished(client.close);
  return beginDownload(client, { url, offset, version });
}

async function served(answer: Parameters<typeof serve>[0]): Promise<string> {
  const server = await serve(answer);
  onTestFinished(server.close);
  return server.url;
}

test('a broken download goes on at its offset, behind the redirect', async () => {
  const head = zstdCompressSync('a snapshot that is long enough');
  const archive = Object.assign(await startArchive({ head }), { breaks: [10] });
  onTestFinished(archive.close);
  const file = join(scratchHome().home, 'download');
  const first = await begin(archive.url);
  const { url, version } = first.opened;
  expect(first.opened).toMatchObject({ offset: 0, bytesTotal: head.length, isCompressed: true });
  expect(url).toMatch(/\/file$/);
  await expect(finishDownload(first, file, () => null)).rejects.toMatchObject({
    code: 'unavailable',
  });
  const second = await begin(url, readFileSync(file).length, version);
  await finishDownload(second, file, () => null);
  expect(readFileSync(file)).toEqual(head);
  archive.publish({ head });
  expect((await begin(url, 10, version)).opened).toMatchObject({ offset: 0, version: '"1"' });
});

test('a weak ETag gives way to the time of modification', async () => {
  const modified = 'Tue, 05 Jan 2027 10:00:00 GMT';
  const url = await served((_, response) =>
    response.writeHead(200, { etag: 'W/"1"', 'last-modified': modified }).end('file'),
  );
  expect((await begin(url)).opened.version).toBe(modified);
});

test.for([
  [404, {}, 'not-found'],
  [503, {}, 'unavailable'],
  [206, { 'content-range': 'bytes 3-9/10' }, 'not-found'],
  [302, { location: '/again' }, 'not-found'],
  [302, { location: 'ftp://127.0.0.1/file' }, 'not-found'],
] as const)('the answer %i with %o is %s', async ([status, headers, code]) => {
  const url = await served((_, response) => response.writeHead(status, headers).end());
  await expect(begin(url, 5)).rejects.toMatchObject({ code });
});

test('a login follows a redirect only within its origin', async () => {
  const logins: unknown[] = [];
  const elsewhere = await served(({ headers }, response) => {
    logins.push(headers.authorization);
    response.end('file');
  });
  const url: string = await served((request, response) => {
    logins.push(request.headers.authorization);
    response.writeHead(302, { location: request.url === '/' ? `${url}/next` : elsewhere }).end();
  });
  await begin(url.replace('//', '//user:word@'));
  const login = `Basic ${btoa('user:word')}`;
  expect(logins).toEqual([login, login, undefined]);
});

test('a disk that fails is not taken for a broken connection', async () => {
  const download = await begin(await served((_, response) => response.end('file')));
  const path = join(scratchHome().home, 'missing/download');
  await expect(finishDownload(download, path, () => null)).rejects.toMatchObject({
    code: 'disk-full',
  });
});
