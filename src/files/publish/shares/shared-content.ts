/**
 * Finds the share that a secret opens. A request is served only after the leader has confirmed that
 * this node knows every removal, so a node that is cut off serves no share.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { refill } from '#base/token-bucket.ts';
import { type ShareRow, shareIdOf, shareRows } from '#base/wire/files/share.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { type Fresh, latestRead, localRead, type Reading } from '../../pins/api.ts';
import type { OpenBlocks } from '../../pins/blocks.ts';
import { createCatalogCache } from '../../pins/catalog-cache.ts';
import type { PublishDeps } from '../api.ts';
import { hasEnded } from './rules.ts';
import { shareClockMs } from './shares.ts';

/** Long enough for an election. */
const confirmMsMax: Ms = 5000;
/** Anybody can send unknown secrets, so only this many make the node ask the leader. */
const unknownSecrets = { capacity: 20, intervalMs: 100 };

export interface OpenShare {
  readonly share: ShareRow;
  /** Loads fail once the share has ended, and so do the downloads that still run. */
  readonly open: OpenBlocks;
}

/** Resolves with null for a wrong secret and for a share that has ended. */
export type FindShare = (secret: string) => Promise<OpenShare | null>;

export type ShareDeps = Pick<
  PublishDeps,
  'query' | 'confirm' | 'freshness' | 'reachedWallMs' | 'clusterWallMs'
>;

export const noShare = (): AgentError =>
  new AgentError('not-found', 'this link is wrong, has expired or was removed');

export function createShareFinder(deps: ShareDeps, openPin: OpenBlocks): FindShare {
  const cached = createCatalogCache<ShareRow | null>(deps);
  const lookups = { tokens: unknownSecrets.capacity, countedMs: performance.now() };

  async function read(sha256: string, how: Reading): Promise<Fresh<ShareRow | null>> {
    const { value, ...fresh } = await deps.query('index.get', shareRows.at(shareIdOf(sha256)), how);
    const row = shareRows.read(value)?.value;
    const matches = row && timingSafeEqual(Buffer.from(row.sha256), Buffer.from(sha256));
    return { ...fresh, value: matches ? row : null };
  }

  const readHere = (sha256: string): Promise<ShareRow | null> =>
    cached(sha256, () => read(sha256, localRead));

  const isActive = (share: ShareRow | null): share is ShareRow =>
    share !== null && !share.isSuspended && !hasEnded(share, shareClockMs(deps));

  function mayAskForUnknown(): boolean {
    refill(lookups, unknownSecrets, performance.now());
    if (lookups.tokens < 1) return false;
    lookups.tokens -= 1;
    return true;
  }

  function openerOf({ sha256, cid, sourceCid }: ShareRow): OpenBlocks {
    return async (_start, signal) => {
      const blocks = await openPin(parseCid(sourceCid ?? cid, 'cid'), signal);
      return {
        ...blocks,
        load: async (block) => {
          if (!isActive(await readHere(sha256))) throw noShare();
          return blocks.load(block);
        },
      };
    };
  }

  return async (secret) => {
    const sha256 = hash('sha256', secret, 'hex');
    // A share that was made on another node a moment ago may not have arrived yet.
    if ((await readHere(sha256)) === null && !mayAskForUnknown()) return null;
    const { value: share } = await read(sha256, latestRead(confirmMsMax));
    return isActive(share) ? { share, open: openerOf(share) } : null;
  };
}
