/**
 * `restore --from TARGET --missing` sends a running cluster the content of those of its pins that
 * have no copy. It looks in the whole target. It changes no pin and moves no name, so it can be run
 * again until none is left.
 */

import { type Client, ClientError } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { giveUpText } from '#base/wording/copy-text.ts';
import { plural, sizeOf } from '#base/words.ts';
import { parseCid, wantedCid } from '#content/ipld/cid-text.ts';
import { nullIfLost } from '#files/backup/repository.ts';
import { type BrokenPin, excusedAmong, shortfallsOfPins } from '#files/backup/shortfalls.ts';
import { readWholeList } from '#files/backup/snapshot-files.ts';
import { type ListedRoot, type RootSource, rootsOf } from '#files/backup/snapshots.ts';
import { nullIfMissing } from '../client/failure.ts';
import { apiPages } from '../client/pages.ts';
import { namesIn } from '../commands/name.ts';
import { type CommandOutcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import { namedPinText } from './file-backup.ts';
import type { RestoreOptions } from './options.ts';
import { shortfallsText, shownShortfall } from './shortfall-text.ts';
import { type Restoring, withRestoring } from './target-contents.ts';
import { uploadDags } from './upload-dags.ts';

/** One CAR has at most 100 roots, and goes to one node. */
const groupLimits = { pins: 100, bytes: 256 * 1024 * 1024 };
const failuresShownMax = 100;

/** The cluster's names, and its pins that have no copy. */
async function* listOfCluster(
  client: Client,
  { contents, scope }: Restoring,
): AsyncGenerator<RootSource> {
  for (const { name, cid } of (await namesIn(client, 'linearizable')).names) {
    const history = await client.getNameHistory({ name }).catch(nullIfMissing);
    yield { type: 'name', name, cid, versions: history?.versions.map((one) => one.cid) ?? [] };
  }
  for await (const { pins } of apiPages((after) => client.listPins({ after, limit: 1000 })))
    for (const { cid, name, bytes, labels, min, max, on = [], copies } of pins)
      if (copies.every(({ status }) => status?.state !== 'pinned'))
        yield { type: 'pin', cid, name, bytes, labels, min, max, on };
  // The cluster does not list the pins of search results.
  try {
    for await (const entry of readWholeList(contents, scope.snapshots[0]))
      if (isPackPin(entry)) yield entry;
  } catch (thrown) {
    nullIfLost(thrown);
  }
}

/** The pins that travel together. They have one rule, and the versions of a name share blocks. */
async function* groupsOf(pins: AsyncIterable<ListedRoot>): AsyncGenerator<ListedRoot[]> {
  const open = new Map<string, ListedRoot[]>();
  for await (const entry of pins) {
    const name = entry.versionOf ?? '';
    const key = `${name} ${entry.on}`;
    const group = open.get(key) ?? [];
    const bytes = [...group, entry].reduce((sum, pin) => sum + (pin.bytes ?? Infinity), 0);
    const isFull = group.length >= groupLimits.pins || (name === '' && bytes > groupLimits.bytes);
    if (isFull && group.length > 0) yield group.splice(0);
    group.push(entry);
    open.set(key, group);
  }
  yield* open.values();
}

/** Whether other pins may still succeed. */
const isOfPins = (thrown: unknown): thrown is Error =>
  (thrown instanceof AgentError && thrown.code === 'damaged') ||
  (thrown instanceof ClientError &&
    ['disk-full', 'bad-request', 'too-large'].includes(thrown.code));

interface Sent {
  pins: number;
  bytes: number;
  /** Why each of the others was not sent. */
  readonly errors: Map<ListedRoot, Error>;
}

async function sendAll(restoring: Restoring, client: Client): Promise<Sent> {
  const { contents, io } = restoring;
  const sent: Sent = { pins: 0, bytes: 0, errors: new Map() };

  async function send(pins: readonly ListedRoot[]): Promise<void> {
    const [first] = pins;
    if (first === undefined) return;
    const roots = pins.flatMap(({ cid }) => wantedCid(cid) ?? []);
    try {
      await uploadDags(contents, { roots, shown: first.name || first.cid }, io, async (car) => {
        await client.supplyBackupContent({ ...car, on: first.on });
        sent.pins += pins.length;
        sent.bytes += car.bytes;
      });
    } catch (thrown) {
      if (!isOfPins(thrown)) throw thrown;
      if (pins.length > 1) for (const pin of pins) await send([pin]);
      else if (!isPackPin(first)) sent.errors.set(first, thrown);
    }
  }

  for await (const group of groupsOf(rootsOf(listOfCluster(client, restoring)))) {
    const asked = group.map(({ cid }) => cid).filter(wantedCid);
    const { cids } = await client.findPinsWithoutCopy({ body: { cids: asked } });
    await send(group.filter(({ cid }) => cids.includes(cid)));
  }
  // The holders have looked for these pins in vain, and would wait before the next try.
  if (sent.pins > 0) await client.retryPins();
  return sent;
}

async function supplyMissing(restoring: Restoring, client: Client): Promise<CommandOutcome> {
  const { contents, scope, options, target } = restoring;
  const { errors, ...sent } = await sendAll(restoring, client);
  const broken = [...errors].flatMap(([pin, error]): BrokenPin | [] => {
    if (error instanceof ClientError) return [];
    const root = parseCid(pin.cid, 'cid');
    const unsaved = pin.isExcusable ? 'excused' : 'unsaved';
    return { ...pin, root, cause: contents.dags.wasWhole(root) ? 'damaged' : unsaved };
  });
  const lacking = await shortfallsOfPins(contents, scope, broken);
  const excused = excusedAmong(lacking);
  const failed = [...errors]
    .filter(([{ cid }]) => !excused.has(cid))
    .map(([{ cid, name }, { message }]) => ({ cid, name, error: message }));
  const lines = failed
    .slice(0, failuresShownMax)
    .map(({ cid, name, error }) => `NOT restored: ${namedPinText(cid, name)}: ${clean(error)}\n`);
  const summary =
    sent.pins + errors.size === 0
      ? 'every pin of the cluster has a copy\n'
      : `sent ${plural(sent.pins, 'pin')} and ${sizeOf(sent.bytes)} from ${target.shown}; ` +
        "'bellwether status' shows when all have their copies\n";
  return {
    value: {
      snapshot: scope.snapshots[0].manifest.id,
      ...sent,
      failed,
      lacking: lacking.map(shownShortfall),
    },
    text:
      lines.join('') +
      summary +
      (failed.length === 0 ? '' : `If no other backup or node has it, ${giveUpText}.\n`) +
      shortfallsText(lacking, options, 'Unless a node with a copy returns'),
    lacks: failed.length === 0 ? null : `${plural(failed.length, 'pin')} could not be restored`,
  };
}

export const restoreMissing = (options: RestoreOptions, io: Io): Promise<CommandOutcome> =>
  withRestoring(options, io, (restoring) =>
    withAgentClient(options, io, (client) => supplyMissing(restoring, client)),
  );
