/** Looks up the words for a code. JSON keeps the codes, and people read the words. */

export interface Phrases<Code extends string> {
  /** A code of a newer release is quoted. A text that is no code is returned as it is. */
  (code: string | null | undefined): string;
  readonly codes: readonly Code[];
}

const looksLikeCode = /^[a-z]+([-_.][a-z]+)*$/;

export function phrasesOf<Code extends string>(
  table: Readonly<Record<Code, string>>,
  unknownText = (code: string): string => `it reported "${code}"`,
): Phrases<Code> {
  const known = new Map<string, string>(Object.entries(table));
  const textOf = (code: string | null | undefined): string => {
    if (typeof code !== 'string') return '';
    return known.get(code) ?? (looksLikeCode.test(code) ? unknownText(code) : code);
  };
  return Object.assign(textOf, { codes: [...known.keys()] as Code[] });
}

/** The codes that have words. Code that produces them uses this type, so none is left out. */
export type CodeOf<Table> = Table extends Phrases<infer Code> ? Code : never;

export const spaced = (code: string): string => code.replace(/[-_.]/g, ' ');

export const capitalized = (text: string): string =>
  text.replace(/^./, (letter) => letter.toUpperCase());
