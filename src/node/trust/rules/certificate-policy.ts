/**
 * Which certificate counts for whom, on one node: its own, those that others showed, and what the
 * log brought. They come here verified, and are judged anew at every use, because time and
 * revocations go on.
 */
import type { ClusterId, LogIndex, Ms, PeerId } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import { type Claims, isEarly, type Refusal, refusalOf } from '../../../wire/certificate.ts';
import type { Certificate } from '../../../wire/member.ts';
import type { KeyOrder } from './known-keys.ts';

/** Certificates of others kept; the oldest makes room. */
const shownMax = 4096;

export interface Shown {
  readonly text: string;
  readonly claims: Claims;
  readonly member: Certificate;
  /** The key of the authority that signed it. */
  readonly by: string;
}

/** A certificate that the log brought. */
export interface Issued {
  readonly peer: PeerId;
  readonly atIndex: LogIndex;
  readonly found: Shown;
}

export interface Examined {
  readonly claims: Claims;
  /** false: its authority was retired; it proves who shows it and gives no rights. */
  readonly counts: boolean;
}

export type Verdict =
  | { readonly certificate: Certificate; readonly refusal: null }
  | { readonly certificate: null; readonly refusal: Refusal };

export interface CertificatePolicyDeps {
  readonly self: PeerId;
  readonly clusterId: ClusterId;
  readonly wallMs: () => Ms;
  readonly keys: KeyOrder;
  /** By the log, as far as this node has it. */
  readonly isMember: (peer: PeerId) => boolean;
  readonly own: Shown;
}

export interface CertificatePolicy {
  own(): Shown;
  /** Takes a newer certificate of this node; throws when it is not one. */
  setOwn(next: Shown): void;
  /** What a peer itself showed last. */
  shown(peer: PeerId): Shown | null;
  /** The newest that is known of a member; null: none was shown or issued. */
  known(peer: PeerId): Shown | null;
  /** Whether `a` goes before `b`: it was made later, by a clock that was not ahead. */
  isNewer(a: Shown, b: Shown): boolean;
  /** What the authority made of a member since it joined, by the log; null: nothing. */
  issued(peer: PeerId): Shown | null;
  setIssued(all: readonly Issued[]): void;
  /** By peer, the lowest generation that was not revoked. */
  setFloors(floors: ReadonlyMap<PeerId, number>): void;
  /**
   * Keeps what a peer showed; throws with the code of what is wrong. The answer is what the peer
   * counts as: an old certificate proves who it is, never more than the newest.
   */
  learn(peer: PeerId, found: Shown): Certificate;
  /** What the peer is allowed to be, now. */
  judge(peer: PeerId): Verdict;
  /** Not its validity: the newest claims of a key that shows a certificate of any time. */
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

  /** Whoever it is: not whether its authority counts. */
  const wrongWho = (peer: PeerId, claims: Claims, atMs: Ms): Refusal | null =>
    refusalOf(claims, { peer, clusterId, wallMs: atMs, floor: floors.get(peer) ?? 1 });
  /** A former key goes on counting for members alone: others may have it from a stolen disk. */
  const wrongBy = (peer: PeerId, { claims, by }: Shown): Refusal | null => {
    const refusal = keys.entryRefusal(by);
    if (refusal === null) return null;
    const isMember = deps.isMember(peer);
    const wrong = isMember ? keys.refusal(by) : refusal;
    if (wrong === null) return null;
    const way = isMember ? '' : '; whoever joins needs a new token and an empty folder';
    return { ...wrong, detail: `the certificate of ${claims.name}: ${wrong.detail}${way}` };
  };
  const wrongWith = (peer: PeerId, found: Shown): Refusal | null =>
    wrongWho(peer, found.claims, wallMs()) ?? wrongBy(peer, found);
  const counts = ({ by }: Shown): boolean => keys.refusal(by) === null;
  const isNewer = (a: Shown, b: Shown): boolean => {
    if (counts(a) !== counts(b)) return counts(a);
    const order = a.claims.gen - b.claims.gen || keys.place(a.by) - keys.place(b.by);
    // One that was dated years ahead would win until then, and count for nothing.
    const early = ({ claims }: Shown): number => Number(isEarly(claims, wallMs()));
    return (order || early(b) - early(a) || a.claims.iat - b.claims.iat) > 0;
  };
  /** What the log brought by its generation, also where its authority is retired by now. */
  const supersedes = (made: Shown, found: Shown): boolean =>
    (counts(found) && made.claims.gen > found.claims.gen) || isNewer(made, found);

  // Its own time may be over: then it asks for a new one, as the first thing it does.
  throwIf(wrongWho(self, own.claims, own.claims.nbf * 1000));

  function keep(peer: PeerId, found: Shown): void {
    const known = shown.get(peer);
    // A copy of an older one that is still under way changes nothing.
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

  /** Made by an authority that was retired before the log brought it. */
  function cameTooLate(by: string, atIndex: LogIndex): boolean {
    const key = keys.logged().find(({ x }) => x === by);
    return key !== undefined && key.endIndex !== null && key.endIndex < atIndex;
  }

  return {
    own: () => own,
    setOwn: (next) => {
      // The log may bring one whose time went by while this node was away: it asks for the next.
      const isIssued = issued.get(self)?.text === next.text;
      throwIf(wrongWho(self, next.claims, isIssued ? next.claims.nbf * 1000 : wallMs()));
      own = next;
    },
    shown: (peer) => shown.get(peer) ?? null,
    known: (peer) => newestOf(peer) ?? null,
    isNewer,
    issued: (peer) => issued.get(peer) ?? null,
    setIssued: (all) => {
      const sound = all.filter(
        ({ peer, atIndex, found: { claims, by } }) =>
          claims.sub === peer && claims.iss === clusterId && !cameTooLate(by, atIndex),
      );
      issued = new Map(sound.map(({ peer, found }) => [peer, found]));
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
