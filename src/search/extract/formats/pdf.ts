/** Reads the pages of a PDF with their form values, comments and links, and its attachments. */
import { AgentError } from '#base/error.ts';
import { joinBrokenWords } from '../../plan/normalize.ts';
import { unpackedBytesMax } from '../limits.ts';
import {
  addLine,
  createTextSink,
  type ReadAttachment,
  type TextSink,
  unreadable,
} from '../text-sink.ts';
import { readPageText } from './pdf-page.ts';
import { type Handle, type Pdfium, withPdfium } from './pdfium.ts';

interface Attachment {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** An open PDF, and what has been read from it. */
interface Reading {
  readonly pdfium: Pdfium;
  readonly document: Handle;
  readonly form: Handle;
  readonly sink: TextSink;
  readonly attachments: Attachment[];
  attachedBytes: number;
}

/** The constants of PDFium's API. */
const annotationTypes = { link: 2, popup: 16, file: 17, widget: 20 } as const;
const fieldTypes = { comboBox: 4, listBox: 5, text: 6 } as const;
const passwordFlag = 1 << 13;
const encryptionErrors = [4, 5];
const dynamicXfaForm = 2;

/** Bullets and the signs of formulas often have no letter, so a few such characters are normal. */
const unknownShareMax = 0.3;
const namedPagesMax = 5;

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

function fieldTexts({ pdfium, form }: Reading, field: Handle): string[] {
  const type = pdfium.FPDFAnnot_GetFormFieldType(form, field);
  const value = (): string =>
    pdfium.textOf((...buffer) => pdfium.FPDFAnnot_GetFormFieldValue(form, field, ...buffer));
  if (type === fieldTypes.text)
    return pdfium.FPDFAnnot_GetFormFieldFlags(form, field) & passwordFlag ? [] : [value()];
  if (type !== fieldTypes.comboBox && type !== fieldTypes.listBox) return [];
  const chosen = Array.from({ length: pdfium.FPDFAnnot_GetOptionCount(form, field) }, (_, at) => at)
    .filter((at) => pdfium.FPDFAnnot_IsOptionSelected(form, field, at))
    .map((at) =>
      pdfium.textOf((...buffer) => pdfium.FPDFAnnot_GetOptionLabel(form, field, at, ...buffer)),
    );
  return chosen.length > 0 ? chosen : [value()];
}

function takeAttachment(reading: Reading, attachment: Handle): void {
  const { pdfium } = reading;
  if (attachment === 0) return;
  const name = pdfium.textOf((...buffer) => pdfium.FPDFAttachment_GetName(attachment, ...buffer));
  const bytes = pdfium.bytesOf((...buffer) => {
    if (!pdfium.FPDFAttachment_GetFile(attachment, ...buffer, pdfium.scratch)) return 0;
    return pdfium.memory().readUInt32LE(pdfium.scratch);
  });
  reading.attachedBytes += bytes.length;
  if (reading.attachedBytes > unpackedBytesMax)
    throw new AgentError('too-large', `it unpacks to over ${unpackedBytesMax} bytes`);
  reading.attachments.push({ name, bytes });
}

function readAnnotation(reading: Reading, annotation: Handle): void {
  const { pdfium, document, sink } = reading;
  const type = pdfium.FPDFAnnot_GetSubtype(annotation);
  if (type === annotationTypes.popup) return;
  if (type === annotationTypes.file)
    takeAttachment(reading, pdfium.FPDFAnnot_GetFileAttachment(annotation));
  if (type === annotationTypes.link) {
    const action = pdfium.FPDFLink_GetAction(pdfium.FPDFAnnot_GetLink(annotation));
    const url = pdfium.textOf(
      (...buffer) => pdfium.FPDFAction_GetURIPath(document, action, ...buffer),
      'utf8',
    );
    if (url !== '') sink.link(url);
  }
  const comment = (): string =>
    pdfium.textOf((...buffer) =>
      pdfium.FPDFAnnot_GetStringValue(annotation, 'Contents', ...buffer),
    );
  const texts = type === annotationTypes.widget ? fieldTexts(reading, annotation) : [comment()];
  for (const text of texts) if (text !== '') addLine(sink, text);
}

/** Returns why the page's text is missing or wrong, or null. */
function readPage(reading: Reading, index: number): string | null {
  const { pdfium, document, sink } = reading;
  const page = pdfium.FPDF_LoadPage(document, index);
  if (page === 0) return 'damaged pages are not read';
  const { text, unknownShare } = readPageText(pdfium, page);
  sink.add(text);
  for (let at = 0; at < pdfium.FPDFPage_GetAnnotCount(page); at++) {
    const annotation = pdfium.FPDFPage_GetAnnot(page, at);
    readAnnotation(reading, annotation);
    pdfium.FPDFPage_CloseAnnot(annotation);
  }
  sink.separate('\n\n');
  const isPicture = text.trim() === '' && pdfium.FPDFPage_CountObjects(page) > 0;
  pdfium.FPDF_ClosePage(page);
  if (isPicture) return 'pictures and scanned pages are not read';
  return unknownShare > unknownShareMax ? 'a font does not say which letters it shows' : null;
}

function pagesText(numbers: readonly number[]): string {
  const more = numbers.length > namedPagesMax ? ` and ${numbers.length - namedPagesMax} more` : '';
  const named = numbers.slice(0, namedPagesMax).join(', ');
  return `${numbers.length > 1 ? 'pages' : 'page'} ${named}${more}`;
}

/** Returns the attachments, or why the file cannot be opened. */
function readDocument(pdfium: Pdfium, bytes: Uint8Array, sink: TextSink): Attachment[] | string {
  const file = pdfium.allocate(bytes.length);
  pdfium.memory().set(bytes, file);
  const document = pdfium.FPDF_LoadMemDocument(file, bytes.length, '');
  if (document === 0) {
    const isEncrypted = encryptionErrors.includes(pdfium.FPDF_GetLastError());
    pdfium.free(file);
    return isEncrypted ? 'it is encrypted' : 'it is damaged or incomplete';
  }
  const formInfo = pdfium.PDFiumExt_OpenFormFillInfo();
  const form = pdfium.PDFiumExt_InitFormFillEnvironment(document, formInfo);
  const reading: Reading = { pdfium, document, form, sink, attachments: [], attachedBytes: 0 };
  const pages = Array.from({ length: pdfium.FPDF_GetPageCount(document) }, (_, index) => ({
    number: index + 1,
    problem: readPage(reading, index),
  }));
  for (const [problem, affected] of Map.groupBy(pages, ({ problem }) => problem))
    if (problem !== null)
      sink.omit(`${pagesText(affected.map(({ number }) => number))}: ${problem}`);
  if (pdfium.FPDF_GetFormType(document) === dynamicXfaForm) sink.omit('XFA forms are not read');
  for (let at = 0; at < pdfium.FPDFDoc_GetAttachmentCount(document); at++)
    takeAttachment(reading, pdfium.FPDFDoc_GetAttachment(document, at));
  pdfium.PDFiumExt_ExitFormFillEnvironment(form);
  pdfium.PDFiumExt_CloseFormFillInfo(formInfo);
  pdfium.FPDF_CloseDocument(document);
  pdfium.free(file);
  return reading.attachments;
}

export async function readPdf(
  bytes: Uint8Array,
  sink: TextSink,
  readAttachment: ReadAttachment,
): Promise<void> {
  const pages = { ...createTextSink(), link: sink.link, omit: sink.omit };
  const attachments = await withPdfium((pdfium) => readDocument(pdfium, bytes, pages));
  if (typeof attachments === 'string') throw unreadable(attachments);
  sink.add(joinBrokenWords(withAccentsJoined(pages.text())));
  for (const attachment of attachments) {
    sink.separate('\n\n');
    addLine(sink, attachment.name);
    await readAttachment(attachment.name, attachment.bytes);
  }
}
