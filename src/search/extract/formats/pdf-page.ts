/** Reads the text of one page of a PDF, and mends what PDFium gets wrong about words. */
import type { Handle, Pdfium } from './pdfium.ts';

export interface PageText {
  readonly text: string;
  /** The share of its characters whose font does not say which letters they are. */
  readonly unknownShare: number;
}

/** A character's place along its line, and its height. */
interface Box {
  readonly left: number;
  readonly right: number;
  readonly height: number;
}

interface Characters {
  /** One for each of PDFium's indexes. */
  readonly all: string[];
  boxAt(index: number): Box;
  originAt(index: number): string;
  /** PDFium has put this space in, because of a gap. */
  isGuessed(index: number): boolean;
  /** The direction in which it is written, in radians. */
  angleAt(index: number): number;
}

/** PDFium's code for a hyphen at the end of a line, whose break it leaves out. */
const lineEndHyphen = 2;
/** As shares of a character's height. Letters that are further apart could be words. */
const trackingMin = 0.05;
const trackingMax = 0.2;
/** This applies instead where the words of a line are marked by wider gaps or real spaces. */
const markedTrackingMax = 0.6;
/** A gap between words is wider than one between letters by at least this. */
const spaceMin = 0.12;
/** Slanted letters and text along a curve turn by less than this. */
const turnMin = Math.PI / 3;

/** Removes the spaces that were guessed between the widely set letters of a line. */
function joinSpacedLetters(characters: Characters, start: number, end: number): void {
  const { all, boxAt, isGuessed } = characters;
  const line = all.slice(start, end).join('');
  const pieces = line.match(/\p{L}+/gu) ?? [];
  const letters = pieces.join('').length;
  if (pieces.length < 3 || letters < 5 || letters > 3 * pieces.length) return;
  const gaps: { readonly width: number; readonly space: number | null }[] = [];
  let hasRealSpace = false;
  for (let at = start; at < end - 1; at++) {
    const space = all[at + 1] === ' ' ? at + 1 : null;
    const next = space === null ? at + 1 : at + 2;
    if (next >= end || !/^\p{L}{2}$/u.test(`${all[at]}${all[next]}`)) continue;
    if (space !== null && !isGuessed(space)) hasRealSpace = true;
    else {
      const { right, height } = boxAt(at);
      gaps.push({ width: (boxAt(next).left - right) / height, space });
    }
  }
  // In ordinary text, at least a quarter of the neighbouring letters touch.
  const widths = gaps.map(({ width }) => width).sort((a, b) => a - b);
  const tracking = widths[widths.length >> 1] ?? 0;
  const isMarked = hasRealSpace || (widths.at(-1) ?? 0) > tracking + spaceMin;
  const isSpaced = (widths[widths.length >> 2] ?? 0) >= trackingMin;
  if (!isSpaced || tracking > (isMarked ? markedTrackingMax : trackingMax)) return;
  for (const { width, space } of gaps)
    if (space !== null && width < tracking + spaceMin) all[space] = '';
}

/** PDFium reverses a line that runs from right to left, and with it the letters of a ligature. */
function mendLigatures({ all, originAt }: Characters): void {
  for (let at = 0; at < all.length - 1; at++) {
    if (all[at + 1] !== 'ل' || originAt(at) !== originAt(at + 1)) continue;
    const isAllah = all[at] === 'ه' && all[at + 2] === 'ل';
    if (!isAllah && !/[اأإآ]/.test(all[at] ?? '')) continue;
    let end = at + 2;
    while (isAllah && end < Math.min(all.length, at + 4) && originAt(end) === originAt(at)) end++;
    // The word "Allah" as one glyph begins with these letters in their right order.
    if (!isAllah && all[end] === 'ل' && originAt(end) === originAt(at)) continue;
    all.splice(at, end - at, ...all.slice(at, end).reverse());
    at = end - 1;
  }
}

/** PDFium may join upright text to the rotated text after it, such as the title of an axis. */
function separateTurns({ all, angleAt }: Characters): void {
  let before: number | null = null;
  for (const [at, character] of all.entries()) {
    if (character === '') continue;
    const angle = character.trim() === '' ? null : angleAt(at);
    if (angle !== null && before !== null && Math.cos(angle - before) < Math.cos(turnMin))
      all[at] = `\n${character}`;
    before = angle;
  }
}

export function readPageText(pdfium: Pdfium, page: Handle): PageText {
  const text = pdfium.FPDFText_LoadPage(page);
  const { scratch } = pdfium;
  const count = Math.max(0, pdfium.FPDFText_CountChars(text));
  const all: string[] = [];
  let unknown = 0;
  for (let index = 0; index < count; index++) {
    const code = pdfium.FPDFText_GetUnicode(text, index) >>> 0;
    if (pdfium.FPDFText_HasUnicodeMapError(text, index) === 1) unknown += 1;
    const isHyphen = code === lineEndHyphen && pdfium.FPDFText_IsHyphen(text, index) === 1;
    all.push(isHyphen ? '-\n' : String.fromCodePoint(code > 0x10ffff ? 0xfffd : code));
  }
  const characters: Characters = {
    all,
    boxAt: (index) => {
      pdfium.FPDFText_GetLooseCharBox(text, index, scratch);
      const floatAt = (place: number): number => pdfium.memory().readFloatLE(scratch + 4 * place);
      return { left: floatAt(0), right: floatAt(2), height: Math.abs(floatAt(1) - floatAt(3)) };
    },
    originAt: (index) => {
      pdfium.FPDFText_GetCharOrigin(text, index, scratch, scratch + 8);
      return pdfium.memory().toString('hex', scratch, scratch + 16);
    },
    isGuessed: (index) => pdfium.FPDFText_IsGenerated(text, index) === 1,
    angleAt: (index) => pdfium.FPDFText_GetCharAngle(text, index),
  };
  for (let start = 0; start < count;) {
    const lineEnd = all.indexOf('\n', start);
    const end = lineEnd < 0 ? count : lineEnd;
    joinSpacedLetters(characters, start, end);
    start = end + 1;
  }
  mendLigatures(characters);
  separateTurns(characters);
  pdfium.FPDFText_ClosePage(text);
  return {
    text: all.join('').replaceAll('\r\n', '\n'),
    unknownShare: unknown / Math.max(1, count),
  };
}
