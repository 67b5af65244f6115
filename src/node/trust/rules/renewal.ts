/** When a node needs another certificate, and what that one says. */
import type { Ms } from '../../../base/brand.ts';
import { type Claims, claimsOf, renewBeforeMs } from '../../../wire/certificate.ts';
import type { Certificate } from '../../../wire/member.ts';
import type { CertificatePolicy, Examined } from './certificate-policy.ts';
import type { KeyOrder } from './known-keys.ts';

export const endsSoon = ({ exp }: Claims, wallMs: Ms): boolean =>
  exp * 1000 - wallMs < renewBeforeMs;

/** The authority that signed this node's certificate has a successor, or ended. */
export function isOutdated(
  judge: Pick<CertificatePolicy, 'own' | 'judge'>,
  keys: Pick<KeyOrder, 'place' | 'newest'>,
): boolean {
  const { claims, by } = judge.own();
  if (keys.place(by) < keys.place(keys.newest())) return true;
  // It was certified in another role by an authority that is retired by now.
  return judge.judge(claims.sub).refusal?.code === 'authority-retired';
}

/**
 * The next claims of a member, dates aside. A certificate of a retired authority says no more than
 * who shows it: whoever took the old secret away could have signed any rights into it. Then it is
 * what the log's record says, under the generation `gen`.
 */
export const nextClaims = (
  { claims, counts }: Examined,
  record: Certificate,
  gen: number,
): Claims => (counts ? claims : claimsOf(claims.iss, record, gen));
