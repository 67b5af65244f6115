/** Reads the chapters of an EPUB book, in reading order. */
import { addCollapsed, type TextSink, unreadable } from '../text-sink.ts';
import { htmlHandler } from './html.ts';
import { resolvePart, type ZipParts } from './zip-parts.ts';

/** Adds the book's title and authors, and returns the chapters that its package file lists. */
async function readPackage(parts: ZipParts, sink: TextSink): Promise<string[]> {
  const [root] = await parts.elements('META-INF/container.xml', 'rootfile');
  const name = root?.['full-path'] ?? '';
  const items = new Map<string | undefined, string>();
  const order: (string | undefined)[] = [];
  let isShown = false;
  await parts.read(name, {
    open: (element, { id, href = '', idref }) => {
      isShown = element === 'title' || element === 'creator';
      if (element === 'item') items.set(id, resolvePart(name, href));
      if (element === 'itemref') order.push(idref);
    },
    close: () => {
      isShown = false;
      sink.separate('\n');
    },
    text: (text) => isShown && addCollapsed(sink, text),
  });
  return order.flatMap((id) => items.get(id) ?? []).filter(parts.has);
}

export async function readEpub(parts: ZipParts, sink: TextSink): Promise<void> {
  const listed = await readPackage(parts, sink);
  const chapters = new Set([...listed, ...parts.names.filter((name) => /\.x?html?$/i.test(name))]);
  // Books without DRM list their fonts there, too.
  const encrypted = await parts.elements('META-INF/encryption.xml', 'CipherReference');
  if (encrypted.some(({ URI = '' }) => chapters.has(resolvePart('', URI))))
    throw unreadable('it is encrypted');
  // A relative link leads to another chapter, not to a file of the pin.
  const link = (target: string): unknown => target.includes(':') && sink.link(target);
  for (const chapter of chapters) {
    sink.separate('\n\n');
    await parts.read(chapter, htmlHandler({ ...sink, link }), 'html');
  }
}
