/**
 * `restore --from TARGET --missing` sends a running cluster the content of those of its pins that
 * have no copy. It changes no pin, so it can be run again until none is left.
 */

import { type Listed, type ListedPin, readList } from '../../backup/snapshots.ts';
import { withStoredDags } from '../../backup/stored-dags.ts';
import { AgentError } from '../../base/error.ts';
import { plural, sizeOf } from '../../base/words.ts';
import { ClientError } from '../../client/index.ts';
import { wantedCid } from '../../content/formats/cid-text.ts';
import { type Outcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import { namedPinText, type Options } from './file-backup.ts';
import { snapshotOfCluster, snapshotText, withRepository } from './target-options.ts';
import { uploadDags } from './upload-dags.ts';

/** One CAR has at most 100 roots, and goes to one node. */
const groupLimits = { pins: 100, bytes: 256 * 1024 * 1024 };
const failuresShownMax = 100;

/** The pins that travel together. They have one rule, and the versions of a name share blocks. */
export async function* groupsOf(list: AsyncIterable<Listed>): AsyncGenerator<ListedPin[]> {
  const nameOf = new Map<string, string>();
  const open = new Map<string, ListedPin[]>();
  for await (const entry of list) {
    if (entry.type === 'name') {
      for (const cid of entry.versions) nameOf.set(cid, entry.name);
      continue;
    }
    const name = nameOf.get(entry.cid) ?? '';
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

export function restoreMissing(options: Options, io: Io): Promise<Outcome> {
  return withRepository(options, io, ({ repository, workspace }) =>
    withAgentClient(options, io, async (client) => {
      const snapshot = await snapshotOfCluster(repository, options, io);
      const sent = { pins: 0, bytes: 0 };
      const failed: { cid: string; name: string; error: string }[] = [];

      await withStoredDags(repository, snapshot, workspace, async (dags) => {
        async function send(pins: readonly ListedPin[]): Promise<void> {
          const [first] = pins;
          if (first === undefined) return;
          const roots = pins.flatMap(({ cid }) => wantedCid(cid) ?? []);
          try {
            await uploadDags(dags, { roots, shown: first.name || first.cid }, io, async (car) => {
              await client.supplyBackupContent({ ...car, on: first.on });
              sent.pins += pins.length;
              sent.bytes += car.bytes;
            });
          } catch (thrown) {
            if (!isOfPins(thrown)) throw thrown;
            if (pins.length > 1) for (const pin of pins) await send([pin]);
            else failed.push({ cid: first.cid, name: first.name, error: thrown.message });
          }
        }

        for await (const group of groupsOf(readList(repository, snapshot))) {
          const asked = group.map(({ cid }) => cid).filter(wantedCid);
          const { cids } = await client.findPinsWithoutCopy({ body: { cids: asked } });
          await send(group.filter(({ cid }) => cids.includes(cid)));
        }
      });
      // The holders have looked for these pins in vain, and would wait before the next try.
      if (sent.pins > 0) await client.retryPins();

      const lines = failed
        .slice(0, failuresShownMax)
        .map(
          ({ cid, name, error }) => `NOT restored: ${namedPinText(cid, name)}: ${clean(error)}\n`,
        );
      const summary =
        sent.pins + failed.length === 0
          ? `every pin of ${snapshotText(snapshot)} has a copy, or is no longer pinned\n`
          : `sent ${plural(sent.pins, 'pin')} and ${sizeOf(sent.bytes)} ` +
            `from ${snapshotText(snapshot)}; ` +
            "'bellwether status' shows when all have their copies\n";
      return {
        value: { snapshot: snapshot.manifest.id, ...sent, failed },
        text: lines.join('') + summary,
        lacks: failed.length === 0 ? null : `${plural(failed.length, 'pin')} could not be restored`,
      };
    }),
  );
}
