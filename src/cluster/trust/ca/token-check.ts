/**
 * Checks a join token before anything is proposed. Any holder of the network key may try as often
 * as it likes, so a guess is refused from the local catalog and never becomes a log entry. For an
 * address with too many wrong tokens, this node does not even catch up with the leader first.
 */
import { LRUCache } from 'lru-cache';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { clockToleranceMs, type Refusal } from '#base/wire/trust/certificate.ts';
import type { TokenQuestion } from '../../catalog/members/query-identity.ts';
import { type RefusalLog, withoutPort } from '../refusal-log.ts';

/** The wrong tokens allowed per address within `crowdMs`. */
const wrongMax = 5;
const crowdMs: Ms = 60_000;
const addressesMax = 1024;

export interface TokenUse {
  readonly id: string;
  readonly hash: string;
  readonly peer: PeerId;
}

export interface TokenCheck {
  /** Throws if the log would refuse this use. The log may still refuse one that passes. */
  check(use: TokenUse): Promise<void>;
  /** Records that a machine was refused, here or by the log. */
  refused(peer: PeerId, error: AgentError): void;
}

export interface TokenCheckDeps {
  readonly clock: Clock;
  readonly refusalLog: RefusalLog;
  /** Looks the token up in the local catalog. */
  readonly refusal: (question: TokenQuestion) => Promise<Refusal | null>;
  /** Returns when everything that was acknowledged before is applied here. */
  readonly catchUp: () => Promise<void>;
  /** Where the peer's connection comes from; null: it is gone. */
  readonly addressOf: (peer: PeerId) => string | null;
}

export function createTokenCheck(deps: TokenCheckDeps): TokenCheck {
  const { clock } = deps;
  const wrong = new LRUCache<string, { count: number; sinceMs: Ms }>({ max: addressesMax });
  const sourceOf = (peer: PeerId): string => withoutPort(deps.addressOf(peer) ?? peer);

  function wrongOf(source: string): number {
    const known = wrong.get(source);
    if (known === undefined) return 0;
    if (clock.now().monoMs - known.sinceMs < crowdMs) return known.count;
    wrong.delete(source);
    return 0;
  }

  return {
    check: async (use) => {
      const crowded = wrongOf(sourceOf(use.peer)) >= wrongMax;
      // The leader's clock decides, which may be behind this one.
      const atMs = clock.wallMs() - (crowded ? 0 : clockToleranceMs);
      let refusal = await deps.refusal({ ...use, atMs });
      if (refusal?.code === 'token-wrong' && !crowded) {
        // Another master may have created the token a moment ago.
        await deps.catchUp();
        refusal = await deps.refusal({ ...use, atMs });
      }
      if (refusal !== null) throw new AgentError(refusal.code, refusal.detail);
    },
    refused: (peer, { code }) => {
      if (!code.startsWith('token-')) return;
      const address = deps.addressOf(peer);
      deps.refusalLog.refused({
        host: 'mesh',
        code: 'token-refused',
        address: address ?? peer,
        peer,
      });
      const source = sourceOf(peer);
      const count = wrongOf(source) + 1;
      wrong.set(source, { count, sinceMs: wrong.get(source)?.sinceMs ?? clock.now().monoMs });
    },
  };
}
