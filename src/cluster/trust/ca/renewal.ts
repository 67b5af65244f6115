/**
 * Renews this node's certificate with the same rights: well before it expires, after it has
 * expired, when its CA key has a successor, or when a clock far ahead dated it. A master that holds
 * the current CA key signs its own; other nodes ask a master. The same loop makes sure that
 * masters, and only masters, hold the CA key.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { decodeClaims, isEarly, refusalOfClaims } from '#base/wire/trust/certificate.ts';
import { type AuthorityPair, encodeEnrolment, renewSchema } from '#base/wire/trust/enrolment.ts';
import type { Mesh } from '../../mesh/api.ts';
import type { ClockWatch } from '../clock-watch.ts';
import { renewedClaims, signCertificate } from '../credentials.ts';
import type { Shown } from '../rules/certificate-policy.ts';
import { endsSoon, isOutdated } from '../rules/renewal.ts';
import { kidOf } from '../signatures.ts';
import type { Verifier } from '../verifier.ts';
import type { CaKeyStore } from './key-store.ts';

const checkMs: Ms = 10 * 60_000;
/**
 * A certificate that stays not yet valid for this long (two checks) has wrong dates. Before that,
 * the local clock may be at fault, unless the voters confirm it: a machine can boot in the past and
 * be corrected a minute later.
 */
const earlyMsMax: Ms = 0.9 * checkMs;
/** The retry delay after a failure, or after an answer signed by a former CA key. */
const againMs: Ms = 5000;
const askTimeoutMs: Ms = 10_000;
/** The code that refuses a new certificate when the issuer's clock differs from this one. */
const clocksDiffer = 'certificate-expired';

