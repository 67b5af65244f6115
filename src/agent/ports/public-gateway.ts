/** Opens the public gateway's port for an agent, and keeps its certificate current. */
import { networkInterfaces } from 'node:os';
import { errorText } from '../../base/error.ts';
import type { Agent } from '../../http/agent.ts';
import { watchCertificate } from '../../node/access/served-certificate.ts';
import { loadTls } from '../../node/access/tls-files.ts';
import type { GatewayConfig } from '../../node/config/gateway-schema.ts';
import type { PublicAddress } from '../../pinset/public/address.ts';
import { statusUrlOf } from './status-url.ts';

export interface GatewayService {
  readonly address: PublicAddress;
  close(): Promise<void>;
}

export const gatewayTlsOf = ({ tls }: GatewayConfig) => tls && { ...tls, setting: 'gateway.tls' };

/** null if the gateway is off. Its code is then not loaded. */
export async function serveGateway(
  agent: Agent,
  config: GatewayConfig,
  print: (line: string) => void,
  onBug: (error: unknown, request: string) => void,
): Promise<GatewayService | null> {
  const { port, host, domain } = config;
  if (port === null) return null;
  const { createPublicServer } = await import('../../http/gateway/public/server.ts');
  const { createPublicContent } = await import('../../pinset/public/content.ts');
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
  const server = createPublicServer(content, { ...config, port, certificate, onBug });
  const scheme = certificate ? 'https' : 'http';
  const url = statusUrlOf(host, await server.listen(), networkInterfaces(), scheme);
  print(`the public gateway answers on ${url}`);
  return {
    address: { url, domain },
    close: async () => {
      await Promise.all([certificate?.stop(), server.close()]);
      content.close();
    },
  };
}
