/** The documents of a pin in OpenSearch: its own, and one for each file, section and chunk. */
import { hash } from 'node:crypto';
import type { CidText } from '#base/brand.ts';
import { prefixOf } from '#base/wire/reserved-keys.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { pinWordsOf } from '../pin-words.ts';
import { packIn } from '../plan/packs.ts';
import { type ResultKind, type Row, resultKinds, type Values } from '../plan/rows.ts';
import { vectorIn } from '../plan/vectors.ts';
import { indexedTermsOf } from '../plan/words.ts';
import type { StoredResults } from '../stored-results.ts';

export interface Document {
  /** `CID/KIND/NUMBERS`, so that ids sort by pin. */
  readonly id: string;
  /** The stamp differs whenever the document does. */
  readonly stamp: string;
  readonly kind: ResultKind | 'pin';
  readonly cid: CidText;
  readonly path: string;
  /** See `fileOf`. */
  readonly file: string;
  readonly mediaType: string | null;
  /** The labels of the file's pin. See `labelTermOf`. */
  readonly labels: readonly string[];
  /** A section, a path, or a pin's name and labels. */
  readonly body?: string;
  readonly texts?: readonly string[];
  readonly names?: readonly string[];
  readonly isPlain?: boolean | undefined;
  /** See `spaceOf`. */
  readonly space?: string;
  readonly pathHash?: string;
  readonly start?: number;
  readonly vectorBase64?: string;
}

export interface Wanted extends Pick<Document, 'id' | 'stamp'> {
  make(): Document;
}

/** Stands in for text that may be longer than a keyword. */
export const hashOf = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22);

export const fileOf = (cid: CidText, path: string): string => hashOf(`${cid}/${path}`);

/** The term for a label, which is given as `[KEY]` or `[KEY, VALUE]`. */
export const labelTermOf = (label: readonly string[]): string => JSON.stringify(label);

export const spaceOf = (collection: string, dimensions: number): string =>
  JSON.stringify([collection, dimensions]);

export const vectorFieldOf = (dimensions: number): string => `vector_${dimensions}`;

const documentIdOf = (kind: ResultKind, id: string): string => id.replace('/', `/${kind}/`);

/** The id of the result that a document was made from. */
export const resultIdOf = (documentId: string): string => documentId.replace(/\/\w+/, '');

export const sectionIdOf = (chunkId: string): string =>
  chunkId.replace('/vector/', '/text/').replace(/\/\d+$/, '');

function termsOf(text: string): string[] {
  const { words, parts } = indexedTermsOf(text);
  return [words, parts].filter(Boolean);
}

const fieldsOf: { [Kind in ResultKind]: (value: Values[Kind]) => Partial<Document> } = {
  file: ({ path, isPlain }) => ({ body: path, names: termsOf(path), isPlain }),
  text: ({ body }) => ({ body, texts: termsOf(body) }),
  vector: (value) => {
    const vector = vectorIn(value);
    if (!(vector instanceof Float32Array)) return {};
    const { collection, path, start, vectorBase64 } = value;
    const space = spaceOf(collection, vector.length);
    return {
      space,
      pathHash: hashOf(path),
      start,
      vectorBase64,
      [vectorFieldOf(vector.length)]: Array.from(vector),
    };
  },
};

const labelTermsOf = ({ labels }: PinRecord): string[] =>
  Object.entries(labels)
    .flatMap(([key, value]) => [labelTermOf([key]), labelTermOf([key, value])])
    .sort();

/** `origin` is the CID of the result's pack, or the version of its row. */
const stampOf = (origin: string | number, labelsHash: string): string => `${origin} ${labelsHash}`;

/** The stamp that all documents of a pack have, and their number. */
export const documentsIn = (pin: PinRecord, { key, value }: Row<'pack'>) => ({
  stamp: stampOf(packIn(key), hashOf(labelTermsOf(pin).join())),
  count: resultKinds.reduce((sum, kind) => sum + (value[kind]?.count ?? 0), 0),
});

/** What OpenSearch should hold of a pin in the order of the ids, apart from the `skipped` packs. */
export async function* documentsOf(
  results: StoredResults,
  pin: PinRecord,
  { packs, skipped }: { packs: readonly Row<'pack'>[]; skipped: ReadonlySet<CidText> },
): AsyncGenerator<Wanted> {
  const { cid } = pin;
  const labels = labelTermsOf(pin);
  const labelsHash = hashOf(labels.join());
  const common = (path: string) => ({ cid, path, file: fileOf(cid, path), labels });

  async function* ofKind<Kind extends ResultKind>(kind: Kind): AsyncGenerator<Wanted> {
    for await (const { key, value, version, pack } of results.list(kind, cid, skipped)) {
      const id = documentIdOf(kind, key.slice(prefixOf(kind).length));
      const name = { id, stamp: stampOf(pack ?? version, labelsHash) };
      const { path, mediaType } = value;
      const make = () => ({ ...name, kind, ...common(path), mediaType, ...fieldsOf[kind](value) });
      yield { ...name, make };
    }
  }

  yield* ofKind('file');
  const mediaType = results.mediaTypeOf(cid, packs);
  const name = { id: `${cid}/pin`, stamp: `${pin.version} ${mediaType}` };
  const body = pinWordsOf(pin);
  yield {
    ...name,
    make: () => ({ ...name, kind: 'pin', ...common(''), mediaType, body, names: termsOf(body) }),
  };
  yield* ofKind('text');
  yield* ofKind('vector');
}
