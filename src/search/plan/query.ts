/** Reads what a user typed as terms, literals and filters. No text is a syntax error. */
import { fold, searchable, spacedLetter, stemsWithin, unspaced, wordsOf } from './words.ts';

/** Terms that follow each other. With `isPrefix`, the last one is only the start of a word. */
export interface Phrase {
  readonly terms: readonly string[];
  readonly isPrefix?: boolean;
}

/** Text matches if it has all phrases of any one alternative. */
export type Clause = readonly (readonly Phrase[])[];

export interface Requirement {
  readonly clause: Clause;
  /** The source of a regular expression that the folded text must match too, or null. */
  readonly pattern: string | null;
}

export interface ParsedQuery {
  /** What files are ranked by. Repeated words stay, because they weigh more. */
  readonly clauses: readonly Clause[];
  /** Quoted phrases and identifiers. Files that hold them as typed come first. */
  readonly literals: readonly Requirement[];
  readonly required: readonly Requirement[];
  readonly excluded: readonly Requirement[];
  /** The query without its operators, to be embedded. */
  readonly prose: string;
  /** The query has nothing but identifiers, which have no meaning to compare. */
  readonly isOnlyIdentifiers: boolean;
}

const clausesMax = 64;
const literalsMax = 8;

/** Stop words match nearly every English text, which costs time and says nothing. */
export const stopWords: ReadonlySet<string> = new Set(
  `a an and are as at be by for from has have how in is it of on or that the to was what when
  with`.split(/\s+/),
);

const termsOf = (text: string): string[] => wordsOf(text).map(({ term }) => term);
const phraseOf = (text: string): Phrase => ({ terms: termsOf(text) });

const runs = new RegExp(`(?:${unspaced}\\p{M}*)+|[${spacedLetter}\\p{M}\\p{No}\\p{Cf}]+`, 'gv');
const unspacedStart = new RegExp(`^${unspaced}`, 'v');
const isUnspaced = (text: string): boolean => unspacedStart.test(text);
const particles = /^[\p{sc=Hira}的了是在和与吗呢]$/u;
const koreanEnding =
  /(?<=..)(에서는?|으로|에게|까지|부터|합니다|입니다|하는|하다|[은는이가을를의에와과도로])$/;

/** A Korean word may have another ending in the text, and a compound may have a space. */
function koreanClause(word: string): Clause {
  const stem = word.replace(koreanEnding, '');
  const cuts = Array.from({ length: Math.max(0, Math.min(8, stem.length - 3)) }, (_, at) => at + 2);
  const halves = cuts.map((at) => [phraseOf(stem.slice(0, at)), phraseOf(stem.slice(at))]);
  return [...[...new Set([word, stem])].map((form) => [phraseOf(form)]), ...halves];
}

/** The words of a run without spaces. Letters that the dictionary leaves single stay together. */
function segmentsOf(run: string): string[] {
  const segments: string[] = [];
  let wasSingle = false;
  for (const { segment } of new Intl.Segmenter('en', { granularity: 'word' }).segment(run)) {
    const isParticle = particles.test(segment);
    const isSingle = !isParticle && wordsOf(segment).length === 1;
    if (!isParticle) segments.push(isSingle && wasSingle ? segments.pop() + segment : segment);
    wasSingle = isSingle;
  }
  return segments;
}

function clausesOfRun(run: string): Clause[] {
  if (/^\p{sc=Hang}/u.test(run)) return [koreanClause(run)];
  if (isUnspaced(run))
    return [...new Set([run, ...segmentsOf(run)])].map((word) => [[phraseOf(word)]]);
  const words = wordsOf(run);
  if (words.length === 0) return [];
  const parts = words.flatMap((word) => word.parts);
  return [[[phraseOf(run)], ...(parts.length > 0 ? [[{ terms: parts }]] : [])]];
}

/** An error code, a version, an address, a date, a CID, a file name or a name from source code. */
function isIdentifier(text: string): boolean {
  if (text.length < 4 || new RegExp(unspaced, 'v').test(text)) return false;
  if (/\d/.test(text)) return !/^\d{4}$|^\d+(st|nd|rd|th|s)$|^\d+-\p{Ll}+$/u.test(text);
  return /\p{L}{2}(?:[_@.]|::)\p{L}{2}|\p{Ll}{2}\p{Lu}/u.test(text);
}

