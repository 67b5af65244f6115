/** Decides when a node needs a new certificate, and which claims that one carries. */
import type { Ms } from '#base/brand.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { type Claims, claimsOf, renewBeforeMs } from '#base/wire/trust/certificate.ts';
import type { CertificatePolicy, Examined } from './certificate-policy.ts';
import type { KeyOrder } from './known-keys.ts';

export const endsSoon = ({ exp }: Claims, wallMs: Ms): boolean =>
  exp * 1000 - wallMs < renewBeforeMs;

/** Whether the CA key that signed this node's certificate has a successor or is retired. */
export function isOutdated(
  judge: Pick<CertificatePolicy, 'own' | 'judge'>,
  keys: Pick<KeyOrder, 'place' | 'newest'>,
): boolean {
  const { claims, by } = judge.own();
  if (keys.place(by) < keys.place(keys.newest())) return true;
  // The log may hold a certificate for another role, signed by a key that is now retired.
  return judge.judge(claims.sub).refusal?.code === 'authority-retired';
}

/**
 * A member's next claims, apart from dates. A certificate of a retired CA key proves only identity,
 * since a thief of that key could have signed any rights. In that case the claims come from the
 * member record in the log, with generation `gen`.
 */
export const nextClaims = (
  { claims, counts }: Examined,
  record: Certificate,
  gen: number,
): Claims => (counts ? claims : claimsOf(claims.iss, record, gen));
