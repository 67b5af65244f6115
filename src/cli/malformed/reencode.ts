/**
 * The `pin reencode` command. It sends only the mended nodes; the new pin shares all other blocks
 * with the malformed one, which stays. Every step can be repeated after an interruption.
 */

import type { Client, NameHistory, Pin } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { indexingKinds, prefixOf } from '#base/wire/reserved-keys.ts';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import type { MendedDag } from '#content/ipld/malformed/mended-dag.ts';
import { carType } from '#content/ipld/media-type.ts';
import { cidOrName } from '#content/ipld/name-reference.ts';
import { keepMax } from '#files/names/rules.ts';
import { nullIfMissing } from '../client/failure.ts';
import { apiPages } from '../client/pages.ts';
import type { Context } from '../command.ts';
import { exitCodes } from '../exit-code.ts';
import { withPinResolved } from '../pin-name.ts';
import { clean } from '../table.ts';
import {
  type MalformedPin,
  type NamedPin,
  ownHistories,
  pinsPerPage,
  type Scan,
  scanPins,
  usesOf,
} from './malformed-pins.ts';

/** Added to the old pin's name, since a name that two pins have selects neither. */
const oldSuffix = ' (malformed)';
const nameCharactersMax = 512;

interface Reencoded {
  readonly from: string;
  readonly to: string;
  readonly name: string;
  readonly paths: readonly string[];
  /** The names that point to the new CID now. */
  readonly names: readonly string[];
}

const carOf = ({ root, blocks }: MendedDag): Uint8Array =>
  Buffer.concat([
    carHeader([root]),
    ...blocks.flatMap(({ cid, bytes }) => [sectionHead(cid.bytes, bytes.length), bytes]),
  ]);

async function isIndexed(client: Client, cid: string): Promise<boolean> {
  for (const kind of ['queue', 'pin'] as const) {
    const place = { type: indexingKinds[kind], key: `${prefixOf(kind)}${cid}` };
    if ((await client.getIndexEntry(place).catch(nullIfMissing)) !== null) return true;
  }
  return false;
}

/** A pin that already has the new CID keeps its own policy, and gains only labels that it lacks. */
async function pinMended(client: Client, old: Pin, dag: MendedDag, index: boolean): Promise<void> {
  const cid = cidText(dag.root);
  const known = await client.getPin({ cid }).catch(nullIfMissing);
  const ownName = old.name.endsWith(oldSuffix) ? old.name.slice(0, -oldSuffix.length) : old.name;
  const { name, min, max, on } = known ?? { ...old, name: ownName };
  const upload = { contentType: carType, body: carOf(dag), base: old.cid, index } as const;
  await client.addContent({ name, min, max, on: on?.join(','), ...upload });
  const labels = { ...old.labels, ...known?.labels };
  const end = known === null && { expiresAt: old.expiresAt };
  await client.putPin({ cid, body: { labels, ...end } });
  const { pins: published } = await client.listPublic();
  if (published.some((pin) => pin.cid === old.cid))
    await client.publishPin({ cid, allowSecret: ['*'] });
  const renamed = ownName.slice(0, nameCharactersMax - oldSuffix.length) + oldSuffix;
  await client.putPin({ cid: old.cid, body: { name: renamed } });
}

/** A full history gets room for the new version, so that no earlier one is unpinned. */
async function moveName(client: Client, history: NameHistory, dag: MendedDag, index: boolean) {
  const { name, versions } = history;
  const keep = Math.min(keepMax, Math.max(history.keep, versions.length + 1));
  const expectedVersion = versions[0]?.version;
  await client.addNameContent({ name, expectedVersion, keep, index, body: carOf(dag) });
}

async function* pagesToScan({ client, args: [given] }: Context): AsyncGenerator<NamedPin[]> {
  if (given !== undefined) {
    yield [await client.getPin({ cid: cidOrName(await withPinResolved(client, given)) })];
    return;
  }
  for await (const page of apiPages((after) => client.listPins({ after, limit: pinsPerPage })))
    yield page.pins;
}

/** null if there was nothing left to do. */
async function reencodeOne(client: Client, pin: MalformedPin): Promise<Reencoded | null> {
  const { cid, given, name, dag } = pin;
  // The histories are read for each pin, because two pins may be versions of one name.
  const { names, isUsers } = usesOf(pin, await ownHistories(client));
  const mended = await client.getPin({ cid: cidText(dag.root) }).catch(nullIfMissing);
  const needsPin = isUsers && (mended === null || !name.endsWith(oldSuffix));
  if (!needsPin && names.length === 0) return null;
  const index = await isIndexed(client, cid);
  if (needsPin) await pinMended(client, await client.getPin({ cid }), dag, index);
  for (const history of names) await moveName(client, history, dag, index);
  const moved = names.map((history) => history.name);
  return { from: given, to: `${dag.root}`, name, paths: dag.paths, names: moved };
}

function resultText(pins: readonly Reencoded[], failed: Scan['failed']): string {
  const lines = [
    ...pins.flatMap(({ from, to, name, names }) => [
      `${name} is now ${to}; ${from} stays pinned`,
      ...names.map((one) => `@${one} points to ${to}`),
    ]),
    ...failed.map(({ cid, detail }) => `${cid} failed: ${detail}`),
  ];
  return lines.map((line) => `${clean(line)}\n`).join('') || 'no pin needs a new encoding\n';
}

export async function reencode(context: Context): Promise<void> {
  const { client, print, exit } = context;
  const malformed: MalformedPin[] = [];
  const failed: Scan['failed'] = [];
  for await (const page of pagesToScan(context)) {
    const scan = await scanPins(client, page);
    malformed.push(...scan.malformed);
    failed.push(...scan.failed);
  }
  const pins: Reencoded[] = [];
  for (const pin of malformed) {
    try {
      const done = await reencodeOne(client, pin);
      if (done !== null) pins.push(done);
    } catch (thrown) {
      failed.push({ cid: pin.cid, detail: errorText(thrown) });
    }
  }
  print({ pins, failed }, () => resultText(pins, failed));
  if (failed.length > 0) exit(exitCodes.failure);
}
