/** Opens the public gateway's port for an agent, and keeps its certificate current. */

import type { Agent } from '#api/http/agent.ts';
import { errorText } from '#base/error.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import { watchCertificate } from '#cluster/access/served-certificate.ts';
import { loadTls } from '#cluster/access/tls-files.ts';
import type { GatewayConfig } from '#cluster/config/gateway-schema.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { PublicGateway } from '#files/publish/address.ts';
import { statusUrlOf } from './status-url.ts';

export interface GatewayService {
  readonly address: PublicGateway;
  close(): Promise<void>;
}

interface Reporting {
  readonly metrics: Pick<AgentMetrics, 'registry'>;
  readonly print: (line: string) => void;
  readonly onBug: (error: unknown, request: string) => void;
}

export const gatewayTlsOf = ({ tls }: GatewayConfig) => tls && { ...tls, setting: 'gateway.tls' };

/** null if the gateway is off. Its code is then not loaded. */
export async function serveGateway(
  agent: Agent,
  config: GatewayConfig,
  { metrics, print, onBug }: Reporting,
): Promise<GatewayService | null> {
  const { port, host, domain } = config;
  if (port === null) return null;
  const { createPublicServer } = await import('#api/http/gateway/public/server.ts');
  const { createPublicContent } = await import('#files/publish/content.ts');
  const { createTraffic } = await import('#files/publish/traffic.ts');
  const { openAccessLog } = await import('#api/http/gateway/public/access-log.ts');
  const { visitorLimitsOf } = await import('#api/http/gateway/public/visitor-limits.ts');
  const limits = visitorLimitsOf(agent, config);
  const traffic = createTraffic(metrics.registry);
  const log = config.accessLog === null ? null : await openAccessLog(config.accessLog, print);
  const paths = gatewayTlsOf(config);
  const first = await loadTls(paths);
  const certificate =
    paths &&
    first &&
    watchCertificate({
      paths,
      first,
      dataFolder: null,
      wallMs: Date.now,
      event: (type, details) => print(`gateway: ${type} ${JSON.stringify(details)}`),
      onFailure: (text, error) => print(`gateway: ${text}: ${errorText(error)}`),
    });
  const content = createPublicContent(agent);
  const server = createPublicServer(content, {
    ...config,
    port,
    certificate,
    traffic,
    limits,
    log,
    onBug,
  });
  const scheme = certificate ? 'https' : 'http';
  const url = statusUrlOf(host, await server.listen(), networkInterfaces(), scheme);
  print(`the public gateway answers on ${url}`);
  return {
    address: { url: config.url ?? url, domain, traffic },
    close: async () => {
      await Promise.all([certificate?.stop(), server.close()]);
      content.close();
      await log?.flushed();
    },
  };
}
