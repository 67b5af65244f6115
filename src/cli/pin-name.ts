/** Lets a pin's name, optionally with a path, stand where a command takes a CID. */

import { type Client, ClientError, type Download } from '../client/index.ts';
import { cidReferenceOf } from '../content/formats/cid-reference.ts';
import { isNameReference } from '../content/formats/name-reference.ts';
import { ExitError } from './exit-code.ts';

export interface Place {
  readonly cid: string;
  readonly path: string;
  /** The name whose version `cid` is, if the user gave one. */
  readonly name?: string | undefined;
}

/** Reads by the CID, which stays the same when the name moves. A token for one name can't. */
export function readAt<T>({ cid, name }: Place, read: (root: string) => Promise<T>): Promise<T> {
  return read(cid).catch((thrown: unknown) => {
    const isRefused = thrown instanceof ClientError && thrown.code === 'forbidden';
    if (!isRefused || name === undefined) throw thrown;
    return read(`@${name}`);
  });
}

/** null if the text is no CID. */
export function cidPlaceOf(text: string): Place | null {
  try {
    const { cid, names } = cidReferenceOf(text);
    return { cid, path: names.join('/') };
  } catch {
    return null;
  }
}

/**
 * A pin's name may hold slashes, so the shortest start of the text that names a pin counts. Throws
 * `conflict` if several pins have that name.
 */
export async function namedPlaceOf(client: Client, text: string): Promise<Place | null> {
  const parts = text.split('/');
  for (let count = 1; count <= parts.length; count++) {
    const name = parts.slice(0, count).join('/');
    // An empty word, as from an unset variable, must not select a pin that has no name.
    if (name === '') continue;
    const { pins, total } = await client.listFiles({ name, limit: 5 });
    const [only] = pins;
    if (only === undefined) continue;
    if (total === 1) return { cid: only.cid, path: parts.slice(count).filter(Boolean).join('/') };
    const rows = pins.map(({ given, createdAt }) => `\n  ${given}  ${createdAt.slice(0, 10)}`);
    throw new ExitError('conflict', `${total} pins are named ${name}; give a CID:${rows.join('')}`);
  }
  return null;
}

/**
 * Replaces a pin's name by its CID. Any other text is returned as it is, also if the agent can't
 * look names up, so that the command refuses it as a wrong CID.
 */
export async function withPinResolved(client: Client, text: string): Promise<string> {
  if (isNameReference(text) || cidPlaceOf(text) !== null) return text;
  const place = await namedPlaceOf(client, text).catch((thrown: unknown) => {
    if (thrown instanceof ExitError) throw thrown;
    return null;
  });
  return place === null ? text : [place.cid, place.path].filter(Boolean).join('/');
}

/** Downloads what is at a place or, with `list`, the listing of all that is below it. */
export function contentAt(client: Client, place: Place, list?: true): Promise<Download> {
  const { path } = place;
  return readAt(place, (cid) =>
    path === '' ? client.getContent({ cid, list }) : client.getContentPath({ cid, path, list }),
  );
}
