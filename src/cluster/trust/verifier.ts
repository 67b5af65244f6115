/**
 * Verifies each peer certificate once and applies the rules in `rules/certificate-policy.ts` to it.
 * Refusals are counted, and the last one is kept for the status document.
 */
import type { ClusterId, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import {
  decodeClaims,
  generationMax,
  memberOf,
  type Refusal,
} from '#base/wire/trust/certificate.ts';
import type {
  CertificateRecord,
  LoggedStatement,
  Revocation,
} from '../catalog/members/query-identity.ts';
import type { Credentials } from './credentials.ts';
import {
  type CertificatePolicy,
  createCertificatePolicy,
  type Examined,
  type Issued,
  nothingShown,
  type Shown,
} from './rules/certificate-policy.ts';
import { refusalOfRelease } from './rules/release-policy.ts';
import { openTrustAnchors, type TrustAnchors } from './trust-anchors.ts';

export interface LastRefusal {
  readonly atMs: Ms;
  readonly peer: PeerId;
  readonly name: string | null;
  readonly what: string;
  readonly code: ErrorCode;
  readonly detail: string;
}

export interface Verifier
  extends Pick<CertificatePolicy, 'own' | 'known' | 'isNewer' | 'issued' | 'judge'> {
  readonly clusterId: ClusterId;
  readonly authorities: TrustAnchors;
  /** Takes the log's certificates, and ignores those that the CA didn't sign. */
  setIssued(records: readonly CertificateRecord[]): Promise<void>;
  /** Takes a newer certificate of this node; throws when it is not one. */
  setOwn(text: string): Promise<Shown>;
  /**
   * Verifies and stores a peer's certificate, or throws with the reason code. Returns the peer's
   * effective certificate: an old one proves its identity but never grants more than the newest.
   */
  learn(peer: PeerId, text: string | null): Promise<Certificate>;
  /**
   * Checks a certificate's signature, cluster and revocation, but not its dates. Returns the newest
   * claims of that key.
   */
  examine(peer: PeerId, text: string): Promise<Examined>;
  /** Takes the log's CA statements and revocations. */
  follow(statements: readonly LoggedStatement[], rows: readonly Revocation[]): Promise<void>;
  /** Whether the log has revoked every certificate of this key. */
  isRevoked(peer: PeerId): boolean;
  /** The number of statements and revocations in the log that lack an authorized signature. */
  ignored(): number;
  /** Counts and remembers a refusal. */
  refused(peer: PeerId, what: string, refusal: Refusal): void;
  refusals(): { readonly total: number; readonly last: LastRefusal | null };
}

export interface VerifierDeps {
  readonly self: PeerId;
  readonly clock: Clock;
  readonly credentials: Credentials;
  /** Whether the peer is a member, according to this node's copy of the log. */
  readonly isMember: (peer: PeerId) => boolean;
  /** The version that the peer has last reported, if that is too old. */
  readonly refusedVersionOf: (peer: PeerId) => string | null;
  /** Called for every refusal. `event-throttle.ts` decides which of them become events. */
  readonly onRefused: (refusal: LastRefusal) => void;
}

/** An unsigned revocation is valid only in the part of the log from before signed statements. */
function floorsOf(authorities: TrustAnchors, rows: readonly Revocation[]) {
  const { floors: signed = new Map<PeerId, number>(), signedSince = null } =
    authorities.followed() ?? {};
  const until = authorities.credentials().unsignedUntil ?? signedSince ?? Number.POSITIVE_INFINITY;
  const floors = new Map(signed);
  let ignored = 0;
  for (const { peer, floor, atIndex } of rows) {
    const known = floors.get(peer) ?? 0;
    if (known >= floor) continue;
    if (atIndex <= until) floors.set(peer, floor);
    else ignored += 1;
  }
  return { floors, ignored };
}

export async function openVerifier(deps: VerifierDeps): Promise<Verifier> {
  const { self, clock, credentials } = deps;
  const { clusterId } = credentials.authority;
  const authorities = await openTrustAnchors(credentials.authority);
  const read = async (text: string): Promise<Shown> => {
    const { payload, by } = await authorities.verifier().verify('certificate', text);
    const claims = decodeClaims(payload);
    return { text, claims, member: memberOf(claims), by };
  };
  const own = await read(credentials.certificate);
  const judge = createCertificatePolicy({
    self,
    clusterId,
    own,
    keys: authorities,
    wallMs: () => clock.wallMs(),
    isMember: deps.isMember,
  });
  let revoked = floorsOf(authorities, []);
  let total = 0;
  let last: LastRefusal | null = null;

  async function setIssued(records: readonly CertificateRecord[]): Promise<void> {
    const all: Issued[] = [];
    for (const { peer, certificate, atIndex } of records)
      try {
        const known = judge.issued(peer);
        const found = known?.text === certificate ? known : await read(certificate);
        all.push({ peer, atIndex, found });
      } catch (thrown) {
        // Any leader can write to the log, so a certificate from another CA is ignored.
        if (!(thrown instanceof AgentError)) throw thrown;
      }
    judge.setIssued(all);
  }

  return {
    clusterId,
    authorities,
    own: judge.own,
    known: judge.known,
    isNewer: judge.isNewer,
    issued: judge.issued,
    judge: (peer) => {
      const verdict = judge.judge(peer);
      if (verdict.certificate === null) return verdict;
      const refusal = refusalOfRelease(verdict.certificate.name, deps.refusedVersionOf(peer));
      return refusal === null ? verdict : { certificate: null, refusal };
    },
    setIssued,
    setOwn: async (text) => {
      const next = await read(text);
      judge.setOwn(next);
      return next;
    },
    learn: async (peer, text) => {
      if (text === null) throw new AgentError(nothingShown.code, nothingShown.detail);
      const known = judge.shown(peer);
      return judge.learn(peer, known?.text === text ? known : await read(text));
    },
    examine: async (peer, text) => judge.examine(peer, await read(text)),
    follow: async (statements, rows) => {
      await authorities.follow(statements);
      revoked = floorsOf(authorities, rows);
      judge.setFloors(revoked.floors);
    },
    isRevoked: (peer) => (revoked.floors.get(peer) ?? 1) >= generationMax,
    ignored: () => revoked.ignored + (authorities.followed()?.ignored ?? 0),
    refused: (peer, what, { code, detail }) => {
      total += 1;
      const name = judge.shown(peer)?.member.name ?? null;
      last = { atMs: clock.wallMs(), peer, name, what, code, detail };
      deps.onRefused(last);
    },
    refusals: () => ({ total, last }),
  };
}
