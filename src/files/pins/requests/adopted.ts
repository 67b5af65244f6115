/**
 * Makes pinning requests of adopted pins. In ipfs-cluster a request is nothing but its pin, and its
 * id is the CID. Here it keeps that id, so that its client can still read, replace and remove it.
 */
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { requestName } from '#base/wire/files/pinning.ts';
import { showGiven } from '#cluster/catalog/pins/given-cid.ts';
import { holdForRequest } from '#cluster/catalog/pins/holds.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { metadataIn } from '#replication/adoption/metadata-labels.ts';
import { type CatalogReader, localRead } from '../api.ts';
import { adoptedIdRows, requestRowIdOf, requestRows } from './rows.ts';

const secondMs = 1000;

export interface AdoptedRequest {
  readonly id: string;
  readonly pin: PinRecord;
  /** Whether the pin goes when the request is removed. */
  readonly ownsPin: boolean;
}

/**
 * Each request needs a millisecond of its own, and ipfs-cluster records only seconds. The returned
 * function takes the first free one from the second of `fromMs` on.
 */
function createTimeFinder(deps: CatalogReader): (fromMs: Ms) => Promise<Ms> {
  const takenBySecond = new Map<Ms, Set<string>>();

  async function takenIn(second: Ms): Promise<Set<string>> {
    const known = takenBySecond.get(second);
    if (known !== undefined) return known;
    // The keys of one second differ only in their last three digits.
    const prefix = requestRows.at(requestRowIdOf(second)).key.slice(0, -3);
    const range = { ...requestRows.range, prefix, after: null, limit: secondMs };
    const { keys } = (await deps.query('index.keys', range, localRead)).value;
    const taken = new Set(keys.map(requestRows.idOf));
    takenBySecond.set(second, taken);
    return taken;
  }

  return async (fromMs) => {
    for (let second = fromMs - (fromMs % secondMs); ; second += secondMs) {
      const taken = await takenIn(second);
      if (taken.size === secondMs) continue;
      let freeMs = second + taken.size;
      while (taken.has(requestRowIdOf(freeMs))) freeMs = second + ((freeMs + 1) % secondMs);
      taken.add(requestRowIdOf(freeMs));
      return freeMs;
    }
  };
}

/** The commands for each request that does not exist yet, by the CID of its pin. */
export async function planAdoptedRequests(
  deps: CatalogReader,
  wanted: readonly AdoptedRequest[],
): Promise<Map<CidText, SimpleCommand[]>> {
  const planned = new Map<CidText, SimpleCommand[]>();
  if (wanted.length === 0) return planned;
  const cids = wanted.map(({ pin }) => pin.cid);
  const { value: held } = await deps.query('holds.get', { cids }, localRead);
  const keys = wanted.map(({ id }) => adoptedIdRows.at(id).key);
  const { index } = adoptedIdRows.range;
  const { entries } = (await deps.query('index.getMany', { index, keys }, localRead)).value;
  const freeTimeFrom = createTimeFinder(deps);
  for (const [i, { id, pin, ownsPin }] of wanted.entries()) {
    const holds = present(held[i], 'the holds of a pin');
    const { cid, name, labels } = showGiven(pin);
    if (entries[i] || holds.pin === null || !requestName.safeParse(name).success) continue;
    const createdMs = await freeTimeFrom(Math.floor(pin.createdAtMs));
    const meta = Object.keys(labels).length > 0 && { meta: metadataIn(labels) };
    const request = { id, createdMs, cid, pin: { cid: id, ...(name && { name }), ...meta } };
    const pinVersion = ownsPin ? pin.version : holds.pinVersion;
    planned.set(cid, [
      requestRows.put(requestRowIdOf(createdMs), request, 0),
      adoptedIdRows.put(id, { createdMs }, 0),
      ...holdForRequest({ ...holds, pinVersion }, pinPut(cid, {}), 1),
    ]);
  }
  return planned;
}
