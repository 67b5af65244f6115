/**
 * Finds the pins in which a release up to 0.3.0 stored a file with a malformed size. Agents read
 * those, but kubo and other IPFS programs do not. A pin's recorded size says nothing certain about
 * its files, so the root block of each is asked for.
 */

import { type Client, ClientError, type FilePage, type NameHistory } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { plural } from '#base/words.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { type MendedDag, mendedDagOf } from '#content/ipld/malformed/mended-dag.ts';
import { nullIfMissing } from '../client/failure.ts';
import { apiPages } from '../client/pages.ts';
import type { Finding } from '../doctor/machine.ts';
import { firstOf } from '../table.ts';

export const pinsPerPage = 1000;
const pinsAtOnce = 8;
/** `doctor` does not wait longer for content that no node has. */
const doctorMsMax = 5000;
const pathsShownMax = 5;

export type NamedPin = Pick<FilePage['pins'][number], 'cid' | 'given' | 'name'>;

export interface MalformedPin extends NamedPin {
  readonly dag: MendedDag;
}

export interface Scan {
  readonly malformed: MalformedPin[];
  readonly failed: { readonly cid: string; readonly detail: string }[];
}

export async function scanPins(
  client: Client,
  pins: readonly NamedPin[],
  signal?: AbortSignal,
): Promise<Scan> {
  const scan: Scan = { malformed: [], failed: [] };
  const load: BlockLoader = async (cid) =>
    (await client.getGatewayContent({ cid: `${cid}`, format: 'raw' }, { signal })).bytes();
  const queue = pins.values();
  async function work(): Promise<void> {
    for (const { cid, given, name } of queue) {
      try {
        const root = parseCid(cid, 'cid');
        const dag = await mendedDagOf(given.startsWith('Qm') ? root.toV0() : root, load);
        if (dag !== null) scan.malformed.push({ cid, given, name, dag });
      } catch (thrown) {
        scan.failed.push({ cid, detail: errorText(thrown) });
      }
    }
  }
  await Promise.all(Array.from({ length: pinsAtOnce }, work));
  return scan;
}

/** The histories of the names that are moved here, and not by someone whom they follow. */
export async function ownHistories(client: Client): Promise<NameHistory[]> {
  const histories: NameHistory[] = [];
  for await (const page of apiPages((after) => client.listNames({ after, limit: pinsPerPage })))
    for (const { name, follows } of page.names)
      if (follows === null) histories.push(await client.getNameHistory({ name }));
  return histories;
}

export interface Uses {
  /** The names whose current version it is. */
  readonly names: readonly NameHistory[];
  /** False if it is pinned only as a version of a name. */
  readonly isUsers: boolean;
}

export function usesOf({ cid }: NamedPin, histories: readonly NameHistory[]): Uses {
  const isNames = ({ versions }: NameHistory): boolean =>
    versions.some((version) => version.cid === cid && version.pin === 'name');
  return {
    names: histories.filter(({ versions }) => versions[0]?.cid === cid),
    isUsers: !histories.some(isNames),
  };
}

function findingOf({ given, name, dag: { paths } }: MalformedPin): Finding {
  const files = paths[0] === '' ? 'it' : firstOf(paths, pathsShownMax);
  return {
    state: 'problem',
    what: `pin ${given}`,
    detail: `${name}: an earlier release stored ${files} with a malformed size, which kubo refuses`,
    remedy: "'bellwether pin reencode' adds it again under a new CID, and keeps this one",
  };
}

async function findingsOf(client: Client, { pins, total }: FilePage): Promise<Finding[]> {
  const { malformed, failed } = await scanPins(client, pins, AbortSignal.timeout(doctorMsMax));
  const histories = malformed.length === 0 ? [] : await ownHistories(client);
  const findings: Finding[] = [];
  for (const pin of malformed) {
    const { names, isUsers } = usesOf(pin, histories);
    const mended = await client.getPin({ cid: cidText(pin.dag.root) }).catch(nullIfMissing);
    if (names.length > 0 || (isUsers && mended === null)) findings.push(findingOf(pin));
  }
  const unchecked = total - pins.length + failed.length;
  if (unchecked === 0) return findings;
  const detail = `${plural(unchecked, 'pin')} not checked for malformed files of 2 GiB or more`;
  const remedy = "if a release up to 0.3.0 added such files, run 'bellwether pin reencode'";
  return [...findings, { state: 'missing', what: 'large files', detail, remedy }];
}

/** Checks the largest pins. What keeps the agent from answering has a finding of its own. */
export function checkEncoding(client: Client): Promise<Finding[]> {
  return client
    .listFiles({ sort: 'size', descending: true, limit: pinsPerPage })
    .then((page) => findingsOf(client, page))
    .catch((thrown: unknown) => (thrown instanceof ClientError ? [] : Promise.reject(thrown)));
}
