/** A link that saves a file, or a folder as tar. */
import type { VNode } from 'preact';
import { tell } from '../actions.tsx';
import { errorOf, request, storedToken, urlOf } from '../api.ts';
import { lastNameOf } from '../tree.ts';

/** A plain link cannot send the token. So the gateway is asked as for a page, and gives a grant. */
async function linkTo(place: readonly string[]): Promise<string> {
  const url = urlOf(['ipfs', ...place]);
  const token = storedToken();
  if (token === null) return url;
  const headers = { authorization: `Basic ${btoa(`:${token}`)}`, accept: 'text/html' };
  const granted = await fetch(url, { method: 'HEAD', headers });
  if (!granted.ok) throw errorOf(granted.status, '');
  return granted.url;
}

async function save(cid: string, path: string, name: string): Promise<void> {
  const place = [cid, ...path.split('/').filter(Boolean)];
  const { headers } = await request(urlOf(['v1', 'content', ...place]), { method: 'HEAD' });
  const isFolder =
    headers.get('content-type') === 'application/x-tar' && !headers.has('accept-ranges');
  const link = document.createElement('a');
  link.href = `${await linkTo(place)}${isFolder ? '?format=tar' : ''}`;
  link.download = isFolder ? `${name}.tar` : name;
  link.click();
}

const tellFailure = ({ message }: Error): void => tell(`Not downloaded: ${message}`, true);

/** The browser saves each of them by itself. */
export function DownloadAll({ cid, paths }: { cid: string; paths: readonly string[] }): VNode {
  async function saveAll(): Promise<void> {
    for (const path of paths) await save(cid, path, lastNameOf(path));
  }
  return (
    <button type="button" onClick={() => saveAll().catch(tellFailure)}>
      Download {paths.length}
    </button>
  );
}

export function Download({
  cid,
  path = '',
  name,
}: {
  cid: string;
  path?: string;
  name: string;
}): VNode {
  const start = (): void => void save(cid, path, name || cid).catch(tellFailure);
  return (
    <button type="button" onClick={start} aria-label={`Download ${name || cid}`}>
      Download
    </button>
  );
}
