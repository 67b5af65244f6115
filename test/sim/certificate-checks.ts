/**
 * Checks which peers a node accepts, and with which rights. It compares with everything that was
 * ever signed, regardless of which certificate is newest. No peer may have rights that no CA key
 * granted, or be accepted when all its certificates are expired or from retired keys. A node whose
 * log has shown it a revocation or a role change must honour it.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { type Claims, clockToleranceMs, memberOf } from '#base/wire/trust/certificate.ts';
import type { Statement } from '#cluster/trust/rules/authority-log.ts';
import type { Fail } from './failure.ts';
import type { CertificatesAt } from './logged-certificates.ts';
import { read } from './node-credentials.ts';

/** What a node knows from its log. */
export interface LogStatement {
  readonly revoked: ReadonlySet<PeerId>;
  /** CA keys that were retired. */
  readonly retired: ReadonlySet<string>;
  /** Where the rights of a member were changed last. */
  readonly generations: ReadonlyMap<PeerId, number>;
}

export interface CertificateChecks {
  /** A person gives these rights; every certificate must repeat rights that were given. */
  onGiven(member: Certificate): void;
  /** Records that a CA key signed this text. */
  onSigned(text: string): void;
  /** `to` accepts a message from `from` with the rights of `certificate`. */
  onHeard(what: {
    readonly to: PeerId;
    readonly from: PeerId;
    readonly certificate: Certificate;
    readonly logged: LogStatement;
    readonly wallMs: Ms;
  }): void;
}

export function statementOf({ statements, certificates }: CertificatesAt): LogStatement {
  const payload = statements.map(({ statement }) => read<Statement>(statement).payload);
  return {
    revoked: new Set(payload.flatMap((one) => (one.kind === 'revocation' ? one.sub : []))),
    retired: new Set(payload.flatMap((one) => (one.kind === 'retirement' ? one.keys : []))),
    generations: new Map(certificates.map(({ peer, generation }) => [peer, generation])),
  };
}

const sameRights = (a: Certificate, b: Certificate): boolean =>
  a.role === b.role && a.rank === b.rank && a.leads === b.leads && a.votes === b.votes;

export function createCertificateChecks(fail: Fail): CertificateChecks {
  const given: Certificate[] = [];
  const signed = new Map<PeerId, { readonly by: string; readonly claims: Claims }[]>();

  return {
    onGiven: (member) => {
      given.push(member);
    },
    onSigned: (text) => {
      const { by, payload: claims } = read<Claims>(text);
      const member = memberOf(claims);
      const { peerId, role } = member;
      if (!given.some((one) => one.peerId === peerId && sameRights(one, member)))
        fail('rights-by-nobody', `${by} certifies ${peerId} as ${role}, which nobody made of it`);
      signed.set(peerId, [...(signed.get(peerId) ?? []), { by, claims }]);
    },
    onHeard: ({ to, from, certificate, logged, wallMs }) => {
      const { role } = certificate;
      if (logged.revoked.has(from)) fail('revoked-heard', `${to} hears ${from}, which was revoked`);
      const generation = logged.generations.get(from) ?? 1;
      const isOver = ({ exp }: Claims): boolean => wallMs - exp * 1000 > clockToleranceMs;
      const allows = signed
        .get(from)
        ?.some(
          ({ by, claims }) =>
            !logged.retired.has(by) &&
            !isOver(claims) &&
            claims.gen >= generation &&
            sameRights(memberOf(claims), certificate),
        );
      if (!allows)
        fail('no-certificate', `${to} takes ${from} for a ${role}, by no certificate that counts`);
    },
  };
}
