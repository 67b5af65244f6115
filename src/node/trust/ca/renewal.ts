/**
 * Keeps this node certified: well before its certificate runs out, and also when it has run out
 * already, it gets the next one with the same rights; so it does when its authority has a
 * successor, or when its own was dated by a clock that was far ahead. A master with the secret of
 * the newest authority signs its own; others ask a master. The same rounds see to it that a master
 * has the key to sign with, and nobody else.
 */
import type { Ms, PeerId } from '../../../base/brand.ts';
import type { Clock } from '../../../base/clock.ts';
import { AgentError, asAgentError } from '../../../base/error.ts';
import type { Mesh } from '../../../mesh/api.ts';
import { decodeClaims, isEarly, refusalOf } from '../../../wire/certificate.ts';
import { encodeEnrolment, renewSchema } from '../../../wire/enrolment.ts';
import { decodeNodeMessage } from '../../../wire/node-message.ts';
import { renewed, signCertificate } from '../credentials.ts';
import type { Shown } from '../rules/certificate-policy.ts';
import { endsSoon, isOutdated } from '../rules/renewal.ts';
import { kidOf } from '../signatures.ts';
import type { Verifier } from '../verifier.ts';
import type { CaKeyStore } from './key-store.ts';

const lookMs: Ms = 10 * 60_000;
/**
 * A certificate that has not begun for so long, which two looks tell, has wrong dates. Before that
 * it may be the clock: a machine may boot in the past and be corrected a minute later.
 */
const earlyMsMax: Ms = 0.9 * lookMs;
/** After a failure, or an answer of a former authority, it is tried again this soon. */
const againMs: Ms = 5000;
const askTimeoutMs: Ms = 10_000;
/** What a certificate just made is refused with where its maker's clock and this one differ. */
const clocksDiffer = 'certificate-expired';

export interface RenewalDeps {
  readonly trust: Verifier;
  readonly keyStore: Pick<CaKeyStore, 'secret' | 'settle'>;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly clock: Clock;
  /** Masters that could be asked, the nearest first. */
  readonly masters: () => readonly PeerId[];
  /** Keeps the certificate in the data folder. */
  readonly write: (text: string) => Promise<void>;
  /** Tells the others. */
  readonly onRenewed: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Renewal {
  start(): void;
  /** Looks soon: this node was certified in another role, or the authority has a successor. */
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
    return earlySinceMs !== null && monoMs - earlySinceMs >= earlyMsMax;
  }

  /** By this clock its dates are wrong or near their end; the next one is better, whoever signs. */
  const isUntimely = (): boolean => endsSoon(trust.own().claims, clock.wallMs()) || staysEarly();

  /** The dates of the certificate, or the authority that signed it, call for another one. */
  const isDue = (): boolean => isUntimely() || isOutdated(trust, authorities);

  /** The next certificate by this master; throws where this node could not take it. */
  async function askOne(master: PeerId): Promise<Pick<Shown, 'text' | 'by'>> {
    const { text: shown, claims, by: before } = trust.own();
    const body = encodeEnrolment({ certificate: shown });
    const answer = await mesh.request(master, 'renew', body, { timeoutMs: askTimeoutMs });
    const { certificate: text, chain } = decodeNodeMessage('renewed', renewSchema, answer);
    if (chain !== undefined) await authorities.offer(chain);
    const { payload, by } = await authorities.verifier().verify('certificate', text);
    const question = { peer: claims.sub, clusterId: trust.clusterId, floor: 1 };
    const wrong = refusalOf(decodeClaims(payload), { ...question, wallMs: clock.wallMs() });
    if (wrong !== null) throw new AgentError(wrong.code, wrong.detail);
    if (authorities.place(by) < authorities.place(before))
      throw new AgentError('unavailable', `it was signed by an older authority, ${kidOf(by)}`);
    return { text, by };
  }

  /**
   * The first answer that serves: the clock of a master may be wrong, and one that was away itself
   * signs with a former authority. Another one may know better.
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
        // That clocks differ is what a person can mend.
        if (last.code !== clocksDiffer) last = asAgentError(thrown);
      }
    }
    if (best !== own) return best.text;
    const code = last.code === clocksDiffer ? clocksDiffer : 'unavailable';
    throw new AgentError(code, `no master renewed the certificate: ${last.message}`);
  }

  async function next(): Promise<string> {
    const secret = deps.keyStore.secret();
    if (secret === null) return ask();
    const sign = () => signCertificate(secret, renewed(trust.own().claims, clock.wallMs()));
    if (secret.x === authorities.newest()) return sign();
    try {
      // This master was away: what its secret signs may count for nobody else by now.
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
    // First the certificate: a master whose own is of a retired authority gets no secret.
    if (isDue() && deps.keyStore.secret() === null) await renew();
    await deps.keyStore.settle();
    // Whoever has no secret has asked already.
    if (isDue() && deps.keyStore.secret() !== null) await renew();
  }

  /** As long as no master that answers has what this node needs: ever more rarely. */
  function pauseMs(): Ms {
    const ms = isDue() ? behindMs : lookMs;
    behindMs = isDue() ? Math.min(2 * behindMs, lookMs) : againMs;
    return ms;
  }

  function look(): void {
    timer = null;
    work = round()
      .then(pauseMs, (error: unknown) => {
        deps.onFailure('the certificate or its key was not renewed', error);
        // It may be this node's clock that is wrong: then every master signs in vain each time.
        return asAgentError(error).code === clocksDiffer ? pauseMs() : againMs;
      })
      .then((inMs) => {
        if (!stopped) timer = setTimeout(look, again ? 0 : inMs);
        again = false;
      });
  }

  function trigger(inMs: Ms = 0): void {
    if (stopped) return;
    // A look that is under way may have missed it.
    if (timer === null) again = true;
    else {
      clearTimeout(timer);
      timer = setTimeout(look, inMs);
    }
  }

  return {
    start: look,
    trigger,
    stop: async () => {
      stopped = true;
      if (timer !== null) clearTimeout(timer);
      await work;
    },
  };
}
