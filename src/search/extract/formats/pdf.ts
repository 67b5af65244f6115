/** Reads the pages of a PDF with their form values, comments and links. */
import { fileURLToPath } from 'node:url';
import { getDocumentProxy } from 'unpdf';
import { joinBrokenWords } from '../../plan/normalize.ts';
import { addLine, createTextSink, type TextSink, unreadable } from '../text-sink.ts';

interface Annotation {
  readonly url?: string;
  readonly fieldType?: string;
  readonly fieldValue?: string | readonly string[] | null;
  readonly password?: boolean;
  readonly options?: readonly { readonly exportValue: string; readonly displayValue: string }[];
  readonly contentsObj?: { readonly str: string };
}

/** The combining form of each accent that TeX sets as a character before its letter. */
const accents: Readonly<Record<string, string>> = {
  '`': '\u0300',
  '´': '\u0301',
  ˆ: '\u0302',
  '˜': '\u0303',
  '¯': '\u0304',
  '˘': '\u0306',
  '˙': '\u0307',
  '¨': '\u0308',
  '˚': '\u030a',
  '˝': '\u030b',
  ˇ: '\u030c',
  '¸': '\u0327',
};

function withAccentsJoined(text: string): string {
  return text.replace(
    /((?<=\p{L})`|[´ˆ˜¯˘˙¨˚˝ˇ¸]) ?([a-zA-Zı])/gu,
    (all, accent: string, letter: string, at: number) => {
      // In "it´s", the accent stands for an apostrophe.
      if (/^[´`]s\b/.test(text.slice(at, at + 3))) return all;
      const joined = `${letter === 'ı' ? 'i' : letter}${accents[accent]}`.normalize('NFC');
      return joined.length === 1 ? joined : all;
    },
  );
}

function textsOf({ fieldType, fieldValue, password, options, contentsObj }: Annotation): string[] {
  if (fieldType !== 'Tx' && fieldType !== 'Ch') return [contentsObj?.str ?? ''];
  const shown = (value: string): string =>
    options?.find(({ exportValue }) => exportValue === value)?.displayValue ?? value;
  return password === true ? [] : [fieldValue ?? []].flat().map(shown);
}

function open(bytes: Uint8Array): ReturnType<typeof getDocumentProxy> {
  // The build copies these files beside the bundle. Without them, CJK fonts give no text.
  const cMaps = new URL('cmaps/', import.meta.resolve('pdfjs-dist/package.json'));
  return getDocumentProxy(new Uint8Array(bytes), {
    verbosity: 0,
    cMapUrl: fileURLToPath(cMaps),
    cMapPacked: true,
    useSystemFonts: true,
    standardFontDataUrl: undefined,
  }).catch((thrown: unknown) => {
    throw (thrown as Error).name === 'PasswordException' ? unreadable('it is encrypted') : thrown;
  });
}

export async function readPdf(bytes: Uint8Array, sink: TextSink): Promise<void> {
  const pages = createTextSink();
  const pdf = await open(bytes);
  try {
    for (let number = 1; number <= pdf.numPages; number++) {
      const page = await pdf.getPage(number);
      for (const item of (await page.getTextContent()).items)
        if ('str' in item) pages.add(item.hasEOL ? `${item.str}\n` : item.str);
      for (const annotation of (await page.getAnnotations()) as Annotation[]) {
        if (annotation.url !== undefined) sink.link(annotation.url);
        for (const text of textsOf(annotation)) if (text !== '') addLine(pages, text);
      }
      pages.separate('\n\n');
      page.cleanup();
    }
  } finally {
    await pdf.loadingTask.destroy();
  }
  sink.add(joinBrokenWords(withAccentsJoined(pages.text())));
}
