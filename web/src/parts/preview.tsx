/**
 * The preview of a stored file, which is untrusted. The page fetches the bytes, so no URL holds the
 * token. Nothing that could run a script gets a URL of this origin: images and HTML become data
 * URLs, and a blob has a type that this file fixes.
 */

import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { ExtractedText, FileEntry } from '#api/client/generated/types.ts';
import { decodeText } from '#base/charset.ts';
import { get, request, urlOf } from '../api.ts';
import { count, size } from '../format.ts';
import { urlBelow } from '../tree.ts';
import { Empty } from './layout.tsx';
import { Markdown } from './markdown.tsx';

const textBytesMax = 200_000;
const imageBytesMax = 25e6;
const blobBytesMax = 200e6;
/**
 * The frame's sandbox stops scripts, forms, redirects and new windows. This stops all other
 * requests, and keeps a click on a link from emptying the frame.
 */
const noRequests = `<!doctype html><meta http-equiv="Content-Security-Policy" content="default-src 'none'"><base target="_blank">`;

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
  /** null if search has no text of the file. */
  readonly extracted: Promise<ExtractedText | null>;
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

const NoPreview = ({ why }: { why: string }): VNode => <Empty>No preview: {why}.</Empty>;

interface TextProps {
  readonly bytes: Uint8Array;
  readonly type: string;
  readonly file: FileEntry;
}

function formatted(text: string, { type, file }: TextProps): VNode {
  if (type === 'text/markdown') return <Markdown text={text} />;
  if (type !== 'text/html') return <pre>{text}</pre>;
  const page = `data:text/html;charset=utf-8,${encodeURIComponent(noRequests + text)}`;
  return (
    <>
      <Empty>Shown without its scripts, styles and images.</Empty>
      <iframe sandbox="" src={page} title={file.name} />
    </>
  );
}

function Text(props: TextProps): VNode {
  const { bytes, type, file } = props;
  const isCut = (file.bytes ?? 0) > bytes.length;
  const text = useMemo(() => decodeText(bytes, type), [bytes]);
  return (
    <>
      {isCut && <Empty>Only the first {size(textBytesMax)} are shown.</Empty>}
      {formatted(text, props)}
    </>
  );
}

/** These are text, but not such as people can read. */
const encodedTypes = /\/(rtf|rfc822|mbox)$/;

const Extracted = ({ text, nextOffset }: ExtractedText): VNode => (
  <>
    <Empty>
      This is the text that search has read from the file.
      {nextOffset !== null && ` Only the first ${count(nextOffset)} characters are shown.`}
    </Empty>
    <pre>{text}</pre>
  </>
);

/** Text has no control characters but white space, and those that a terminal's log holds. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it looks for
const controls = /[\0-\x06\x0e-\x1a\x1c-\x1f]/;

/** The bytes decide, because many kinds of text have a media type of their own, or none. */
async function textPreview(source: Source, type: string): Promise<VNode> {
  const { url, signal, file } = source;
  const isCut = (file.bytes ?? 0) > textBytesMax;
  const headers: Record<string, string> = isCut ? { range: `bytes=0-${textBytesMax - 1}` } : {};
  const bytes = new Uint8Array(await (await request(url, { signal, headers })).arrayBuffer());
  const isBinary = !type.startsWith('text/') && controls.test(decodeText(bytes, type));
  const extracted = await source.extracted;
  if (extracted !== null && (isBinary || encodedTypes.test(extracted.mediaType)))
    return <Extracted {...extracted} />;
  if (isBinary)
    throw new Error(
      'it is not text, an image, a PDF, video or audio, and search has no text of it',
    );
  return <Text {...{ bytes, type, file }} />;
}

function Media({ src, type, name }: { src: string; type: string; name: string }): VNode {
  const [hasFailed, setFailed] = useState(false);
  const onError = (): void => setFailed(true);
  if (hasFailed) return <NoPreview why="this browser cannot read its format, or it is damaged" />;
  if (type.startsWith('image/')) return <img src={src} alt={name} onError={onError} />;
  const Player = type.startsWith('audio/') ? 'audio' : 'video';
  return <Player src={src} controls preload="metadata" aria-label={name} onError={onError} />;
}

async function previewOf(source: Source): Promise<VNode> {
  const { url, signal, file } = source;
  const [type = ''] = (file.mediaType ?? '').split(';');
  if (file.type === 'symlink') throw new Error('it is a symbolic link');
  if (file.type !== 'file') throw new Error('it is IPLD data, not a file');
  if (file.bytes === 0) return <Empty>The file is empty.</Empty>;
  const media = (src: string): VNode => <Media src={src} type={type} name={file.name} />;
  if (type.startsWith('image/'))
    return media(await dataUrlOf(await wholeOf(source, type, imageBytesMax)));
  if (type === 'application/pdf')
    return <iframe src={await blobUrlOf(source, 'application/pdf')} title={file.name} />;
  if (!/^(video|audio)\//.test(type)) return textPreview(source, type);
  // Where reading needs no token, the player streams a file of any size.
  const isOpen = (await fetch(url, { method: 'HEAD', signal })).ok;
  return media(isOpen ? url : await blobUrlOf(source, 'application/octet-stream'));
}

/** A preview does not wait long for an index that is catching up. */
async function extractedTextOf(cid: string, file: FileEntry): Promise<ExtractedText | null> {
  if (file.type !== 'file' || /^(image|video|audio)\//.test(file.mediaType ?? '')) return null;
  const query = { cid, path: file.path, length: textBytesMax, timeoutMs: 2000 };
  return get<ExtractedText>(urlOf(['v1', 'search', 'text'], query)).catch(() => null);
}

export function Preview({ cid, file }: { cid: string; file: FileEntry }): VNode {
  const url = urlBelow('content', cid, file.path);
  const [shown, setShown] = useState<{ url: string; view: VNode } | null>(null);
  const [unread, setUnread] = useState<{ url: string; why: string } | null>(null);
  useEffect(() => {
    const ended = new AbortController();
    const extracted = extractedTextOf(cid, file);
    void extracted.then((found) => {
      if (found?.unread && !ended.signal.aborted) setUnread({ url, why: found.unread });
    });
    void previewOf({ url, signal: ended.signal, file, extracted })
      .catch(({ message }: Error) => <NoPreview why={message} />)
      .then((view) => ended.signal.aborted || setShown({ url, view }));
    return () => ended.abort();
  }, [url]);
  return (
    <div class="preview">
      {unread?.url === url && (
        <Empty>Search has read only a part of this file: {unread.why}.</Empty>
      )}
      {shown?.url === url ? shown.view : <Empty>Loading…</Empty>}
    </div>
  );
}
