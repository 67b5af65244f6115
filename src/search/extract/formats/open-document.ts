/** Reads OpenDocument texts, spreadsheets and presentations (odt, ods, odp). */
import { addCollapsed, addLine, createTextSink, type TextSink, unreadable } from '../text-sink.ts';
import { type MarkupHandler, nameSetOf } from './markup.ts';
import type { ZipParts } from './zip-parts.ts';

const paragraphs = nameSetOf('p h title desc');
/** Deleted text, the marks of notes, and fields that only hold a placeholder. */
const skipped = nameSetOf(
  'tracked-changes note-citation ruby-text binary-data page-number page-count',
);
const asides = nameSetOf('note annotation');
const spaces = nameSetOf('s tab line-break');

function textHandler(sink: TextSink): MarkupHandler {
  let skipDepth = 0;
  let paragraphDepth = 0;
  let isInCell = false;
  /** The date of a cell, which is written as in ISO 8601 whatever the cell shows. */
  let date: string | undefined;
  const separate = (): void => sink.separate(isInCell ? '\t' : '\n');
  return {
    open: (name, attributes) => {
      if (skipped.has(name)) skipDepth += 1;
      if (skipDepth > 0) return;
      if (name === 'table-cell') {
        isInCell = true;
        date = attributes['date-value']?.replace(/T00:00:00$|:00$/, '').replace('T', ' ');
      }
      if (name === 'spreadsheet' || name === 'page') sink.separate('\n\n');
      if (name === 'table' && attributes.name) addLine(sink, attributes.name);
      if (name === 'a' && attributes.href) sink.link(attributes.href.replace(/^\.\.\//, ''));
      if (spaces.has(name) || name === 'creator' || name === 'date') sink.separate(' ');
      if (!paragraphs.has(name)) return;
      paragraphDepth += 1;
      separate();
    },
    close: (name) => {
      if (skipped.has(name)) skipDepth = Math.max(0, skipDepth - 1);
      if (skipDepth > 0) return;
      if (name === 'table-row') sink.separate('\n');
      if (name === 'table-cell') {
        sink.add(date ?? '');
        separate();
        isInCell = false;
        date = undefined;
      }
      if (!paragraphs.has(name)) return;
      paragraphDepth -= 1;
      separate();
    },
    text: (text) => {
      if (text === date) date = undefined;
      if (skipDepth === 0 && paragraphDepth > 0) addCollapsed(sink, text);
    },
  };
}

/** Notes and comments stand in the middle of a sentence, or even of a word, so they go apart. */
function partHandler(sink: TextSink, notes: TextSink): MarkupHandler {
  const ofBody = textHandler(sink);
  const ofNotes = textHandler({ ...notes, link: sink.link });
  let noteDepth = 0;
  let isDeleted = false;
  const current = (): MarkupHandler => (noteDepth > 0 && !isDeleted ? ofNotes : ofBody);
  return {
    open: (name, attributes) => {
      if (asides.has(name)) noteDepth += 1;
      if (name === 'tracked-changes') isDeleted = true;
      current().open?.(name, attributes);
    },
    close: (name) => {
      current().close?.(name);
      if (asides.has(name)) noteDepth = Math.max(0, noteDepth - 1);
      if (name === 'tracked-changes') isDeleted = false;
    },
    text: (text) => current().text?.(text),
  };
}

export async function readOpenDocument(
  parts: ZipParts,
  hasPages: boolean,
  sink: TextSink,
): Promise<void> {
  const encrypted = await parts.elements('META-INF/manifest.xml', 'encryption-data');
  if (encrypted.length > 0) throw unreadable('it is encrypted');
  if (!parts.has('content.xml')) throw unreadable('it has no content.xml');
  // Embedded objects, such as charts, have content of their own. The styles of a text hold its
  // headers and footers, and those of other documents only placeholders.
  const embedded = parts.names.filter((name) => name.endsWith('/content.xml'));
  const notes = createTextSink();
  for (const name of ['content.xml', ...embedded, ...(hasPages ? ['styles.xml'] : [])])
    await parts.read(name, partHandler(sink, notes));
  sink.separate('\n\n');
  sink.add(notes.text());
}
