/**
 * What stands before the log when a machine comes with a join token. Anybody with the network key
 * may ask, as often as they like, so a guess is refused by the catalog that is applied here and
 * becomes no entry. Of an address with too many wrong ones no other node is asked for news either.
 */
import type { Ms, PeerId } from '../../../base/brand.ts';
import type { Clock } from '../../../base/clock.ts';
import { AgentError } from '../../../base/error.ts';
import type { TokenQuestion } from '../../../catalog/query-identity.ts';
import { clockToleranceMs, type Refusal } from '../../../wire/certificate.ts';
import { type RefusalLog, withoutPort } from '../refusal-log.ts';

/** Wrong ones of one address within `crowdMs`. */
const wrongMax = 5;
const crowdMs: Ms = 60_000;
const addressesMax = 1024;

export interface TokenUse {
  readonly id: string;
  readonly hash: string;
  readonly peer: PeerId;
}

export interface TokenCheck {
  /** Throws where the log would refuse this use; what only the log knows it may still refuse. */
  check(use: TokenUse): Promise<void>;
  /** This machine was refused, here or by the log. */
  refused(peer: PeerId, error: AgentError): void;
}

export interface TokenCheckDeps {
  readonly clock: Clock;
  readonly refusalLog: RefusalLog;
  /** By the catalog of this node. */
  readonly refusal: (question: TokenQuestion) => Promise<Refusal | null>;
  /** Returns when everything that was acknowledged before is applied here. */
  readonly catchUp: () => Promise<void>;
  /** Where the peer's connection comes from; null: it is gone. */
  readonly addressOf: (peer: PeerId) => string | null;
}

export function createTokenCheck(deps: TokenCheckDeps): TokenCheck {
  const { clock } = deps;
  const wrong = new Map<string, { count: number; readonly sinceMs: Ms }>();
  const placeOf = (peer: PeerId): string => withoutPort(deps.addressOf(peer) ?? peer);

  function wrongOf(place: string): number {
    const known = wrong.get(place);
    if (known === undefined) return 0;
    if (clock.now().monoMs - known.sinceMs < crowdMs) return known.count;
    wrong.delete(place);
    return 0;
  }

  return {
    check: async (use) => {
      const crowded = wrongOf(placeOf(use.peer)) >= wrongMax;
      // The leader's clock decides, which may be behind this one.
      const atMs = clock.wallMs() - (crowded ? 0 : clockToleranceMs);
      let refusal = await deps.refusal({ ...use, atMs });
      if (refusal?.code === 'token-wrong' && !crowded) {
        // Another master may have made it a moment ago.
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
      const place = placeOf(peer);
      const count = wrongOf(place) + 1;
      if (!wrong.has(place) && wrong.size >= addressesMax) wrong.clear();
      wrong.set(place, { count, sinceMs: wrong.get(place)?.sinceMs ?? clock.now().monoMs });
    },
  };
}
