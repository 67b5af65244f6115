/**
 * Converts between ipfs-cluster's metadata and our labels, whose values are shorter. A long value
 * continues in the labels `KEY+1`, `KEY+2` and so on.
 */
import { givenLabel } from '#cluster/catalog/pins/given-cid.ts';
import { dateLabel } from '#cluster/catalog/pins/pin-date.ts';

type Texts = Readonly<Record<string, string>>;

export const keyCharactersMax = 63;
export const valueCharactersMax = 255;
/** Two of our 64 labels are left for the CID. */
export const labelsMax = 62;

/** Cuts a text into pieces of at most `length` code units, never inside a character. */
export function piecesOf(text: string, length: number): string[] {
  const pieces = [''];
  for (const character of text) {
    const last = pieces.pop() ?? '';
    pieces.push(
      ...(last.length + character.length > length ? [last, character] : [last + character]),
    );
  }
  return pieces;
}

/** `lost` names the keys that do not fit. */
export function labelsOf(metadata: Texts): { labels: Texts; lost: string[] } {
  const labels: [string, string][] = [];
  const lost: string[] = [];
  for (const [key, value] of Object.entries(metadata)) {
    const own = piecesOf(value, valueCharactersMax).map((piece, i): [string, string] => [
      i === 0 ? key : `${key}+${i}`,
      piece,
    ]);
    const fits = own.every(
      ([name], i) => name.length <= keyCharactersMax && (i === 0 || !Object.hasOwn(metadata, name)),
    );
    const isReserved = key === givenLabel || key === dateLabel || key === '__proto__';
    if (fits && !isReserved && labels.length + own.length <= labelsMax) labels.push(...own);
    else lost.push(key);
  }
  return { labels: Object.fromEntries(labels), lost };
}

/** A piece is one code unit short if the next character has two. */
const isFull = (piece: string): boolean => piece.length >= valueCharactersMax - 1;

/** The reverse of `labelsOf`. Only a full label is continued. */
export function metadataIn(labels: Texts): Record<string, string> {
  const metadata = new Map(Object.entries(labels));
  for (const [key, first] of metadata) {
    const pieces = [first];
    while (isFull(pieces.at(-1) ?? '') && metadata.has(`${key}+${pieces.length}`)) {
      const next = `${key}+${pieces.length}`;
      pieces.push(metadata.get(next) ?? '');
      metadata.delete(next);
    }
    metadata.set(key, pieces.join(''));
  }
  return Object.fromEntries(metadata);
}
