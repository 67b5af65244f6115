/**
 * Compares kubo's pins with the pin table. A copy whose pin has vanished is fetched and pinned
 * again. One of our pins that the table lacks is entered there, so that the catalog decides about
 * it. A copy that only ipfs-cluster's pin protects is to get ours. An incomplete list changes
 * nothing, and each difference is confirmed before it counts.
 */

import { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { rootOfKuboPin } from '#daemons/kubo/agent-pins.ts';
import { cidText, parseCid, wantedCid } from '../../ipld/cid-text.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { PinTable } from '../pin-table.ts';
import { pinPages } from '../pin-table.ts';

/** The most pins that one audit enters, and the most that it asks for. */
const changesMax = 10_000;

export interface AuditDeps {
  readonly kubo: Pick<KuboApi, 'eachPin'>;
  readonly keeper: PinKeeper;
  readonly table: Pick<PinTable, 'find' | 'page'>;
  readonly pinName: string;
  readonly onVanished: (cid: CidText) => void;
  /** One of our pins is not in the table. */
  readonly onStray: (cid: CidText) => Promise<void>;
}

export interface Audit {
  /** The number of pins in kubo. */
  readonly listed: number;
  /** Some of the copies that lack our own pin, although another one protects them. */
  readonly exposed: readonly CidText[];
  /** Every copy had our pin, and no pin was missing from the table. */
  readonly isClean: boolean;
}

export async function auditPins(deps: AuditDeps): Promise<Audit> {
  const { keeper, table } = deps;
  const kept = new Set<number>();
  const owned = new Set<number>();
  const strays: CidText[] = [];
  const exposed: CidText[] = [];
  let listed = 0;
  let vanished = 0;
  await deps.kubo.eachPin((text, name) => {
    listed += 1;
    const pinned = CID.parse(text);
    if (!keeper.counts(pinned, name)) return;
    const cid = cidText(rootOfKuboPin(pinned));
    const row = table.find(cid);
    if (row !== null) (keeper.isOwn(pinned, name) ? owned : kept).add(row.id);
    else if (name === deps.pinName && strays.length < changesMax) strays.push(cid);
  });
  for (const page of pinPages(table)) {
    for (const { cid } of page) {
      const row = table.find(cid);
      if (row?.state !== 'pinned' || owned.has(row.id)) continue;
      if (!kept.has(row.id) && !(await keeper.isKept(parseCid(cid, 'cid')))) {
        vanished += 1;
        deps.onVanished(cid);
      } else if (exposed.length < changesMax) exposed.push(cid);
    }
    await new Promise(setImmediate);
  }
  for (const cid of strays) if (wantedCid(cid) !== null) await deps.onStray(cid);
  return { listed, exposed, isClean: vanished + strays.length + exposed.length === 0 };
}
