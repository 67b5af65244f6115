/**
 * Splits text into words and folds them. Files and queries go through the same rules, so an index
 * needs no analyzer of its own: it splits the terms at spaces.
 */
import { stemmer } from 'stemmer';
import { joinBrokenWords, normalizeText, softHyphen } from './normalize.ts';

export interface Word {
  /** Folded, and without its English ending. */
  readonly term: string;
  readonly folded: string;
  readonly start: number;
  readonly end: number;
  /** The terms of its parts, if it is in camelCase or was hyphenated at the end of a line. */
  readonly parts: readonly string[];
}

/** Each letter of these scripts is a word, so that any run of them can be found as a phrase. */
export const unspaced =
  '[[\\p{L}\\p{Nl}]&&[\\p{scx=Han}\\p{scx=Hira}\\p{scx=Kana}\\p{sc=Hang}\\p{sc=Thai}\\p{sc=Laoo}' +
  '\\p{sc=Khmr}\\p{sc=Mymr}]]';
export const spacedLetter = `[[\\p{L}\\p{Nd}]--${unspaced}]`;
const joiners = '[\\p{M}\\u00ad\\u200c\\u200d\\u2060]';
const wordPattern = new RegExp(
  `${unspaced}\\p{M}{0,9}|${spacedLetter}[${spacedLetter}${joiners}]{0,255}|\\p{No}`,
  'gv',
);

/** Letters that do not decompose, and the spellings that Arabic script leaves to the writer. */
const letters = new Map(
  "ßss łl øo œoe æae đd ðd þth ıi ħh ςσ ىي یي کك ةه ٱا ’' ‘' ‐- –- −-"
    .split(' ')
    .map((pair) => [pair.charAt(0), pair.slice(1)]),
);
const replaced = new RegExp(`[${[...letters.keys()].join('')}]`, 'g');
/** In other scripts, marks are vowels or make another letter, and so do those of й, ї and ў. */
const scripts = '[\\p{sc=Latn}\\p{sc=Grek}\\p{sc=Cyrl}\\p{sc=Arab}\\p{sc=Hebr}]';
const accented = new RegExp(`${scripts}\\p{M}+|[${scripts}--\\p{ASCII}]`, 'gv');
const ignored = /[\u00ad\u0640\u200c\u200e\u200f\u2060]|\u200d|\p{Variation_Selector}/gu;
const isAscii = (text: string): boolean => !/[^\0-\x7f]/.test(text);

/** Drops case and accents. */
export function fold(text: string): string {
  if (isAscii(text)) return text.toLowerCase();
  return text
    .toLowerCase()
    .replace(accented, (letter) =>
      /^[йїў]/.test(letter) ? letter.charAt(0) : letter.normalize('NFD').replace(/\p{M}/gu, ''),
    )
    .replace(ignored, '')
    .replace(replaced, (letter) => letters.get(letter) ?? letter)
    .replace(/\p{No}/gu, (digit) => digit.normalize('NFKC'))
    .replace(/[٠-٩۰-۹]/g, (digit) => String(digit.charCodeAt(0) % 16));
}

const termOf = (folded: string): string =>
  /^[a-z]{3,40}$/.test(folded) ? stemmer(folded) : folded;

const endingCharactersMax = 12;

/** The terms that a word with this start may have, if its ending began within the start. */
export function stemsWithin(prefix: string): string[] {
  if (!/^[a-z]+$/.test(prefix)) return [];
  const found: string[] = [];
  for (let end = Math.max(2, prefix.length - endingCharactersMax); end < prefix.length; end++)
    // Porter's rules leave one of these letters in place of some endings.
    found.push(...['', 'e', 'i', 'l'].map((letter) => prefix.slice(0, end) + letter));
  return [...new Set(found)];
}

const partBreak = new RegExp(
  `${softHyphen}|(?<=\\p{Ll})(?=\\p{Lu})|(?<=\\p{Lu})(?=\\p{Lu}\\p{Ll}{2})`,
  'u',
);
/** A word with more changes between letters and digits is a hash or a CID, and stays whole. */
const piecesMax = 4;

/** The form in which text is split, and to which the positions of its words refer. */
export const searchable = (text: string): string => joinBrokenWords(normalizeText(text));

/** The words of a match of `wordPattern`. Digits are apart from letters: `v1.2` holds `1.2`. */
function wordsOfRun(run: string, index: number): Word[] {
  const words: Word[] = [];
  const split = /\d/.test(run) ? (run.match(/\d+|\D+/g) ?? []) : [run];
  let start = index;
  for (const piece of split.length > piecesMax ? [run] : split) {
    const folded = fold(piece);
    const hasParts = piece !== folded && split.length <= piecesMax && partBreak.test(piece);
    const parts = hasParts ? piece.split(partBreak).map((part) => termOf(fold(part))) : [];
    const end = start + piece.length;
    if (folded !== '') words.push({ term: termOf(folded), folded, start, end, parts });
    start = end;
  }
  return words;
}

const knownTermsMax = 250_000;
/** V8 makes a longer substring a view of its text, which the cache would keep alive. */
const knownCharactersMax = 12;
const knownTerms = new Map<string, string | null>();

/** The term of a run that is one word without parts, as most are; null for any other. */
function soleTermOf(run: string): string | null {
  if (run.length > knownCharactersMax) return null;
  let term = knownTerms.get(run);
  if (term === undefined) {
    const [word] = wordsOfRun(run, 0);
    const isSole = word?.start === 0 && word.end === run.length && word.parts.length === 0;
    term = isSole ? word.term : null;
    if (knownTerms.size >= knownTermsMax) knownTerms.clear();
    knownTerms.set(run, term);
  }
  return term;
}

/** In ASCII both match the same, and the short one is faster. */
const patternFor = (text: string): RegExp => (isAscii(text) ? /[a-zA-Z\d]{1,256}/g : wordPattern);

/** The words of searchable text. */
export function wordsOf(text: string): Word[] {
  const words: Word[] = [];
  for (const { 0: run, index: start } of text.matchAll(patternFor(text))) {
    const term = soleTermOf(run);
    if (term === null) words.push(...wordsOfRun(run, start));
    else words.push({ term, folded: fold(run), start, end: start + run.length, parts: [] });
  }
  return words;
}

export interface IndexedTerms {
  /** One for each word, in order. */
  readonly words: string;
  /** The parts of those words that have any. */
  readonly parts: string;
}

/** The terms of `wordsOf`, without the cost of an object for each word. */
export function indexedTermsOf(original: string): IndexedTerms {
  const text = searchable(original);
  const words: string[] = [];
  const parts: string[] = [];
  for (const run of text.match(patternFor(text)) ?? []) {
    const term = soleTermOf(run);
    if (term !== null) words.push(term);
    else
      for (const word of wordsOfRun(run, 0)) {
        words.push(word.term);
        parts.push(...word.parts);
      }
  }
  return { words: words.join(' '), parts: parts.join(' ') };
}
