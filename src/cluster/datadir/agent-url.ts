/**
 * Records the URL and the TLS certificate of the agent's HTTP API in its data folder, where
 * `--data FOLDER` finds them.
 */
import type { X509Certificate } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const fileIn = (folder: string): string => join(folder, 'http.url');

export function recordAgentUrl(folder: string, url: string): void {
  try {
    // A new file also replaces one that can't be written.
    rmSync(fileIn(folder), { force: true });
    writeFileSync(fileIn(folder), `${url}\n`, { mode: 0o600 });
  } catch {
    // The record is only a hint, and a full disk must not stop the agent.
  }
}

/** The URL of the agent's latest start, or null if the folder has no readable record. */
export function recordedAgentUrl(folder: string): URL | null {
  try {
    const url = new URL(readFileSync(fileIn(folder), 'utf8'));
    return /^https?:$/.test(url.protocol) ? url : null;
  } catch {
    return null;
  }
}

const certificateIn = (folder: string): string => join(folder, 'http.crt');

/** Records the certificates that the agent may show, without their chains. */
export function recordAgentCertificate(folder: string, leaves: readonly X509Certificate[]): void {
  const file = certificateIn(folder);
  try {
    writeFileSync(`${file}.tmp`, leaves.join(''));
    renameSync(`${file}.tmp`, file);
  } catch {
    // Commands then need --ca-file, but a full disk must not stop the agent.
  }
}

/** PEM text, or null if the folder has no readable record. */
export function recordedAgentCertificates(folder: string): string | null {
  try {
    return readFileSync(certificateIn(folder), 'utf8');
  } catch {
    return null;
  }
}
