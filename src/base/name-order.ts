/** The order in which people expect the names of files. It is the same on every machine. */

const isAscii = /^[\0-\x7f]*$/;
const zero = '0'.charCodeAt(0);

/** A number sorts by its length first. The key of each begins with a digit. */
const numberKey = (_all: string, digits: string): string =>
  `0${String.fromCharCode(zero + digits.length)}${digits}`;

/** Keys compare by code units. They ignore case and accents, and put IMG_2 before IMG_10. */
export function nameKeyOf(name: string): string {
  const plain = isAscii.test(name) ? name : name.normalize('NFKD').replace(/[\u0300-\u036f]/g, '');
  return plain.toLowerCase().replace(/0*(\d+)/g, numberKey);
}

export interface Keyed {
  readonly name: string;
  readonly key: string;
}

export const byName = (a: string, b: string): number =>
  byNameKey({ name: a, key: nameKeyOf(a) }, { name: b, key: nameKeyOf(b) });

export function byNameKey(a: Keyed, b: Keyed): number {
  if (a.key !== b.key) return a.key < b.key ? -1 : 1;
  return a.name < b.name ? -1 : Number(a.name > b.name);
}
