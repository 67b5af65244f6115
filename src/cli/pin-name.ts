/** Lets a pin's name, optionally with a path, stand where a command takes a CID. */

import { type Client, ClientError, type Download, type FilePage } from '#api/client/index.ts';
import { didYouMean } from '#base/suggest.ts';
import { plural } from '#base/words.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import type { VersionReference } from '#content/ipld/name-reference.ts';
import { isName, isNameReference } from '#content/ipld/name-reference.ts';
import { nullIfMissing } from './client/failure.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { warnIfStale } from './staleness.ts';
import { clean } from './table.ts';

type Asker = Pick<Context, 'client' | 'io'>;
type Pin = FilePage['pins'][number];

export interface Place {
  readonly cid: string;
  readonly path: string;
  /** The name whose version `cid` is, if the user gave one. */
  readonly name?: string | undefined;
  /** The name by which the user found the pin. */
  readonly pinName?: string;
}

/** Reads by the CID, which stays the same when the name moves. A token for one name can't. */
export function readAt<T>({ cid, name }: Place, read: (root: string) => Promise<T>): Promise<T> {
  return read(cid).catch((thrown: unknown) => {
    const isRefused = thrown instanceof ClientError && thrown.code === 'forbidden';
    if (!isRefused || name === undefined) throw thrown;
    return read(`@${name}`);
  });
}

/** The CID of the version that a reference means. Throws `not-found`. */
export async function rootOfVersion(
  { client, io }: Asker,
  { name, version }: VersionReference,
): Promise<string> {
  if (version !== undefined)
    return (await client.getFile({ cid: `@${name}:${version}`, limit: 1 })).cid;
  const { cid, staleMs } = await client.getName({ name });
  warnIfStale({ io }, [staleMs]);
  return cid;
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

interface Named {
  readonly name: string;
  readonly path: string;
  /** The first few pins of that name, newest first. */
  readonly pins: readonly [Pin, ...Pin[]];
  readonly total: number;
}

/** A pin's name may hold slashes, so the shortest start of the text that names a pin counts. */
async function pinsNamed(client: Client, text: string): Promise<Named | null> {
  const parts = text.split('/');
  for (let count = 1; count <= parts.length; count++) {
    const name = parts.slice(0, count).join('/');
    // An empty word, as from an unset variable, must not select a pin that has no name.
    if (name === '') continue;
    const page = await client.listFiles({ name, sort: 'date', descending: true, limit: 5 });
    const [newest, ...older] = page.pins;
    if (newest === undefined) continue;
    const path = parts.slice(count).filter(Boolean).join('/');
    return { name, path, pins: [newest, ...older], total: page.total };
  }
  return null;
}

/** The end of an error's text. Only the newest pins are compared, among them those of names. */
export async function suggestPinName(client: Client, typed: string): Promise<string> {
  const page = await client
    .listFiles({ sort: 'date', descending: true, limit: 1000 })
    .catch(() => null);
  return didYouMean(typed, page?.pins.map(({ name }) => name) ?? []);
}

/** Throws `conflict` if several pins have the name, or if other names would end with the pin. */
async function onlyPlaceOf(client: Client, text: string, isEnding: boolean): Promise<Place | null> {
  const named = await pinsNamed(client, text);
  if (named === null) return null;
  const { name, path, pins, total } = named;
  const [{ cid, otherNames }] = pins;
  if (total === 1 && isEnding && otherNames && path === '') {
    const others = `${name} shares its pin with ${plural(otherNames, 'other name')}`;
    throw new ExitError('conflict', `${others}; to remove all of them, give its CID: ${cid}`);
  }
  if (total === 1) return { cid, path };
  const rows = pins.map(
    ({ given, createdAt }, at) =>
      `\n  ${given}  ${createdAt.slice(0, 10)}${at === 0 ? ' (newest)' : ''}`,
  );
  throw new ExitError('conflict', `${total} pins are named ${name}; give a CID:${rows.join('')}`);
}

/** Takes the newest of several pins with the name, and says so. */
export async function newestPlaceOf({ client, io }: Asker, text: string): Promise<Place | null> {
  const named = await pinsNamed(client, text);
  if (named === null) return null;
  const { name, path, total } = named;
  const [newest] = named.pins;
  if (total === 1) return { cid: newest.cid, path, pinName: name };
  // The versions of a name are pins of that name. After a rollback, an older one is current.
  const own = isName(name) ? await client.getName({ name }).catch(nullIfMissing) : null;
  const isCurrent = own !== null && own.updatedAt >= newest.createdAt;
  const taken = isCurrent ? `@${name}` : `${newest.given} of ${newest.createdAt.slice(0, 10)}`;
  io.err(`bellwether: ${total} pins are named ${clean(name)}; taking the newest, ${taken}\n`);
  return { cid: isCurrent ? own.cid : newest.cid, path };
}

/**
 * Replaces a pin's name by its CID. Any other text is returned as it is, also if the agent can't
 * look names up, so that the command refuses it as a wrong CID.
 */
async function resolved(text: string, placeOf: () => Promise<Place | null>): Promise<string> {
  if (isNameReference(text) || cidPlaceOf(text) !== null) return text;
  const place = await placeOf().catch((thrown: unknown) => {
    if (thrown instanceof ExitError || (thrown as ClientError).code === 'no-quorum') throw thrown;
    return null;
  });
  return place === null ? text : [place.cid, place.path].filter(Boolean).join('/');
}

/** For a command that changes or removes the pin. It never guesses which one is meant. */
export const withPinResolved = (
  client: Client,
  text: string,
  { isEnding = false } = {},
): Promise<string> => resolved(text, () => onlyPlaceOf(client, text, isEnding));

/** For a command that only reads the pin. */
export const withNewestPin = (asker: Asker, text: string): Promise<string> =>
  resolved(text, () => newestPlaceOf(asker, text));

/** Downloads what is at a place or, with `list`, the listing of all that is below it. */
export function contentAt(client: Client, place: Place, list?: true): Promise<Download> {
  const { path } = place;
  return readAt(place, (cid) =>
    path === '' ? client.getContent({ cid, list }) : client.getContentPath({ cid, path, list }),
  );
}
