/**
 * `restore --from TARGET --only WHAT` brings a name, a path in one, or a pin back into the running
 * cluster. A name gets a new version, and an existing pin stays as it is. If files are lost, it
 * restores the rest and lists them.
 */

import type { Client } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import { nameReferenceOf } from '#content/ipld/name-reference.ts';
import { faultsOf } from '#files/backup/damage.ts';
import { isLoss } from '#files/backup/repository.ts';
import { lookUp, type Restorable, restorable, type State } from '#files/backup/restorable.ts';
import { cidsOfPinName, statesOfCid, statesOfNames } from '#files/backup/saved-states.ts';
import type { Listed, Snapshot } from '#files/backup/snapshots.ts';
import { nullIfMissing } from '../client/failure.ts';
import { type CommandOutcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { cidPlaceOf } from '../pin-name.ts';
import { firstOf } from '../table.ts';
import { lacksCopy, type Restored, type RestoreSource, supply } from './found-content.ts';
import type { RestoreOptions } from './options.ts';
import { restoreName, unchanged } from './restore-name.ts';
import { lossesText, shownLosses } from './shortfall-text.ts';
import { type Restoring, withRestoring } from './target-contents.ts';
import { namesIn, snapshotText } from './target-options.ts';

interface Wanted {
  readonly text: string;
  /** A name or a CID, as the list has it. */
  readonly type: Listed['type'];
  readonly id: string;
  readonly path: readonly string[];
}

/** Returns null for the name of a pin: a text that is neither a name with its @ nor a CID. */
function referenceOf(text: string): Wanted | null {
  if (text !== '' && !text.startsWith('@') && cidPlaceOf(text) === null) return null;
  const reference = nameReferenceOf(text);
  if (reference !== null)
    return { text, type: 'name', id: reference.name, path: namesIn(reference.path) };
  const { cid, names } = cidReferenceOf(text);
  return { text, type: 'pin', id: cid, path: namesIn(names.join('/')) };
}

/** A pin's name may hold slashes, so the longest start of the text that names a pin counts. */
async function pinCalled({ contents, scope }: Restoring, text: string): Promise<Wanted> {
  const parts = text.split('/');
  for (let count = parts.length; count > 0; count--) {
    const name = parts.slice(0, count).join('/');
    const cids = name === '' ? [] : await cidsOfPinName(contents, scope, name);
    const [cid] = cids;
    if (cids.length > 1)
      throw new AgentError(
        'bad-request',
        `${cids.length} pins are called ${name}. Give --only one of their CIDs: ` +
          firstOf(cids, 10),
      );
    if (cid !== undefined)
      return { text, type: 'pin', id: cid, path: namesIn(parts.slice(count).join('/')) };
  }
  throw new AgentError(
    'bad-request',
    `the backup has no pin called ${text}. --only also takes a name with its @, such as ` +
      `@${text}, or the CID of a pin`,
  );
}

/** The paths of losses begin here. */
const rootText = ({ type, id }: Wanted): string => (type === 'name' ? `@${id}` : id);

async function restorePin(
  found: RestoreSource,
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
  if (!isNew) return { cid, notes: [`${state}; it has a copy now`] };
  const publish = `is not marked public; if it was, run 'bellwether pin add ${cid} --public'`;
  return { cid, notes: [`is pinned as ${cid}`, ...(isOwn ? [publish] : [])] };
}

/** The last backup may have run after the accident. */
async function hintAtOlder(
  { contents: { dags } }: Restoring,
  { path }: Wanted,
  states: readonly State[],
  taken: State,
): Promise<string[]> {
  const now = await lookUp(dags, taken, path);
  for (const older of states.slice(states.indexOf(taken) + 1)) {
    const then = older.isCurrent ? await lookUp(dags, older, path) : 'absent';
    if (then === 'absent' || then === 'lost' || then.equals(now)) continue;
    const { id, createdAt } = older.snapshot.manifest;
    return [`was different at ${createdAt}; --snapshot ${id} restores that`];
  }
  return [];
}

function notesOn({ skipped: [newer], losses, lastWhole }: Restorable, { path }: Wanted): string[] {
  const notes: string[] = [];
  if (newer) {
    const fate = newer.wasSaved ? 'is lost in the target' : 'was never saved';
    const had = path.length === 0 || newer.wasSaved ? 'had' : 'may have had';
    notes.push(`${had} a newer state at ${snapshotText(newer.snapshot)}, which ${fate}`);
  }
  if (losses.length > 0 && lastWhole?.isCurrent) {
    const { id, createdAt } = lastWhole.snapshot.manifest;
    notes.push(`was last whole at ${createdAt}; --snapshot ${id} restores that`);
  }
  return notes;
}

/** Says how the result falls short of the newest saved state, or is null. */
function damageOf({ text }: Wanted, { found, skipped, losses }: Restorable): string | null {
  if (found === null) return `the backup lacks blocks of ${text}, so nothing of it is restored`;
  if (losses.length > 0)
    return `${text} lacks the newest version of ${plural(losses.length, 'path')}`;
  return skipped.some(({ wasSaved }) => wasSaved)
    ? `the newest saved state of ${text} is lost`
    : null;
}

/** Whether the cluster has whole what the target has only in part. */
async function isBetterInCluster(
  client: Client,
  { type, id }: Wanted,
  { found, skipped, losses }: Restorable,
): Promise<boolean> {
  const newest = skipped.find(({ wasSaved }) => wasSaved) ?? (losses.length > 0 && found?.state);
  if (type !== 'name' || !newest) return false;
  const now = await client.getName({ name: id, consistency: 'linearizable' }).catch(nullIfMissing);
  return now?.cid === cidText(newest.cid) && !(await lacksCopy(client, now.cid));
}

/** A backup does not record whether an earlier version was ever public. */
const wasPublic = ({ listed, isCurrent }: State): boolean =>
  isCurrent && listed?.type === 'name' && listed.public;

interface Attempt {
  readonly left: Restorable;
  /** null if nothing was changed. */
  readonly restored: (Restored & { readonly snapshot: Snapshot }) | null;
  readonly damage: string | null;
}

async function attempt(
  restoring: Restoring,
  client: Client,
  wanted: Wanted,
  states: readonly State[],
): Promise<Attempt> {
  const { contents, options } = restoring;
  const { text, path } = wanted;
  const left = await restorable(contents.dags, states, path);
  if (left.found === null && left.skipped.length === 0) {
    const where = options.snapshot
      ? `snapshot ${options.snapshot} does not have`
      : `no snapshot in ${contents.repository.target.shown} has`;
    throw new AgentError('not-found', `${where} ${text}`);
  }
  const damage = damageOf(wanted, left);
  if (left.found === null) return { left, restored: null, damage };
  if (await isBetterInCluster(client, wanted, left))
    return {
      left,
      restored: null,
      damage: `${text} is unchanged, since the cluster has it whole and the target does not`,
    };
  const { state, root } = left.found;
  const { snapshot } = state;
  const found = {
    ...restoring,
    client,
    snapshot,
    shown: text,
    root,
    rewrittenBlocks: left.rewrittenBlocks,
  };
  const sources = [state, ...left.losses.flatMap(({ older }) => older ?? [])];
  const mayPublish = options.yes === true || sources.every(wasPublic);
  const { listed, snapshot: settingsFrom } = states[0] ?? state;
  const restored = await (listed?.type === 'name'
    ? restoreName(found, listed, { path, mayPublish, settingsFrom })
    : restorePin(found, listed, wanted));
  const isUnchanged = restored.notes.includes(unchanged);
  const hints = isUnchanged ? await hintAtOlder(restoring, wanted, states, state) : [];
  const notes = [...restored.notes, ...hints, ...notesOn(left, wanted)];
  return { left, restored: { ...restored, notes, snapshot }, damage };
}

/** An upload may be the first to meet some damage. The next attempt then goes around it. */
async function restoreOne(
  restoring: Restoring,
  client: Client,
  wanted: Wanted,
  states: readonly State[],
): Promise<Attempt> {
  const { damageCount } = restoring.contents.dags;
  const before = damageCount();
  return attempt(restoring, client, wanted, states).catch((thrown: unknown) => {
    if (!isLoss(thrown) || damageCount() === before) throw thrown;
    return restoreOne(restoring, client, wanted, states);
  });
}

async function restoreAll(restoring: Restoring, client: Client): Promise<CommandOutcome> {
  const { contents, scope, options, io } = restoring;
  const all: Wanted[] = [];
  for (const text of options.only ?? [])
    all.push(referenceOf(text) ?? (await pinCalled(restoring, text)));
  const names = all.filter(({ type }) => type === 'name').map(({ id }) => id);
  const ofNames = await statesOfNames(contents, scope, names);
  const results: object[] = [];
  const damages: string[] = [];
  const lacking: string[] = [];
  for (const wanted of all) {
    const only = wanted.text;
    const states = ofNames.get(wanted.id) ?? (await statesOfCid(contents, scope, wanted.id));
    const { left, restored, damage } = await restoreOne(restoring, client, wanted, states);
    if (damage !== null) damages.push(damage);
    if (restored === null) continue;
    const { snapshot, notes, lacks, ...one } = restored;
    // Each result is printed at once, since a later restore may fail.
    if (!options.json)
      io.out(
        `${only} from ${snapshotText(snapshot)} ${notes.join(`\n${only} `)}\n` +
          lossesText(rootText(wanted), left.losses),
      );
    const skipped = [...new Set(left.skipped.map((state) => state.snapshot.manifest.id))];
    results.push({
      only,
      ...one,
      snapshot: snapshot.manifest.id,
      skipped,
      lost: shownLosses(left.losses),
    });
    if (lacks !== undefined) lacking.push(lacks);
  }
  const outcome = { value: { restored: results }, text: '' };
  if (damages.length === 0) return { ...outcome, lacks: lacking.join('; ') || null };
  const hint = scope.isExact && 'without --snapshot, other snapshots stand in for what is lost';
  const reasons = [...damages, firstOf(faultsOf(contents.repository), 3), ...lacking, hint];
  return { ...outcome, lacks: reasons.filter(Boolean).join('; '), code: 'damaged' };
}

export function restoreOnly(options: RestoreOptions, io: Io): Promise<CommandOutcome> {
  // A malformed reference is refused before the target is opened.
  for (const text of options.only ?? []) referenceOf(text);
  return withRestoring(options, io, (restoring) =>
    withAgentClient(options, io, (client) => restoreAll(restoring, client)),
  );
}
