/** Brings text into the one form in which it is stored, indexed and compared. */

// biome-ignore lint/suspicious/noControlCharactersInRegex: the colours and overstrikes of terminals
const terminalCodes = /\x1b(?:\[[\d;:?]*[@-~]|\(B)|[^\n\x08]\x08/g;
/** NFKC would turn these into letters, digits or marks that join the word before them. */
const signs = /([\p{So}\p{No}\p{Sk}])/u;

export const softHyphen = '\u00ad';

export function normalizeText(text: string): string {
  return text
    .toWellFormed()
    .replace(terminalCodes, '')
    .replace(/\r\n?|[\f\v\u0085\u2028\u2029]/g, '\n')
    .replace(/[^\P{Cc}\n\t]/gu, ' ')
    .split(signs)
    .map((piece, at) => (at % 2 === 0 ? piece.normalize('NFKC') : piece))
    .join('');
}

const lineEndHyphen = /(?<=\p{L}{2})\u00ad?[-\u2010\u00ad] ?\n[ \t]*(?=\p{Ll}{2})/gu;
const wordCharactersMax = 40;

/**
 * Joins the words that are hyphenated at the end of a line, and leaves a soft hyphen in the place.
 * The hyphen stays if the text spells the word with one elsewhere.
 */
export function joinBrokenWords(text: string): string {
  let hyphenated: Set<string> | null = null;
  return text.replace(lineEndHyphen, (found, at: number) => {
    hyphenated ??= new Set(text.toLowerCase().match(/(?<!\p{L})\p{L}{1,40}-\p{L}{1,40}/gu));
    const end = at + found.length;
    const [before] = /\p{L}*$/u.exec(text.slice(Math.max(0, at - wordCharactersMax), at)) ?? [];
    const [after] = /^\p{L}*/u.exec(text.slice(end, end + wordCharactersMax)) ?? [];
    return hyphenated.has(`${before}-${after}`.toLowerCase()) ? '-' : softHyphen;
  });
}
