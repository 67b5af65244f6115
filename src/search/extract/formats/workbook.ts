/** Reads an Excel workbook (xlsx): a line for each row, with the stored results of formulas. */
import { textCharactersMax } from '../limits.ts';
import { addLine, type TextSink, tooMuchText, unreadable } from '../text-sink.ts';
import type { MarkupHandler } from './markup.ts';
import { type Output, readAttached, readPart, relationshipsOf } from './office.ts';
import type { ZipParts } from './zip-parts.ts';

interface Workbook {
  readonly strings: readonly string[];
  /** The number format of each cell style. */
  readonly formats: readonly string[];
  /** The day that the number 0 stands for. */
  readonly epochMs: number;
}

const dayMs = 86_400_000;
/** The last day of the year 9999. */
const daysMax = 2_958_465;

/** Only whether a predefined format shows a date, a time or a percentage matters here. */
function predefinedFormat(id: number): string {
  if (id === 9 || id === 10) return '0%';
  if (id === 46) return '[h]:s';
  if ((id >= 18 && id <= 21) || (id >= 45 && id <= 47)) return 'h:s';
  const isDate = (id >= 14 && id <= 22) || (id >= 27 && id <= 36) || (id >= 50 && id <= 58);
  return isDate ? 'yd' : '';
}

/** Hours go on counting beyond a day, as in `37:30`. */
function durationText(days: number): string {
  const seconds = Math.round(Math.abs(days) * 86_400);
  const rest = new Date((seconds % 3600) * 1000).toISOString().slice(14, 19).replace(/:00$/, '');
  return `${days < 0 ? '-' : ''}${Math.floor(seconds / 3600)}:${rest}`;
}

/** Dates are written as in ISO 8601, whatever their format, and numbers without grouping. */
function numberText(stored: string, format: string, epochMs: number): string {
  const number = Number(stored);
  if (stored.trim() === '' || !Number.isFinite(number)) return stored;
  // A stored number has the noise of binary fractions after its 15th digit.
  const rounded = (value: number): string => String(Number(value.toPrecision(15)));
  if (/\[[hms]+\]/i.test(format) && Math.abs(number) <= daysMax) return durationText(number);
  if (/[ydhs]/i.test(format) && number >= 0 && number <= daysMax) {
    const iso = new Date(epochMs + Math.round(number * 86_400) * 1000).toISOString();
    const time = iso.slice(11, 19).replace(/:00$/, '');
    if (!/[yd]/i.test(format)) return time;
    return Number.isInteger(number) ? iso.slice(0, 10) : `${iso.slice(0, 10)} ${time}`;
  }
  if (format.includes('%')) return `${rounded(number * 100)}%`;
  if (!/^\d+$/.test(stored)) return rounded(number);
  return /^0+$/.test(format) ? stored.padStart(format.length, '0') : stored;
}

const unescaped = (text: string): string =>
  text.replace(/_x([\dA-F]{4})_/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );

/** Passes on the text of each such element, without formulas and the readings of CJK text. */
function valueHandler(
  element: string,
  onValue: (text: string) => void,
): Required<Omit<MarkupHandler, 'comment'>> {
  let value = '';
  let isValue = false;
  let isReading = false;
  return {
    open: (name) => {
      if (name === 'rPh') isReading = true;
      isValue = !isReading && (name === 't' || name === 'v');
    },
    close: (name) => {
      isValue = false;
      if (name === 'rPh') isReading = false;
      if (name !== element) return;
      onValue(unescaped(value));
      value = '';
    },
    text: (text) => {
      if (isValue) value += text;
      if (value.length > textCharactersMax) throw tooMuchText();
    },
  };
}

async function stringsOf(parts: ZipParts, part: string): Promise<string[]> {
  const strings: string[] = [];
  let characters = 0;
  const add = (text: string): void => {
    characters += text.length + 1;
    if (characters > textCharactersMax) throw tooMuchText();
    strings.push(text);
  };
  await parts.read(part, valueHandler('si', add));
  return strings;
}

async function formatsOf(parts: ZipParts, part: string): Promise<string[]> {
  const codes = new Map<string, string>();
  const formats: string[] = [];
  let isCellStyle = false;
  await parts.read(part, {
    open: (name, { numFmtId: id = '', formatCode = '' }) => {
      // Quoted text, colours and escaped characters are not part of the pattern.
      if (name === 'numFmt')
        codes.set(id, formatCode.replace(/"[^"]*"|\[(?![hms]+\])[^\]]*\]|[\\_*]./gi, ''));
      if (name === 'cellXfs') isCellStyle = true;
      if (name === 'xf' && isCellStyle) formats.push(codes.get(id) ?? predefinedFormat(Number(id)));
    },
    close: (name) => {
      if (name === 'cellXfs') isCellStyle = false;
    },
  });
  return formats;
}

/** Codes begin with `&`. Fonts, sizes, colours and styles may stand in a word, and fields not. */
const headerText = (stored: string): string =>
  stored.replace(/&(?:("[^"]*"|\d+|K[\dA-F+-]{6}|[BIUESXYOH])|(&)|.)/gi, (_, style, sign) =>
    style === undefined ? (sign ?? ' ') : '',
  );

function sheetHandler({ strings, formats, epochMs }: Workbook, sink: TextSink): MarkupHandler {
  let type = 'n';
  let format = '';
  /** The text of the header or footer that is being read. */
  let header: string | null = null;
  const cells = valueHandler('c', (value) => {
    if (value === '') return;
    sink.separate('\t');
    if (type === 's' && strings.length === 0) throw unreadable('its shared strings are missing');
    if (type === 's' && Number(value) >= strings.length) sink.omit('some cells lack their text');
    if (type === 's') sink.add(strings[Number(value)] ?? '');
    else if (type === 'b') sink.add(value === '1' ? 'TRUE' : 'FALSE');
    else sink.add(type === 'n' ? numberText(value, format, epochMs) : value);
  });
  return {
    open: (name, attributes) => {
      if (/^(odd|even|first)(Header|Footer)$/.test(name)) header = '';
      if (name === 'row') sink.separate('\n');
      if (name === 'c') {
        type = attributes.t ?? 'n';
        format = formats[Number(attributes.s ?? 0)] ?? '';
      }
      cells.open(name, attributes);
    },
    close: (name) => {
      if (header) addLine(sink, headerText(header).trim());
      header = null;
      cells.close(name);
    },
    text: (text) => {
      if (header === null) cells.text(text);
      else header += text;
    },
  };
}

export async function readWorkbook(parts: ZipParts, main: string, output: Output): Promise<void> {
  const { sink } = output;
  const related = await relationshipsOf(parts, main);
  const partOf = (wanted: string): string =>
    related.find(({ type }) => type === wanted)?.target ?? '';
  const [properties] = await parts.elements(main, 'workbookPr');
  const workbook = {
    strings: await stringsOf(parts, partOf('sharedStrings')),
    formats: await formatsOf(parts, partOf('styles')),
    epochMs:
      Date.UTC(1899, 11, 30) + (/1|true/.test(properties?.date1904 ?? '') ? 1462 * dayMs : 0),
  };
  for (const { id, name = '' } of await parts.elements(main, 'sheet')) {
    const sheet = related.find((each) => each.id === id)?.target ?? '';
    sink.separate('\n\n');
    addLine(sink, name);
    await readPart(parts, sheet, sink, sheetHandler(workbook, sink));
    await readAttached(parts, sheet, output);
  }
}
