/** Every code that has words, for tests that look for one in a text meant for people. */
import { ruleTitle } from '#base/wording/alert-text.ts';
import * as copies from '#base/wording/copy-text.ts';
import * as daemons from '#base/wording/daemon-text.ts';
import * as elections from '#base/wording/election-text.ts';
import * as events from '#base/wording/event-sentences.ts';
import * as health from '#base/wording/health-text.ts';
import type { Phrases } from '#base/wording/phrases.ts';

export const tables = Object.entries({
  ...copies,
  ...daemons,
  ...elections,
  ...events,
  ...health,
  ruleTitle,
}).filter((entry): entry is [string, Phrases<never>] => Object.hasOwn(Object(entry[1]), 'codes'));

/** A single word such as `draining` is English too, and so are these. */
const english = ['under-replicated'];
const codes = new Set(
  [
    ...tables.flatMap(([, { codes }]) => codes),
    ...Object.keys(events.sentences),
    'pre-vote',
  ].filter((code) => /[-.]/.test(code) && !english.includes(code)),
);

/** Also finds what a missing table entry or field leaves in a text. */
export function codesIn(text: string): string[] {
  const words = text.match(/[\w-]+(\.[\w-]+)*/g) ?? [];
  const gaps = text.match(/it reported "[^"]*"|\bundefined\b|\bNaN\b|\[object /g) ?? [];
  return [...words.filter((word) => codes.has(word)), ...gaps];
}
