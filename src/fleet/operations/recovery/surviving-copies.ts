/**
 * Finds the pins of which no survivor has a whole copy. An allocation only says where a copy should
 * be, and there is no leader that knows more, so each survivor is asked what its store has.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { within } from '#base/system/deadline.ts';
import { pagesOf } from '#base/system/pages.ts';
import {
  type CopyStatus,
  decodeNodeMessage,
  encodeNodeMessage,
  holdingsAnswerSchema,
} from '#base/wire/cluster/node-message.ts';
import { listOf, plural } from '#base/words.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { pageLimitMax } from '#cluster/catalog/query.ts';
import type { Node } from '#cluster/node/node.ts';
import type { RecoveryPlan } from './api.ts';
import type { BackupDeps } from './backup.ts';

const timeoutMs: Ms = 5000;
/** The pins that are left after this time are judged by their allocations. */
const askingMsMax: Ms = 60_000;
const shownMax = 20;

export interface SurvivorDeps extends Pick<BackupDeps, 'content'> {
  readonly node: () => Pick<Node, 'self' | 'mesh' | 'stores' | 'directory'>;
}

async function copiesOn(deps: SurvivorDeps, peer: PeerId, cids: CidText[]): Promise<CopyStatus[]> {
  const { self, mesh } = deps.node();
  if (peer === self) {
    const { ready, engine } = deps.content();
    const own = ready().then(() => engine.pinsOf(cids));
    return within(timeoutMs, 'the store', own);
  }
  const answer = await mesh.request(peer, 'holdings', encodeNodeMessage({ cids }), { timeoutMs });
  return decodeNodeMessage('holdings answer', holdingsAnswerSchema, answer).pins;
}

export async function findLostPins(
  deps: SurvivorDeps,
  survivors: readonly PeerId[],
): Promise<Pick<RecoveryPlan, 'pinsOnlyOnLost' | 'warnings'>> {
  const { stores, directory } = deps.node();
  const endMs = performance.now() + askingMsMax;
  const silent = new Set<PeerId>();
  const first: string[] = [];
  let count = 0;
  let unasked = 0;

  async function lostAmong(pins: readonly PinRecord[]): Promise<PinRecord[]> {
    if (performance.now() > endMs) {
      unasked += pins.length;
      const answering = survivors.filter((peer) => !silent.has(peer));
      return pins.filter((pin) => !pin.allocation.peers.some((peer) => answering.includes(peer)));
    }
    const left = new Map(pins.map((pin) => [pin.cid, pin]));
    for (const peer of survivors) {
      if (left.size === 0 || silent.has(peer)) continue;
      const copies = await copiesOn(deps, peer, [...left.keys()]).catch(() => null);
      if (copies === null) silent.add(peer);
      for (const { cid, state } of copies ?? []) if (state === 'pinned') left.delete(cid);
    }
    return [...left.values()];
  }

  const pages = pagesOf(
    async (after) =>
      (await stores.catalog.query('pins.list', { after, limit: pageLimitMax })).value,
  );
  for await (const page of pages)
    for (const { cid, name } of await lostAmong(page.pins)) {
      count += 1;
      if (count <= shownMax) first.push(name === '' ? cid : `${cid} ${name}`);
    }
  const warnings: string[] = [];
  const names = [...silent].map((peer) => directory.nameOf(peer));
  if (names.length > 0)
    warnings.push(`The copies on ${listOf(names)} could not be listed, and count as lost here.`);
  if (unasked > 0)
    warnings.push(`There was no time to check ${plural(unasked, 'pin')}, so more may be lost.`);
  return { pinsOnlyOnLost: { count, first }, warnings };
}
