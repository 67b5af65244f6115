/**
 * Persists the credentials as they change while the node runs. The CA chain reaches the disk before
 * a certificate that depends on it. So the node can restart even if it stops right afterwards, or
 * long before its log contains that chain.
 */
import { createMutex } from '../../system/mutex.ts';
import { type PublicAuthority, writeAuthority, writeCertificate } from './credentials.ts';
import type { TrustAnchors } from './trust-anchors.ts';

export interface CredentialWriterDeps {
  readonly dir: string;
  readonly authorities: Pick<TrustAnchors, 'credentials'>;
  /** What the folder holds so far. */
  readonly authority: PublicAuthority;
  /** The accepted CA keys have changed, and are now durable without the log. */
  readonly onAuthority: () => void;
}

export interface CredentialWriter {
  /** Writes the current CA keys and chain. */
  authority(): Promise<void>;
  certificate(text: string): Promise<void>;
}

export function createCredentialWriter(deps: CredentialWriterDeps): CredentialWriter {
  let written = deps.authority;

  async function keepAuthority(): Promise<void> {
    const next = deps.authorities.credentials();
    if (JSON.stringify(next) === JSON.stringify(written)) return;
    await writeAuthority(deps.dir, next);
    const isOther = next.trusted.join() !== written.trusted.join();
    written = next;
    if (isOther) deps.onAuthority();
  }

  /** The catalog sync and a renewal write the same files. */
  const exclusive = createMutex();

  return {
    authority: () => exclusive(keepAuthority),
    certificate: (text) =>
      exclusive(async () => {
        await keepAuthority();
        await writeCertificate(deps.dir, text);
      }),
  };
}
