/** Cuts the passage of a text that matches a query best, and marks the matches in it. */
import type { Hit } from '../api.ts';
import { softHyphen } from './normalize.ts';
import type { ParsedQuery, Phrase } from './query.ts';
import { fold, searchable, type Word, wordsOf } from './words.ts';

interface Match {
  readonly start: number;
  readonly end: number;
  readonly phrase: Phrase;
  readonly weight: number;
}

const charactersMax = 240;
const leadCharacters = 60;
const matchesMax = 500;
const literalWeight = 100;

function matchesOf(words: readonly Word[], phrase: Phrase, weight: number): Match[] {
  const { terms, isPrefix = false } = phrase;
  const fits = (term: string, word: Word | undefined, isLast: boolean): boolean =>
    isPrefix && isLast ? word?.folded.startsWith(term) === true : word?.term === term;
  const matches: Match[] = [];
  const [first = ''] = terms;
  for (const [at, word] of words.entries()) {
    const { start, end, parts } = word;
    if (parts.length === 0 && !fits(first, word, terms.length === 1)) continue;
    if (terms.every((term, i) => fits(term, words[at + i], i === terms.length - 1)))
      matches.push({ start, end: words[at + terms.length - 1]?.end ?? end, phrase, weight });
    else if (parts.length > 0 && terms.every((term) => parts.includes(term)))
      matches.push({ start, end, phrase, weight });
  }
  return matches;
}

/** The match with which the most different phrases fit into a snippet. */
function bestOf(matches: readonly Match[]): Match | undefined {
  const scores = matches.map(({ start }) => {
    const near = matches.filter(
      (other) => other.start >= start && other.end <= start + charactersMax - leadCharacters,
    );
    const weights = new Map(near.map(({ phrase, weight }) => [phrase, weight]));
    return [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  });
  return matches[scores.indexOf(Math.max(...scores))];
}

export function snippetOf(body: string, query: ParsedQuery): Pick<Hit, 'snippet' | 'marks'> {
  const text = searchable(body)
    .replace(/\s{2,}|[^\S ]/g, ' ')
    .trim();
  const words = wordsOf(text);
  const exact = [...query.literals, ...query.required].flatMap(({ clause, pattern }) =>
    clause
      .flat()
      .flatMap((phrase) => matchesOf(words, phrase, literalWeight))
      .slice(0, matchesMax)
      .filter(({ start, end }) =>
        new RegExp(pattern ?? '', 'v').test(fold(text.slice(start, end))),
      ),
  );
  const loose = query.clauses.flat(2).flatMap((phrase) => matchesOf(words, phrase, 1));
  const matches = [...exact, ...loose].slice(0, matchesMax).sort((a, b) => a.start - b.start);
  const earliest = Math.min(
    (bestOf(matches)?.start ?? 0) - leadCharacters,
    text.length - charactersMax,
  );
  const from = earliest <= 0 ? 0 : (words.find(({ start }) => start >= earliest)?.start ?? 0);
  const limit = from + charactersMax;
  const lastEnd = words.findLast(({ end }) => end > from && end <= limit)?.end ?? limit;
  const to = limit >= text.length ? text.length : lastEnd;
  const shown = (end: number): string =>
    `${from > 0 ? '…' : ''}${text.slice(from, end).replaceAll(softHyphen, '')}`;
  const marks: { start: number; end: number }[] = [];
  for (const match of matches.filter(({ start }) => start >= from && start < to)) {
    const start = shown(match.start).length;
    const end = shown(Math.min(match.end, to)).length;
    const last = marks.at(-1);
    if (last !== undefined && start <= last.end) last.end = Math.max(last.end, end);
    else marks.push({ start, end });
  }
  return { snippet: `${shown(to)}${to < text.length ? '…' : ''}`.toWellFormed(), marks };
}
