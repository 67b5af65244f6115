/** Decides which TLS certificates the commands and the MCP port accept from an agent. */
import { X509Certificate } from 'node:crypto';
import { checkServerIdentity, getCACertificates, type PeerCertificate } from 'node:tls';
import type { TlsOptions } from './api.ts';

export const certificatesIn = (pem: string): X509Certificate[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g) ?? []).map(
    (one) => new X509Certificate(one),
  );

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
