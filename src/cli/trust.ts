/** Decides which TLS certificates a command accepts from an agent. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { checkServerIdentity, getCACertificates, type PeerCertificate } from 'node:tls';
import { errorText } from '../base/error.ts';
import { systemReason } from '../base/system-reason.ts';
import type { TlsOptions } from '../client/api.ts';
import { savedText } from '../system/saved-text.ts';
import { ExitError } from './exit-code.ts';

const certificatesIn = (pem: string): X509Certificate[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g) ?? []).map(
    (one) => new X509Certificate(one),
  );

/** `source` is the flag or variable that names the file. */
export function readCaFile(file: string, source: string): string[] {
  const refusal = (why: string, cause?: unknown): ExitError =>
    new ExitError('usage', `${source}: ${file} ${why}`, { cause });
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    throw refusal(`can't be read: ${systemReason(cause)}`, cause);
  }
  let found: X509Certificate[];
  try {
    found = certificatesIn(savedText(bytes) ?? bytes.toString('latin1'));
  } catch (cause) {
    throw refusal(`holds a damaged certificate: ${errorText(cause)}`, cause);
  }
  if (found.length === 0) throw refusal('holds no certificate in PEM format');
  return found.map(String);
}

/**
 * `own` holds the certificates that a local agent recorded. They are accepted whatever names they
 * cover, because commands reach that agent by its address. `ca` replaces Node's list of CAs, and
 * then applies to the local agent too.
 */
export function trustOf(ca: readonly string[] | null, own: string | null): TlsOptions {
  const leaves = certificatesIn(own ?? '');
  return {
    ca: ca ?? [...getCACertificates(), ...leaves.map(String)],
    allowPartialTrustChain: true,
    checkServerIdentity: (host, shown) =>
      leaves.some(({ raw }) => raw.equals(shown.raw))
        ? undefined
        : checkServerIdentity(host, shown as PeerCertificate),
  };
}
