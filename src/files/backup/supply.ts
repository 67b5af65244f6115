/**
 * Takes content from a backup into the running cluster. A pin that exists gets a copy and is not
 * written, so it keeps its kind, its expiry and whoever holds it.
 */
import type { CidText } from '#base/brand.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PlanAdd } from '#replication/add.ts';
import { temporaryMs } from '../pins/adds.ts';
import { latestRead } from '../pins/api.ts';
import { pinNow } from '../pins/listing.ts';
import type { BackupDeps } from './api.ts';

export interface Supply {
  readonly car: AsyncIterable<Uint8Array>;
  /** The size of its blocks. A node without that much room passes them to another member. */
  readonly bytes: number;
  /** The nodes that may store them. */
  readonly on: Rule | undefined;
}

/** The CIDs that are pinned, and of which no node is known to have a whole copy. */
export async function pinsWithoutCopy(
  deps: BackupDeps,
  cids: readonly CidText[],
): Promise<CidText[]> {
  const pins = await Promise.all(cids.map((cid) => pinNow(deps, cid)));
  return cids.filter((_, at) => pins[at]?.copies.every(({ status }) => status?.state !== 'pinned'));
}

/** Resolves with the roots that had no pin. Each of those gets one that lasts a day. */
export async function supplyContent(
  deps: BackupDeps,
  { car, bytes, on }: Supply,
): Promise<CidText[]> {
  const plan: PlanAdd<CidText[]> = async (roots) => {
    const cids = roots.map(({ cid }) => cid);
    const { pins } = (await deps.query('pins.getMany', { cids }, latestRead())).value;
    const unpinned = roots.filter((_, at) => pins[at] === null);
    const request = { name: temporaryName, on, expiresAtMs: deps.clusterWallMs() + temporaryMs };
    const commands = unpinned.map(({ cid, bytes, blocks }) =>
      pinPut(cid, request, { bytes, blocks, expectedVersion: 0 }, deps.copiesDefault),
    );
    return { commands, result: () => unpinned.map(({ cid }) => cid) };
  };
  // The leader chooses the holders of these pins, so no blocks are sent ahead to others.
  const how = { min: 1, max: 1, on, bytesTotal: bytes, idempotencyKey: null, keepsMetadata: true };
  return (await deps.addCar(car, how, plan)).result;
}
