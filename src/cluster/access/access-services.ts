/** Wires together what the HTTP ports need from the agent: tokens, the audit log and TLS. */
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Config } from '../config/config.ts';
import type { Warning } from '../config/warnings.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import { createAdminSignatures } from './admin-signatures.ts';
import type { AccessServices } from './api.ts';
import { createApiTokens } from './api-tokens.ts';
import { createAuditLog } from './audit-log.ts';
import { createS3Seed, type SeedNode } from './s3-seed.ts';
import { type WatchedCertificate, watchCertificate } from './served-certificate.ts';
import type { TlsCredentials } from './tls-files.ts';

export interface AccessDeps {
  readonly config: Config;
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  /** Throws `unavailable` while the node has not joined. */
  readonly node: () => SeedNode;
  readonly s3Url: AccessServices['s3Url'];
  /** The files of `http.tls`, as read at the start. */
  readonly tls: TlsCredentials | null;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RunningAccessServices extends AccessServices {
  warnings(): Warning[];
  start(): Promise<void>;
  stop(): Promise<void>;
}

function warningsOf(certificate: WatchedCertificate, wallMs: Ms): Warning[] {
  const { validFromDate: from, validToDate: to } = certificate.current().leaf;
  const refusal = certificate.refusal();
  const remedy = 'replace the files of http.tls; the agent reloads them by itself';
  if (refusal !== null)
    return [{ code: 'tls-certificate', detail: `the old certificate stays: ${refusal}`, remedy }];
  // Tools renew when a third of the lifetime is left, whether that is hours or months.
  const warnMs = Math.min(14 * 86_400_000, (to.getTime() - from.getTime()) / 6);
  const leftMs = to.getTime() - wallMs;
  if (leftMs > warnMs) return [];
  const detail = `the TLS certificate ${leftMs < 0 ? 'expired' : 'expires'} at ${to.toISOString()}`;
  return [{ code: 'tls-certificate', detail, remedy }];
}

export function createAccessServices(deps: AccessDeps): RunningAccessServices {
  const { config, clock, metrics, node, tls: first, event, onFailure } = deps;
  const wallMs = (): Ms => clock.wallMs();
  const audit = createAuditLog(join(config.data, 'audit'), wallMs, onFailure);
  const paths = config.http.tls;
  const certificate =
    paths === null || first === null
      ? null
      : watchCertificate({ paths, first, dataFolder: config.data, wallMs, event, onFailure });
  metrics.gauge('audit_entries_lost', 'Audit entries that could not be written', audit.lost);
  if (certificate !== null)
    metrics.gauge(
      'tls_certificate_expiry_timestamp_seconds',
      'When the TLS certificate of the HTTP API expires',
      () => certificate.current().leaf.validToDate.getTime() / 1000,
    );
  const s3Seed = createS3Seed({ ...deps, dataFolder: config.data });
  return {
    s3Seed,
    s3Url: deps.s3Url,
    owner: { id: `node:${config.nodeId}`, name: null, scope: 'admin', only: null },
    tokens: createApiTokens({
      clock,
      event,
      s3Seed,
      signatures: createAdminSignatures({
        sign: (claims) => node().identity.signApiToken(claims),
        keys: () => node().trust.authorities,
      }),
      appliedIndex: () => node().stores.catalog.appliedIndex(),
      tokensIndex: () => node().stores.catalog.tokensIndex(),
      query: (name, args) => node().stores.catalog.query(name, args),
      catchUp: async (timeoutMs) => node().replica.read(timeoutMs),
      propose: async (command, timeoutMs) =>
        node().replica.proposer.propose(command, { idempotency: null, timeoutMs }),
    }),
    audit,
    certificate,
    warnings: () => (certificate === null ? [] : warningsOf(certificate, wallMs())),
    start: audit.open,
    stop: async () => void (await Promise.all([certificate?.stop(), audit.close()])),
  };
}
