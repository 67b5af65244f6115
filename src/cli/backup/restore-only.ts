/**
 * `restore --from TARGET --only WHAT` brings a name, a path in one, or a CID back into the running
 * cluster. A name gets a new version, and an existing pin stays as it is.
 */
import type { CID } from 'multiformats/cid';
import { type Listed, readList, type Snapshot } from '../../backup/snapshots.ts';
import { type StoredDags, withStoredDags } from '../../backup/stored-dags.ts';
import { AgentError } from '../../base/error.ts';
import type { Client } from '../../client/index.ts';
import { cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { cidText, parseCid } from '../../content/formats/cid-text.ts';
import { nameReferenceOf } from '../../content/formats/name-reference.ts';
import { resolvePath } from '../../content/formats/resolve-path.ts';
import { pathInside } from '../../content/formats/tar-folder.ts';
import { type Outcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import type { Options } from './file-backup.ts';
import { type Found, type Restored, supply } from './found-content.ts';
import { restoreName, unchanged } from './restore-name.ts';
import {
  candidateSnapshots,
  snapshotText,
  type Unlocked,
  withRepository,
} from './target-options.ts';

interface Wanted {
  readonly text: string;
  /** A name or a CID, as the list has it. */
  readonly type: Listed['type'];
  readonly id: string;
  readonly path: readonly string[];
}

function wantedOf(text: string): Wanted {
  const namesIn = (path: string): string[] =>
    pathInside(path.replace(/^\/+/, ''), 'path')?.split('/') ?? [];
  const reference = nameReferenceOf(text);
  if (reference !== null)
    return { text, type: 'name', id: reference.name, path: namesIn(reference.path) };
  if (/^[a-z0-9-]{1,30}(\/|$)/.test(text) && !text.startsWith('baf'))
    throw new AgentError('bad-request', `--only takes a CID or a name; did you mean @${text}?`);
  const { cid, names } = cidReferenceOf(text);
  return { text, type: 'pin', id: cid, path: namesIn(names.join('/')) };
}

async function restorePin(
  found: Found,
  listed: Listed | undefined,
  wanted: Wanted,
): Promise<Restored> {
  const { client, root } = found;
  const cid = cidText(root);
  const { min, max, on = [] } = listed ?? {};
  const isOwn = listed?.type === 'pin' && wanted.path.length === 0;
  const fields = isOwn
    ? { name: listed.name, labels: listed.labels }
    : { name: wanted.path.at(-1) ?? 'restored' };
  const isNew = await supply(found, on);
  const expires = !isNew && (await client.getPin({ cid })).expiresAt !== null;
  if (isNew) await client.putPin({ cid, body: { ...fields, min, max, expiresAt: null } });
  else await client.retryPins({ cid });
  const state = expires ? 'was pinned already, and still expires' : 'was pinned already';
  return { cid, notes: [isNew ? `is pinned as ${cid}` : `${state}; it has a copy now`] };
}

async function entryOf(
  { repository }: Unlocked,
  snapshot: Snapshot,
  { type, id }: Wanted,
): Promise<Listed | undefined> {
  for await (const entry of readList(repository, snapshot)) {
    if (entry.type === type && (type === 'name' ? entry.name : entry.cid) === id) return entry;
    if (type === 'name' && entry.type === 'pin') break;
  }
  return undefined;
}

/** null if the snapshot does not have it. */
async function rootIn(dags: StoredDags, top: CID, { path }: Wanted): Promise<CID | null> {
  return resolvePath(top, path, dags.load).catch((thrown: unknown) => {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  });
}

/** The last backup may have run after the accident. */
async function hintAtOlder(
  unlocked: Unlocked,
  older: AsyncIterable<Snapshot>,
  wanted: Wanted,
  cid: string,
): Promise<string[]> {
  for await (const snapshot of older) {
    const listed = await entryOf(unlocked, snapshot, wanted);
    if (listed === undefined || listed.cid === cid) continue;
    const { id, createdAt } = snapshot.manifest;
    return [`was different at ${createdAt}; --snapshot ${id} restores that`];
  }
  return [];
}

async function restoreOne(
  unlocked: Unlocked,
  client: Client,
  wanted: Wanted,
  { options, io }: { options: Options; io: Io },
) {
  const { repository, workspace } = unlocked;

  const restoreFrom = (snapshot: Snapshot, listed: Listed | undefined) =>
    withStoredDags(repository, snapshot, workspace, async (dags) => {
      const top = parseCid(listed?.cid ?? wanted.id, 'cid');
      const root = listed !== undefined || dags.has(top) ? await rootIn(dags, top, wanted) : null;
      if (root === null) return null;
      const shown = wanted.text;
      const found = { ...unlocked, client, io, snapshot, dags, shown, root, folders: [] };
      const restored = await (listed?.type === 'name'
        ? restoreName(found, listed, { path: wanted.path, mayPublish: options.yes === true })
        : restorePin(found, listed, wanted));
      return { only: wanted.text, snapshot, ...restored };
    });

  // A CID that is no pin may still be a file or folder inside one.
  const newestOfGenerations = new Map<number, Snapshot>();
  const candidates = candidateSnapshots(repository, options, io);
  for await (const snapshot of candidates) {
    const { number } = snapshot.generation;
    if (wanted.type === 'pin' && !newestOfGenerations.has(number))
      newestOfGenerations.set(number, snapshot);
    const listed = await entryOf(unlocked, snapshot, wanted);
    const restored = listed && (await restoreFrom(snapshot, listed));
    if (!restored) continue;
    if (wanted.path.length > 0 || !restored.notes.includes(unchanged)) return restored;
    const hints = await hintAtOlder(unlocked, candidates, wanted, restored.cid);
    return { ...restored, notes: [...restored.notes, ...hints] };
  }
  for (const snapshot of newestOfGenerations.values()) {
    const restored = await restoreFrom(snapshot, undefined);
    if (restored) return restored;
  }
  const where = options.snapshot
    ? `snapshot ${options.snapshot} does not have`
    : `no snapshot in ${repository.target.shown} has`;
  throw new AgentError('not-found', `${where} ${wanted.text}`);
}

export function restoreOnly(options: Options, io: Io): Promise<Outcome> {
  const all = (options.only as string[]).map(wantedOf);
  return withRepository(options, io, (unlocked) =>
    withAgentClient(options, io, async (client) => {
      const restored = [];
      const lacking: string[] = [];
      for (const wanted of all) {
        const { snapshot, notes, lacks, ...one } = await restoreOne(unlocked, client, wanted, {
          options,
          io,
        });
        // What is done is shown at once, since a later one may fail.
        if (!options.json)
          io.out(`${one.only} from ${snapshotText(snapshot)} ${notes.join(`\n${one.only} `)}\n`);
        restored.push({ ...one, snapshot: snapshot.manifest.id });
        if (lacks !== undefined) lacking.push(lacks);
      }
      return { value: { restored }, text: '', lacks: lacking.join('; ') || null };
    }),
  );
}
