/** Cuts text into pieces at the most natural break that is near the size limit. */

/** A section is one row and one document of the full-text index. */
export const sectionCharactersMax = 6000;
/** A chunk is one vector. The default model reads 256 tokens, about this much English. */
export const chunkCharactersMax = 1200;

export interface Piece {
  readonly start: number;
  readonly text: string;
}

/** From the best break to the worst. A piece ends after the first character of its break. */
const breaks = ['\n#', '\n\n', '. ', '。', '\n', ' '];

function endOf(text: string, start: number, charactersMax: number): number {
  const limit = start + charactersMax;
  if (limit >= text.length) return text.length;
  const from = start + Math.floor(charactersMax * 0.6);
  const tail = text.slice(from, limit);
  for (const mark of breaks) {
    const at = tail.lastIndexOf(mark);
    if (at >= 0) return from + at + 1;
  }
  const splitsPair = (text.codePointAt(limit - 1) ?? 0) > 0xffff;
  return splitsPair ? limit - 1 : limit;
}

/** The pieces in order, without those that hold only white space. */
export function cut(text: string, charactersMax: number): Piece[] {
  const pieces: Piece[] = [];
  for (let start = 0; start < text.length;) {
    const end = endOf(text, start, charactersMax);
    const piece = text.slice(start, end);
    if (/\S/.test(piece)) pieces.push({ start, text: piece });
    start = end;
  }
  return pieces;
}

/**
 * For a model whose tokenizer is not at hand. It errs on the high side. BERT's tokenizers take a
 * Korean syllable apart, and all add two marks.
 */
export const estimateTokens = (text: string): number =>
  2 + (text.normalize('NFD').match(/[a-z]{1,5}|\d{1,2}|\S/giu)?.length ?? 0);

/** Cuts a section into chunks of which the model reads every token. */
export function chunksOf(
  text: string,
  tokensMax: number,
  countTokens: (text: string) => number,
  charactersMax = chunkCharactersMax,
): Piece[] {
  return cut(text, charactersMax).flatMap((piece) => {
    const tokens = countTokens(piece.text);
    if (tokens <= tokensMax || piece.text.length <= 4) return [piece];
    // Parts of about the same size, rather than a full one and a few words.
    const share = Math.min(tokensMax / tokens, 1.3 / Math.ceil(tokens / tokensMax));
    const parts = chunksOf(
      piece.text,
      tokensMax,
      countTokens,
      Math.max(4, Math.floor(piece.text.length * share)),
    );
    return parts.map((part) => ({ ...part, start: piece.start + part.start }));
  });
}