export interface RenewalDeps {
  readonly trust: Verifier;
  readonly keyStore: Pick<CaKeyStore, 'secret' | 'settle'>;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly clock: Clock;
  readonly clocks: Pick<ClockWatch, 'isContradicted' | 'isMisdated'>;
  /** Masters that could be asked, the nearest first. */
  readonly masters: () => readonly PeerId[];
  /** Keeps the certificate in the data folder. */
  readonly write: (text: string) => Promise<void>;
  /** Announces the new certificate. */
  readonly onRenewed: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Renewal {
  start(): void;
  /** Schedules a check, after a role change or a CA rotation. */
  trigger(inMs?: Ms): void;
  stop(): Promise<void>;
}

export function createRenewal(deps: RenewalDeps): Renewal {
  const { trust, clock, mesh } = deps;
  const { authorities } = trust;
  let behindMs = againMs;
  let earlySinceMs: Ms | null = null;
  let timer: NodeJS.Timeout | null = null;
  let stopped = false;
  let again = false;
  let work: Promise<void> = Promise.resolve();

  function staysEarly(): boolean {
    const { monoMs } = clock.now();
    earlySinceMs = isEarly(trust.own().claims, clock.wallMs()) ? (earlySinceMs ?? monoMs) : null;
    if (earlySinceMs === null) return false;
    return monoMs - earlySinceMs >= earlyMsMax || deps.clocks.isMisdated();
  }

  /**
   * Whether the certificate is misdated or expires soon. Then a new one from any CA key is better.
   */
  const isUntimely = (): boolean => endsSoon(trust.own().claims, clock.wallMs()) || staysEarly();

  /** Whether the certificate's dates or its CA key require a renewal. */
  const isDue = (): boolean => isUntimely() || isOutdated(trust, authorities);

  /** Asks one master for the next certificate. Throws if this node can't accept it. */
  async function askOne(master: PeerId): Promise<Pick<Shown, 'text' | 'by'>> {
    const { text: shown, claims, by: before } = trust.own();
    const body = encodeEnrolment({ certificate: shown });
    const answer = await mesh.request(master, 'renew', body, { timeoutMs: askTimeoutMs });
    const { certificate: text, chain } = decodeNodeMessage('renewed', renewSchema, answer);
    if (chain !== undefined) await authorities.offer(chain);
    const { payload, by } = await authorities.verifier().verify('certificate', text);
    const question = { peer: claims.sub, clusterId: trust.clusterId, floor: 1 };
    const wrong = refusalOfClaims(decodeClaims(payload), { ...question, wallMs: clock.wallMs() });
    if (wrong !== null) throw new AgentError(wrong.code, wrong.detail);
    if (authorities.place(by) < authorities.place(before))
      throw new AgentError('unavailable', `it was signed by an older CA key, ${kidOf(by)}`);
    return { text, by };
  }

  /**
   * Returns the first usable answer. One master's clock may be wrong, or it may have missed a
   * rotation and sign with a former key, so the others are tried too.
   */
  async function ask(): Promise<string> {
    const own = trust.own();
    let best: Pick<Shown, 'text' | 'by'> = own;
    let last = new AgentError('unavailable', 'this node knows no other master');
    for (const master of deps.masters()) {
      try {
        const found = await askOne(master);
        if (found.by === authorities.newest()) return found.text;
        if (authorities.place(found.by) >= authorities.place(best.by)) best = found;
      } catch (thrown) {
        // Keep a clock difference as the reported error, because an operator can fix it.
        if (last.code !== clocksDiffer) last = asAgentError(thrown);
      }
    }
    if (best !== own) return best.text;
    const code = last.code === clocksDiffer ? clocksDiffer : 'unavailable';
    throw new AgentError(code, `no master renewed the certificate: ${last.message}`);
  }

  /** A wrong clock makes a valid certificate look due, and would date the next one wrongly. */
  async function signOwn(secret: AuthorityPair): Promise<string> {
    if (isUntimely() && (await deps.clocks.isContradicted()))
      throw new AgentError(clocksDiffer, "the clocks of most voters contradict this master's");
    return signCertificate(secret, renewedClaims(trust.own().claims, clock.wallMs()));
  }

  async function next(): Promise<string> {
    const secret = deps.keyStore.secret();
    if (secret === null) return ask();
    const sign = () => signOwn(secret);
    if (secret.x === authorities.newest()) return sign();
    try {
      // This master missed a rotation, and the others may no longer accept its key.
      return await ask();
    } catch (thrown) {
      const gain = authorities.place(secret.x) - authorities.place(trust.own().by);
      if (gain > 0 || (gain === 0 && isUntimely())) return sign();
      throw thrown;
    }
  }

  async function renew(): Promise<void> {
    const text = await next();
    await trust.setOwn(text);
    await deps.write(text);
    deps.onRenewed();
  }

  async function round(): Promise<void> {
    // Renew first: a master with a certificate from a retired key is not given the secret.
    if (isDue() && deps.keyStore.secret() === null) await renew();
    await deps.keyStore.settle();
    // A node without the secret has already asked above.
    if (isDue() && deps.keyStore.secret() !== null) await renew();
  }

  /** Backs off while no reachable master can issue what this node needs. */
  function pauseMs(): Ms {
    const ms = isDue() ? behindMs : checkMs;
    behindMs = isDue() ? Math.min(2 * behindMs, checkMs) : againMs;
    return ms;
  }

  function check(): void {
    timer = null;
    work = round()
      .then(pauseMs, (error: unknown) => {
        deps.onFailure('the certificate or its key was not renewed', error);
        // Back off if the local clock may be wrong, or every master would sign in vain each time.
        return asAgentError(error).code === clocksDiffer ? pauseMs() : againMs;
      })
      .then((inMs) => {
        if (!stopped) timer = setTimeout(check, again ? 0 : inMs);
        again = false;
      });
  }

  function trigger(inMs: Ms = 0): void {
    if (stopped) return;
    // A running check may have missed the change.
    if (timer === null) again = true;
    else {
      clearTimeout(timer);
      timer = setTimeout(check, inMs);
    }
  }

  return {
    start: check,
    trigger,
    stop: async () => {
      stopped = true;
      if (timer !== null) clearTimeout(timer);
      await work;
    },
  };
}
