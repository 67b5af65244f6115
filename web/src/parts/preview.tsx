/**
 * The preview of a stored file, which is untrusted. The page fetches the bytes, so no URL holds the
 * token. Nothing that could run a script gets a URL of this origin: images and HTML become data
 * URLs, and a blob has a type that this file fixes.
 */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { FileEntry } from '../../../src/client/generated/types.ts';
import { request, urlOf } from '../api.ts';
import { size } from '../format.ts';
import { Empty } from './layout.tsx';
import { Markdown } from './markdown.tsx';

const textBytesMax = 200_000;
const imageBytesMax = 25e6;
const blobBytesMax = 200e6;
/** The frame's sandbox stops scripts, forms and redirects. This stops all other requests. */
const noRequests = `<!doctype html><meta http-equiv="Content-Security-Policy" content="default-src 'none'">`;

export const urlBelow = (route: string, cid: string, path: string, query = {}): string =>
  urlOf(['v1', route, cid, ...path.split('/').filter(Boolean)], query);

const dataUrlOf = (blob: Blob): Promise<string> =>
  new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });

interface Source {
  readonly url: string;
  readonly signal: AbortSignal;
  readonly file: FileEntry;
}

async function wholeOf({ url, signal, file }: Source, type: string, max: number): Promise<Blob> {
  if ((file.bytes ?? 0) > max) throw new Error(`it has more than ${size(max)}`);
  return new Blob([await (await request(url, { signal })).blob()], { type });
}

async function blobUrlOf(source: Source, type: string): Promise<string> {
  const url = URL.createObjectURL(await wholeOf(source, type, blobBytesMax));
  source.signal.addEventListener('abort', () => URL.revokeObjectURL(url));
  return url;
}

async function textPreview({ url, signal, file }: Source, type: string): Promise<VNode> {
  const isCut = (file.bytes ?? 0) > textBytesMax;
  const headers: Record<string, string> = isCut ? { range: `bytes=0-${textBytesMax - 1}` } : {};
  const text = await (await request(url, { signal, headers })).text();
  const note = isCut && <Empty>Only the first {size(textBytesMax)} are shown.</Empty>;
  if (type !== 'text/html')
    return (
      <>
        {note}
        {type === 'text/markdown' ? <Markdown text={text} /> : <pre>{text}</pre>}
      </>
    );
  const page = await dataUrlOf(new Blob([noRequests, text], { type: 'text/html;charset=utf-8' }));
  return (
    <>
      {note || <Empty>Shown without its scripts, styles and images.</Empty>}
      <iframe sandbox="" src={page} title={file.name} />
    </>
  );
}

async function previewOf(source: Source): Promise<VNode> {
  const { url, signal, file } = source;
  const [type = ''] = (file.mediaType ?? '').split(';');
  if (type.startsWith('image/'))
    return (
      <img src={await dataUrlOf(await wholeOf(source, type, imageBytesMax))} alt={file.name} />
    );
  if (type === 'application/pdf')
    return <iframe src={await blobUrlOf(source, 'application/pdf')} title={file.name} />;
  if (/^(video|audio)\//.test(type)) {
    // Where reading needs no token, the player streams a file of any size.
    const isOpen = (await fetch(url, { method: 'HEAD', signal })).ok;
    const src = isOpen ? url : await blobUrlOf(source, 'application/octet-stream');
    // biome-ignore lint/a11y/useMediaCaption: a stored file brings no captions
    return <video src={src} controls preload="metadata" aria-label={file.name} />;
  }
  if (/^text\/|[/+](json|xml|yaml|toml|sql|x-sh)$/.test(type)) return textPreview(source, type);
  throw new Error(`its type is ${type || file.type}`);
}

export function Preview({ cid, file }: { cid: string; file: FileEntry }): VNode {
  const url = urlBelow('content', cid, file.path);
  const [shown, setShown] = useState<{ url: string; view: VNode } | null>(null);
  useEffect(() => {
    const ended = new AbortController();
    void previewOf({ url, signal: ended.signal, file })
      .catch(({ message }: Error) => <Empty>No preview: {message}.</Empty>)
      .then((view) => ended.signal.aborted || setShown({ url, view }));
    return () => ended.abort();
  }, [url]);
  return <div class="preview">{shown?.url === url ? shown.view : <Empty>Loading…</Empty>}</div>;
}
