/**
 * Decides which certificate is valid for each peer on this node. The candidates are the node's own,
 * those that peers presented, and those in the log. Their signatures are already verified. Validity
 * is checked again at every use, because certificates expire and get revoked.
 */
import type { ClusterId, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import {
  type Claims,
  isEarly,
  type Refusal,
  refusalOfClaims,
} from '#base/wire/trust/certificate.ts';
import type { KeyOrder } from './known-keys.ts';

/** Maximum number of presented certificates that are kept; the oldest is evicted. */
const shownMax = 4096;

export interface Shown {
  readonly text: string;
  readonly claims: Claims;
  readonly member: Certificate;
  /** The CA key that signed it. */
  readonly by: string;
}

/** A certificate from the log. */
export interface Issued {
  readonly peer: PeerId;
  readonly atIndex: LogIndex;
  readonly found: Shown;
}

export interface Examined {
  readonly claims: Claims;
  /** False if its CA key is retired: it then proves identity but grants no rights. */
  readonly counts: boolean;
}

export type TrustVerdict =
  | { readonly certificate: Certificate; readonly refusal: null }
  | { readonly certificate: null; readonly refusal: Refusal };

export interface CertificatePolicyDeps {
  readonly self: PeerId;
  readonly clusterId: ClusterId;
  readonly wallMs: () => Ms;
  readonly keys: KeyOrder;
  /** Whether the peer is a member, according to this node's copy of the log. */
  readonly isMember: (peer: PeerId) => boolean;
  readonly own: Shown;
}

export interface CertificatePolicy {
  own(): Shown;
  /** Takes a newer certificate of this node; throws when it is not one. */
  setOwn(next: Shown): void;
  /** The latest certificate that the peer itself presented. */
  shown(peer: PeerId): Shown | null;
  /** The newest that is known of a member; null: none was shown or issued. */
  known(peer: PeerId): Shown | null;
  /** Whether `a` takes precedence: it was issued later, by a clock that was not ahead. */
  isNewer(a: Shown, b: Shown): boolean;
  /** The certificate that the log holds for a member, issued after it joined; or null. */
  issued(peer: PeerId): Shown | null;
  setIssued(all: readonly Issued[]): void;
  /** By peer, the lowest generation that was not revoked. */
  setFloors(floors: ReadonlyMap<PeerId, number>): void;
  /**
   * Stores a presented certificate, or throws with a refusal code. Returns the peer's effective
   * certificate: an old one proves identity, but never grants more than the newest.
   */
  learn(peer: PeerId, found: Shown): Certificate;
  /** The peer's effective certificate now, or the reason for refusing it. */
  judge(peer: PeerId): TrustVerdict;
  /** The newest claims of a key that presents a certificate, ignoring the validity period. */
  examine(peer: PeerId, found: Shown): Examined;
}

const throwIf = (refusal: Refusal | null): void => {
  if (refusal !== null) throw new AgentError(refusal.code, refusal.detail);
};

export const nothingShown: Refusal = {
  code: 'certificate-missing',
  detail: 'this peer has shown no certificate',
};

export function createCertificatePolicy(deps: CertificatePolicyDeps): CertificatePolicy {
  const { self, clusterId, wallMs, keys } = deps;
  const shown = new Map<PeerId, Shown>();
  let issued = new Map<PeerId, Shown>();
  let floors: ReadonlyMap<PeerId, number> = new Map();
  let { own } = deps;

  /** Checks subject, cluster, dates and revocation, but not the CA key. */
  const wrongWho = (peer: PeerId, claims: Claims, atMs: Ms): Refusal | null =>
    refusalOfClaims(claims, { peer, clusterId, wallMs: atMs, floor: floors.get(peer) ?? 1 });
  /** A former CA key stays valid only for members: others may have it from a stolen disk. */
  const wrongBy = (peer: PeerId, { claims, by }: Shown): Refusal | null => {
    const refusal = keys.entryRefusal(by);
    if (refusal === null) return null;
    const isMember = deps.isMember(peer);
    const wrong = isMember ? keys.refusal(by) : refusal;
    if (wrong === null) return null;
    const way = isMember ? '' : '; joining needs a new token and an empty folder';
    return { ...wrong, detail: `the certificate of ${claims.name}: ${wrong.detail}${way}` };
  };
  const wrongWith = (peer: PeerId, found: Shown): Refusal | null =>
    wrongWho(peer, found.claims, wallMs()) ?? wrongBy(peer, found);
  const counts = ({ by }: Shown): boolean => keys.refusal(by) === null;
  const isNewer = (a: Shown, b: Shown): boolean => {
    if (counts(a) !== counts(b)) return counts(a);
    const order = a.claims.gen - b.claims.gen || keys.place(a.by) - keys.place(b.by);
    // A certificate dated years ahead would otherwise win until then, while being invalid.
    const early = ({ claims }: Shown): number => Number(isEarly(claims, wallMs()));
    return (order || early(b) - early(a) || a.claims.iat - b.claims.iat) > 0;
  };
  /** A higher generation in the log wins, even if its CA key has been retired since. */
  const supersedes = (made: Shown, found: Shown): boolean =>
    (counts(found) && made.claims.gen > found.claims.gen) || isNewer(made, found);

  // This node's own certificate may have expired; it then renews it first thing.
  throwIf(wrongWho(self, own.claims, own.claims.nbf * 1000));

  function keep(peer: PeerId, found: Shown): void {
    const known = shown.get(peer);
    // A delayed copy of an older certificate changes nothing.
    if (known !== undefined && isNewer(known, found)) return;
    shown.delete(peer);
    shown.set(peer, found);
    if (shown.size <= shownMax) return;
    const [oldest] = shown.keys();
    if (oldest !== undefined) shown.delete(oldest);
  }

  const newestOf = (peer: PeerId): Shown | undefined => {
    const made = issued.get(peer);
    const found = peer === self ? own : shown.get(peer);
    return made && (!found || supersedes(made, found)) ? made : found;
  };

  /** Whether the CA key was retired before the certificate entered the log. */
  function cameTooLate(by: string, atIndex: LogIndex): boolean {
    const key = keys.logged().find(({ x }) => x === by);
    return key !== undefined && key.endIndex !== null && key.endIndex < atIndex;
  }

  return {
    own: () => own,
    setOwn: (next) => {
      // The log may deliver one that expired while this node was down; the node then renews it.
      const isIssued = issued.get(self)?.text === next.text;
      throwIf(wrongWho(self, next.claims, isIssued ? next.claims.nbf * 1000 : wallMs()));
      own = next;
    },
    shown: (peer) => shown.get(peer) ?? null,
    known: (peer) => newestOf(peer) ?? null,
    isNewer,
    issued: (peer) => issued.get(peer) ?? null,
    setIssued: (all) => {
      const valid = all.filter(
        ({ peer, atIndex, found: { claims, by } }) =>
          claims.sub === peer && claims.iss === clusterId && !cameTooLate(by, atIndex),
      );
      issued = new Map(valid.map(({ peer, found }) => [peer, found]));
    },
    setFloors: (next) => {
      floors = next;
    },
    learn: (peer, found) => {
      throwIf(wrongWho(peer, found.claims, wallMs()));
      keep(peer, found);
      const newest = newestOf(peer) ?? found;
      throwIf(wrongWith(peer, newest));
      return newest.member;
    },
    judge: (peer) => {
      const found = newestOf(peer);
      if (found === undefined) return { certificate: null, refusal: nothingShown };
      const refusal = wrongWith(peer, found);
      return refusal === null
        ? { certificate: found.member, refusal: null }
        : { certificate: null, refusal };
    },
    examine: (peer, found) => {
      throwIf(wrongWho(peer, found.claims, found.claims.nbf * 1000));
      const made = issued.get(peer);
      const newest = made && supersedes(made, found) ? made : found;
      return { claims: newest.claims, counts: counts(newest) };
    },
  };
}
