/**
 * The TLS certificate of a port, reloaded when its files change. The files are
 * polled, because tools replace them by renames and symbolic links, which a file watch misses.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { recordAgentCertificate } from '../datadir/agent-url.ts';
import type { ServedCertificate } from './api.ts';
import { checkTlsTexts, readTlsTexts, type TlsCredentials, type TlsPaths } from './tls-files.ts';

const pollMs: Ms = 1000;

export interface WatchedCertificate extends ServedCertificate {
  /** Why the files are not in use; null if they are. */
  refusal(): string | null;
  stop(): Promise<void>;
}

export interface CertificateDeps {
  readonly paths: TlsPaths;
  readonly first: TlsCredentials;
  /** Where local commands look for the certificate to trust; null if none calls this port. */
  readonly dataFolder: string | null;
  readonly wallMs: () => Ms;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function watchCertificate(deps: CertificateDeps): WatchedCertificate {
  const { paths, event, dataFolder } = deps;
  const listeners = new Set<(next: TlsCredentials) => void>();
  let current = deps.first;
  let lastProblem: string | null = null;
  let refusal: string | null = null;
  if (dataFolder !== null) recordAgentCertificate(dataFolder, [current.leaf]);

  async function reload(): Promise<void> {
    const texts = await readTlsTexts(paths);
    if (texts.cert === current.cert && texts.key === current.key) return;
    const next = checkTlsTexts(paths, texts, deps.wallMs());
    const { validFromDate, validToDate, fingerprint256: fingerprint } = next.leaf;
    if (validFromDate.getTime() > deps.wallMs())
      throw new Error(`${paths.certFile} is not valid before ${validFromDate.toISOString()}`);
    // Local commands must trust the new certificate before it is served.
    if (dataFolder !== null) recordAgentCertificate(dataFolder, [next.leaf, current.leaf]);
    current = next;
    for (const listener of listeners) listener(next);
    event('tls-certificate-reloaded', { fingerprint, expiresAt: validToDate.toISOString() });
  }

  const loop = createReconcileLoop({
    name: 'reload-tls-certificate',
    periodMs: pollMs,
    run: async () => {
      const problem = await reload().then(() => null, errorText);
      // The two files are replaced one after the other, so only a lasting problem is reported.
      if (problem === null) refusal = null;
      else if (problem === lastProblem && problem !== refusal) {
        refusal = problem;
        event('tls-certificate-refused', { detail: problem });
      }
      lastProblem = problem;
    },
    onFailure: (error) => deps.onFailure('the TLS files were not checked', error),
  });
  loop.start();

  return {
    current: () => current,
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    refusal: () => refusal,
    stop: loop.stop,
  };
}
