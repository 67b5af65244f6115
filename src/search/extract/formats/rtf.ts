/** Reads the text of RTF, in the code page of each font, with its notes, headers and links. */

import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-browser.js';
import { charsetNamed } from '#base/charset.ts';
import { createTextSink, type Separator, type TextSink, unreadable } from '../text-sink.ts';
import { nameSetOf } from './markup.ts';

interface Group {
  isHidden: boolean;
  isFieldCode: boolean;
  /** A note or a text box, which stands in the middle of other text and so goes after it. */
  isAside: boolean;
  font: number | null;
  /** Each Unicode escape is followed by this many characters for older readers. */
  fallbacks: number;
}

const groupsMax = 10_000;

const hiddenGroups = nameSetOf(`fonttbl colortbl stylesheet info pict objdata listtable revtbl
  listoverridetable nonshppict shprslt sn sv deleted xe tc`);
/** `\*` marks a group that a reader may skip. These have text. */
const asides = nameSetOf('footnote annotation shpinst shptxt header footer');
const separators = new Map<string, Separator>([
  ...['par', 'sect', 'page', '\n', '\r'].map((word) => [word, '\n\n'] as const),
  ...['line', 'row', 'nestrow'].map((word) => [word, '\n'] as const),
  ...['tab', 'cell', 'nestcell'].map((word) => [word, '\t'] as const),
  ...['~', 'emspace', 'enspace', 'qmspace', 'column'].map((word) => [word, ' '] as const),
]);
const characters = new Map(
  Object.entries({
    emdash: '—',
    endash: '–',
    bullet: '•',
    lquote: '‘',
    rquote: '’',
    ldblquote: '“',
    rdblquote: '”',
    _: '-',
  }),
);
/** The code page of each `\fcharset`. */
const codePages: Readonly<Record<number, number>> = {
  77: 10_000,
  128: 932,
  129: 949,
  134: 936,
  136: 950,
  161: 1253,
  162: 1254,
  163: 1258,
  177: 1255,
  178: 1256,
  186: 1257,
  204: 1251,
  222: 874,
  238: 1250,
};
const namedCodePages: Readonly<Record<number, string>> = {
  932: 'shift_jis',
  936: 'gbk',
  949: 'euc-kr',
  950: 'big5',
  10000: 'macintosh',
  65001: 'utf-8',
};

const charsetOfPage = (page: number): string =>
  namedCodePages[page] ?? charsetNamed(`windows-${page}`) ?? 'windows-1252';

export function readRtf(bytes: Uint8Array, sink: TextSink): void {
  // A script may have put UTF-8 into a template, where only escapes belong.
  const escaped = (unit: string): string => `{\\uc0\\u${unit.charCodeAt(0)} }`;
  const source = isUtf8(bytes)
    ? Buffer.from(bytes)
        .toString()
        .replace(/[\u0080-\uffff]/g, escaped)
    : Buffer.from(bytes).toString('latin1');
  const tokens = /\\([a-zA-Z]{1,32})(-?\d{1,10})? ?|\\'([\da-fA-F]{2})|\\(.)|[{}]|[^\\{}\r\n]+/gs;
  const fontPages = new Map<number | null, number | undefined>();
  const outer: Group[] = [];
  let group: Group = {
    isHidden: false,
    isFieldCode: false,
    isAside: false,
    font: null,
    fallbacks: 1,
  };
  let defaultPage = 1252;
  let defaultFont: number | null = null;
  let isOptional = false;
  let toSkip = 0;
  /** A character may take two escapes, so bytes are decoded together. */
  let undecoded = '';
  let fieldCode = '';

  const notes = createTextSink();
  const current = (): TextSink => (group.isAside ? notes : sink);

  function add(text: string): void {
    if (group.isFieldCode) fieldCode += text;
    else if (!group.isHidden) current().add(text);
  }

  function flush(): void {
    if (undecoded === '') return;
    const page = fontPages.get(group.font ?? defaultFont) ?? defaultPage;
    const isAscii = !/[\x80-\xff]/.test(undecoded);
    add(
      isAscii ? undecoded : legacyHookDecode(Buffer.from(undecoded, 'latin1'), charsetOfPage(page)),
    );
    undecoded = '';
  }

  function addBytes(text: string): void {
    if (!group.isHidden || group.isFieldCode) undecoded += text.slice(toSkip);
    toSkip = Math.max(0, toSkip - text.length);
  }

  function endGroup(): void {
    const ended = group;
    group = outer.pop() ?? group;
    if (!ended.isFieldCode || group.isFieldCode) return;
    const target = /HYPERLINK\s+"([^"]+)"/.exec(fieldCode)?.[1];
    if (target !== undefined) sink.link(target);
    fieldCode = '';
  }

  function obey(word: string, number: number): void {
    if (asides.has(word)) {
      group.isAside = true;
      notes.separate('\n');
    } else if (isOptional || (hiddenGroups.has(word) && number !== 0)) group.isHidden = true;
    isOptional = word === '*';
    if (word === 'fldinst') group.isFieldCode = true;
    else if (word === 'ansicpg') defaultPage = number;
    else if (word === 'deff') defaultFont = number;
    else if (word === 'f') group.font = number;
    else if (word === 'plain') group.font = null;
    else if (word === 'fcharset')
      fontPages.set(group.font, number === 0 ? 1252 : codePages[number]);
    else if (word === 'uc') group.fallbacks = Math.max(0, number);
    else if (word === 'bin') tokens.lastIndex += Math.max(0, number);
    else if (word === 'u') {
      add(String.fromCharCode(number));
      toSkip = group.fallbacks;
    } else if (!group.isHidden) {
      current().separate(separators.get(word) ?? '');
      add(characters.get(word) ?? '');
    }
  }

  for (let token = tokens.exec(source); token !== null; token = tokens.exec(source)) {
    const [all, word, number = '1', hex, symbol] = token;
    if (hex !== undefined) addBytes(String.fromCharCode(Number.parseInt(hex, 16)));
    else if (symbol !== undefined && '\\{}'.includes(symbol)) addBytes(symbol);
    else if (!/^[\\{}]/.test(all)) addBytes(outer.length > 0 ? all : '');
    else {
      flush();
      toSkip = 0;
      if (all === '}') endGroup();
      else if (all !== '{') obey(word ?? symbol ?? '', Number(number));
      else if (outer.push(group) > groupsMax)
        throw unreadable(`it has over ${groupsMax} open groups`);
      else group = { ...group };
    }
  }
  flush();
  sink.separate('\n\n');
  sink.add(notes.text());
}
