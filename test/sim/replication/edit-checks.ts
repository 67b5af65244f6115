/**
 * Checks the promises of edits against the committed log and the model disks.
 * - An edit takes effect at most once, and never if it was refused or its token was revoked before.
 * - An acknowledged edit is in its version and in all later ones.
 * - No node's drop leaves the current state of a name with fewer copies than it needs.
 * - A name keeps its policy, and the pin of its state has at least those copies.
 * - A state that only one name has had leaves no tombstone.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CidText, LogIndex, PeerId } from '#base/brand.ts';
import type { EditOutcome } from '#base/wire/files/edit-message.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { copiesNeeded } from '#cluster/catalog/pins/pin-request.ts';
import type { World } from '../world.ts';
import type { CatalogView } from './catalog-view.ts';
import type { ModelDisk } from './model-disk.ts';
import type { ModelFolders } from './model-folders.ts';

/** Every put into this name has a file of its own, and nothing is removed from it. */
export const journal = 'journal';
/** These names have few files, which come and go. */
export const scratchNames = ['left', 'right'] as const;

export interface EditChecksDeps {
  readonly world: World;
  readonly catalog: CatalogView;
  readonly folders: ModelFolders;
  readonly disks: ReadonlyMap<PeerId, ModelDisk>;
}

export interface EditChecks {
  /** A client asks for a file of the journal. Returns the function that takes the answer. */
  onAsked(file: string, token: string | null): (outcome: EditOutcome) => void;
  onRevoked(token: string, index: LogIndex): void;
  /** An editor has counted this many members that store. */
  onStoring(count: number): void;
  /** To be called after every commit and every drop. */
  check(): void;
  /** As of the newest committed entry. */
  record(name: string): NameRecord | null;
  acknowledged(): number;
}

interface Asked {
  readonly token: string | null;
  /** The requests for it that have not been refused. */
  possible: number;
  version: LogIndex | null;
}

export function createEditChecks({ world, catalog, folders, disks }: EditChecksDeps): EditChecks {
  const { fail, log } = world;
  const asked = new Map<string, Asked>();
  const revokedAt = new Map<string, LogIndex>();
  const madeAt = new Map<string, LogIndex>();
  const records = new Map<string, NameRecord | null>();
  let checkedIndex: LogIndex = 0;
  let storingMin = Infinity;
  /**
   * The journal is removed after the faults, if they have destroyed a state. A waiting edit begins
   * anew.
   */
  let isJournalRemoved = false;

  function checkJournal(
    before: CidText | undefined,
    { cid, version }: NameRecord['versions'][0],
  ): void {
    const files = folders.filesOf(cid);
    if (new Set(files).size < files.length) fail('edit-twice', `version ${version} has [${files}]`);
    for (const file of isJournalRemoved ? [] : madeAt.keys())
      if (!files.includes(file)) fail('edit-lost', `version ${version} lacks ${file}`);
    for (const file of files) if (!madeAt.has(file)) madeAt.set(file, version);
    if (before !== undefined && catalog.query(checkedIndex, 'tombstones.get', { cid: before }))
      fail('edit-tombstone', `${before} has a tombstone`);
  }

  function checkEntry(name: string): void {
    const before = records.get(name) ?? null;
    const record = catalog.query(checkedIndex, 'names.get', { name });
    records.set(name, record);
    if (record === null && name === journal && before !== null) isJournalRemoved = true;
    if (record === null || record.versions[0].version !== checkedIndex) return;
    const { copies } = record.settings;
    if (before !== null && !isDeepStrictEqual(copies, before.settings.copies))
      fail('policy-changed', `${name} now has ${JSON.stringify(copies)}`);
    const pin = catalog.query(checkedIndex, 'pins.get', { cid: record.versions[0].cid });
    if ((pin?.min ?? 0) < (copies?.min ?? 1))
      fail('policy-ignored', `${name} wants ${copies?.min} copies, and its pin ${pin?.min}`);
    if (name === journal) checkJournal(before?.versions[0].cid, record.versions[0]);
  }

  function checkCopies({ name, versions: [{ cid }], settings }: NameRecord): void {
    // A fault may have taken a copy since. Only a drop or a missing copy is the machines' doing.
    const had = (disk: ModelDisk): boolean =>
      disk.rows.get(cid)?.state === 'pinned' ||
      disk.withHoles.has(cid) ||
      (disk.heldMs.has(cid) && !disk.unpinned.has(cid));
    const holders = [...disks].flatMap(([peer, disk]) => (had(disk) ? peer : []));
    if (holders.length < copiesNeeded(settings.copies?.min ?? 1, storingMin))
      fail('state-without-copies', `${cid} of ${name} is only on [${holders}]`);
  }

  function checkFile(file: string, { token, possible, version }: Asked): void {
    const made = madeAt.get(file);
    if (version !== null && made !== version)
      fail('edit-lost', `${file} was acknowledged at ${version}, and made at ${made}`);
    if (made === undefined) return;
    if (possible === 0) fail('refused-edit-made', `${file} was refused, and made at ${made}`);
    if (made > (revokedAt.get(token ?? '') ?? Infinity))
      fail('revoked-edit-made', `${file} was made at ${made}, after its token was revoked`);
  }

  function check(): void {
    if (asked.size === 0 && storingMin === Infinity) return;
    while (checkedIndex < log.history().length) {
      checkedIndex += 1;
      for (const name of [journal, ...scratchNames]) checkEntry(name);
    }
    for (const record of records.values()) if (record !== null) checkCopies(record);
    for (const [file, one] of asked) checkFile(file, one);
  }

  return {
    check,
    onAsked: (file, token) => {
      const one = asked.get(file) ?? { token, possible: 0, version: null };
      asked.set(file, one);
      one.possible += 1;
      return (outcome) => {
        if ('version' in outcome) one.version = outcome.version;
        else if (outcome.code !== 'outcome-unknown') one.possible -= 1;
        check();
      };
    },
    onRevoked: (token, index) => void revokedAt.set(token, index),
    onStoring: (count) => {
      storingMin = Math.min(storingMin, count);
    },
    record: (name) => catalog.query(log.history().length, 'names.get', { name }),
    acknowledged: () => [...asked.values()].filter(({ version }) => version !== null).length,
  };
}