const trimmed = (text: string): string =>
  text.replace(/^[^\p{L}\p{N}]+|[^\p{L}\p{N}\p{M}]+$/gu, '');

/** A line may end after a hyphen, and anywhere in a script without spaces. */
function escaped(character: string): string {
  const code = `\\u{${character.codePointAt(0)?.toString(16)}}`;
  return character === '-' || isUnspaced(character) ? `${code}\\n?` : code;
}

/** Punctuation within a word must be as typed. Between words, any is allowed. */
function literalOf(text: string): Requirement {
  const chunks = fold(text).split(/\s+/).map(trimmed).filter(Boolean);
  const body = chunks.map((chunk) => [...chunk].map(escaped).join('')).join('[^\\p{L}\\p{N}]+');
  const all = chunks.join(' ');
  const letter = `[\\p{L}--${unspaced}]`;
  const before = /^\d/.test(all) ? '(?<!\\d\\.?)' : isUnspaced(all) ? '' : `(?<!${letter})`;
  const after = /\d$/.test(all) ? '(?!\\.?\\d)' : isUnspaced(all.slice(-1)) ? '' : `(?!${letter})`;
  return { clause: [[phraseOf(text)]], pattern: `${before}${body}${after}` };
}

function prefixOf(text: string): Requirement {
  const words = wordsOf(text);
  const leading = words.slice(0, -1).map(({ term }) => term);
  const start = words.at(-1)?.folded ?? '';
  // A CID is indexed whole, although its start alone would be split.
  const whole = /^[a-z\d]+$/i.test(text) && leading.length > 0 ? [[fold(text)]] : [];
  const longer = [[...leading, start], ...whole].map((terms) => [{ terms, isPrefix: true }]);
  const shorter = stemsWithin(start).map((stem) => [{ terms: [...leading, stem] }]);
  return { clause: [...longer, ...shorter], pattern: [...fold(text)].map(escaped).join('') };
}

/** Whether text that has the terms of a pattern also has them as typed. */
export const holds = (text: string, pattern: string): boolean =>
  new RegExp(pattern, 'v').test(fold(searchable(text)));

const items = /(?<=^|\s)(-?)["“„«]([^"“”«»]+)["”“»]|\S+/g;

/** Without `operators`, quotes only rank, and `-` and `*` are punctuation. */
export function parseQuery(query: string, operators: boolean): ParsedQuery {
  const clauses: Clause[] = [];
  const common: Clause[] = [];
  const literals: Requirement[] = [];
  const required: Requirement[] = [];
  const excluded: Requirement[] = [];
  const prose: string[] = [];
  let identifiers = 0;

  function addWords(text: string): void {
    for (const run of text.match(runs) ?? [])
      (stopWords.has(run.toLowerCase()) ? common : clauses).push(...clausesOfRun(run));
  }

  for (const [item, minus, quoted] of searchable(query).matchAll(items)) {
    const text = quoted ?? trimmed(item);
    const terms = termsOf(text);
    if (terms.length === 0) continue;
    const isPrefix = operators && quoted === undefined && item.endsWith('*');
    const isLiteral = quoted !== undefined || isIdentifier(text);
    const plain = { clause: [[{ terms }]], pattern: null };
    const requirement = isPrefix ? prefixOf(text) : isLiteral ? literalOf(text) : plain;
    if (operators && (minus === '-' || /^-[\p{L}\p{N}]/u.test(item))) {
      excluded.push(requirement);
      continue;
    }
    prose.push(quoted ?? (isPrefix ? text : item));
    if (isPrefix || (operators && quoted !== undefined)) required.push(requirement);
    else if (isLiteral) literals.push(requirement);
    if (isPrefix) clauses.push(requirement.clause);
    else if (quoted !== undefined || !isLiteral) addWords(text);
    else {
      // One word of an identifier is no match, but all of them in another order may be meant.
      const pieces = text.match(runs) ?? [];
      clauses.push(...(pieces.length === 1 ? clausesOfRun(text) : [[pieces.map(phraseOf)]]));
      identifiers += 1;
    }
  }
  return {
    clauses: (clauses.length > 0 ? clauses : common).slice(0, clausesMax),
    literals: literals.slice(0, literalsMax),
    required: required.slice(0, literalsMax),
    excluded: excluded.slice(0, literalsMax),
    prose: prose.join(' '),
    isOnlyIdentifiers: identifiers > 0 && identifiers === prose.length,
  };
}
