/** Reads Word and PowerPoint documents (docx, pptx), and what all Office Open XML has in common. */
import { posix } from 'node:path';
import { addLine, type ReadAttachment, type Separator, type TextSink } from '../text-sink.ts';
import { type MarkupHandler, nameSetOf } from './markup.ts';
import { resolvePart, type ZipParts } from './zip-parts.ts';

/** Where the text of a document goes, and that of the files in it. */
export interface Output {
  readonly sink: TextSink;
  readonly readAttachment: ReadAttachment;
}

export interface Relationship {
  readonly id: string;
  /** The last segment of its type, such as `slide`. */
  readonly type: string;
  /** A part, or the address of a hyperlink. */
  readonly target: string;
}

/** `part` is empty for the relationships of the whole document. */
export async function relationshipsOf(parts: ZipParts, part: string): Promise<Relationship[]> {
  const list = posix.join(posix.dirname(part), '_rels', `${posix.basename(part)}.rels`);
  return (await parts.elements(list, 'Relationship')).map((attributes) => {
    const { Id: id = '', Type: type = '', Target: target = '', TargetMode: mode } = attributes;
    const resolved = mode === 'External' ? target : resolvePart(part, target);
    return { id, type: posix.basename(type), target: resolved };
  });
}

/** A second form of the same content, text that was moved away, and readings of CJK text. */
const skipped = nameSetOf('Fallback moveFrom rPh rt fld');
const separators = new Map<string, Separator>([
  ['p', '\n'],
  ['br', '\n'],
  ['cr', '\n'],
  ['comment', '\n'],
  ['tab', '\t'],
  ['ptab', '\t'],
  ['footnoteReference', ' '],
  ['endnoteReference', ' '],
]);
/** The parts with more text that a part may refer to. */
const attached = nameSetOf(`header footer footnotes endnotes comments notesSlide diagramData chart
  drawing`);
/** Whole files in a document: text in another format, documents, and objects of other programs. */
const embedded = nameSetOf('aFChunk package oleObject');

/** Word, PowerPoint, comments and drawings all keep text in `t`, within paragraphs `p`. */
function textHandler(sink: TextSink): MarkupHandler {
  let skipDepth = 0;
  let isText = false;
  return {
    open: (name, { descr, val }) => {
      if (skipped.has(name)) skipDepth += 1;
      if (skipDepth > 0) return;
      // `text` is a comment on a slide, and `v` a label of a chart.
      isText = name === 't' || name === 'text' || name === 'v';
      sink.separate(separators.get(name) ?? (name === 'v' ? '\t' : ''));
      if (name === 'noBreakHyphen') sink.add('-');
      if (name === 'vertAlign' && val === 'superscript') sink.separate(' ');
      if (descr) addLine(sink, descr);
    },
    close: (name) => {
      if (skipped.has(name)) skipDepth = Math.max(0, skipDepth - 1);
      isText = false;
      if (name === 'p' && skipDepth === 0) sink.separate('\n');
    },
    text: (text) => {
      if (isText) sink.add(text);
    },
  };
}

/** Reads a part that the document refers to, or notes that it is missing. */
export async function readPart(
  parts: ZipParts,
  part: string,
  sink: TextSink,
  handler: MarkupHandler = textHandler(sink),
): Promise<void> {
  if (!parts.has(part)) sink.omit(`a part is missing: ${part || 'it has no name'}`);
  await parts.read(part, handler);
}

/** Reads the notes, comments, headers, drawings, embedded files and hyperlinks of a part. */
export async function readAttached(
  parts: ZipParts,
  part: string,
  output: Output,
  seen = new Set<string>(),
): Promise<void> {
  const { sink, readAttachment } = output;
  for (const { type, target } of await relationshipsOf(parts, part)) {
    if (type === 'hyperlink') sink.link(target);
    // The workbook of a chart repeats its labels.
    const isFile = embedded.has(type) && !part.includes('/charts/');
    if (!(isFile || attached.has(type)) || seen.has(target)) continue;
    seen.add(target);
    sink.separate('\n\n');
    if (isFile) await readAttachment(posix.basename(target), await parts.bytes(target));
    else {
      await readPart(parts, target, sink);
      await readAttached(parts, target, output, seen);
    }
  }
}

export async function readTextPart(parts: ZipParts, part: string, output: Output): Promise<void> {
  output.sink.separate('\n\n');
  await readPart(parts, part, output.sink);
  await readAttached(parts, part, output);
}

export async function readSlides(parts: ZipParts, main: string, output: Output): Promise<void> {
  const targets = new Map(
    (await relationshipsOf(parts, main)).map(({ id, target }) => [id, target]),
  );
  // The list of sections names the slides again, by numbers that are no relationships.
  for (const { id = '' } of await parts.elements(main, 'sldId'))
    if (targets.has(id)) await readTextPart(parts, targets.get(id) ?? '', output);
}
