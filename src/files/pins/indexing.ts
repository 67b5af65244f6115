/** Asks for pins to be indexed for search. */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { commit } from '#cluster/replica/commit.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { latestRead, localRead, type PinDeps } from './api.ts';
import { existingPinRecord } from './listing.ts';

export const reindexedAtOnce = 1000;

/** Throws if this node must not ask for indexing. */
export function checkIndexing(deps: PinDeps): void {
  if (!deps.search().isEnabled)
    throw new AgentError('forbidden', 'this node does not index: index.enabled is false');
}

/** Has one pin indexed anew, or without `cid` the next page of the pins that may be indexed. */
export async function reindex(
  deps: PinDeps,
  {
    cid,
    after = null,
  }: { readonly cid?: string | undefined; readonly after?: string | undefined | null },
  timeoutMs: Ms,
): Promise<{ queued: number; next: string | null }> {
  checkIndexing(deps);
  const how = latestRead(timeoutMs);
  const page: { pins: readonly PinRecord[]; next: string | null } =
    cid === undefined
      ? (await deps.query('pins.list', { after, limit: reindexedAtOnce, ofUsers: true }, how)).value
      : { pins: [await existingPinRecord(deps, cid, how, { ofUsers: true })], next: null };
  const cids = cid === undefined ? page.pins.map((pin) => pin.cid) : [];
  const withheld = new Set((await deps.query('pins.unindexed', { cids }, localRead)).value);
  const pins = page.pins.filter((pin) => !withheld.has(pin.cid));
  const commands = pins.map((pin) => requestIndexing(pin.cid, true));
  return commit(
    (command) => deps.propose(command, { idempotency: null, timeoutMs }),
    async () => ({ commands, result: () => ({ queued: pins.length, next: page.next }) }),
  );
}
