/**
 * Keeps the data folder's papers as they change while the node runs. What proves the authority of a
 * certificate is on the disk before the certificate: a node that is stopped right after it, or long
 * before its log has brought the proof, starts again.
 */
import { createMutex } from '../../system/mutex.ts';
import { type PublicAuthority, writeAuthority, writeCertificate } from './credentials.ts';
import type { TrustAnchors } from './trust-anchors.ts';

export interface CredentialWriterDeps {
  readonly dir: string;
  readonly authorities: Pick<TrustAnchors, 'credentials'>;
  /** What the folder holds so far. */
  readonly authority: PublicAuthority;
  /** Other keys count from here on, also after a restart without the log. */
  readonly onAuthority: () => void;
}

export interface CredentialWriter {
  /** What is known of the authority by now. */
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

  /** One after the other: the log and a renewal change the same files. */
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
