/** A link that saves a file, or a folder as tar. */
import type { VNode } from 'preact';
import { tell } from '../actions.tsx';
import { get, request, urlOf } from '../api.ts';
import { lastNameOf } from '../tree.ts';

/** A plain link cannot send the token, so a protected download goes through memory. */
const protectedBytesMax = 2e9;

async function save(url: string, name: string): Promise<void> {
  const head = await fetch(url, { method: 'HEAD' });
  const isOpen = head.ok;
  const { headers } = isOpen ? head : await request(url, { method: 'HEAD' });
  if (!isOpen) {
    const { items } = await get<{ items: { type: string; bytes: number }[] }>(`${url}?list=true`);
    const bytes = items.reduce((sum, item) => sum + (item.type === 'file' ? item.bytes : 0), 0);
    if (bytes > protectedBytesMax) throw new Error('it has over 2 GB; use “bellwether get”');
  }
  const link = document.createElement('a');
  link.href = isOpen ? url : URL.createObjectURL(await (await request(url)).blob());
  const isFolder =
    headers.get('content-type') === 'application/x-tar' && !headers.has('accept-ranges');
  link.download = isFolder ? `${name}.tar` : name;
  link.click();
  URL.revokeObjectURL(link.href);
}

const contentUrl = (cid: string, path: string): string =>
  urlOf(['v1', 'content', cid, ...path.split('/').filter(Boolean)]);

const tellFailure = ({ message }: Error): void => tell(`Not downloaded: ${message}`, true);

/** The browser saves each of them by itself. */
export function DownloadAll({ cid, paths }: { cid: string; paths: readonly string[] }): VNode {
  async function saveAll(): Promise<void> {
    for (const path of paths) await save(contentUrl(cid, path), lastNameOf(path));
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
  const start = (): void => void save(contentUrl(cid, path), name || cid).catch(tellFailure);
  return (
    <button type="button" onClick={start} aria-label={`Download ${name || cid}`}>
      Download
    </button>
  );
}
