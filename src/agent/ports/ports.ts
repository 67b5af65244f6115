/**
 * The agent's ports as parts: the public gateway, the HTTP API, the ports for the clients of
 * ipfs-cluster, kubo and S3, and MCP. The code of a port is only loaded if the port is opened.
 */

import type { Agent } from '#api/http/agent.ts';
import type { Dialect } from '#api/http/server/dialect.ts';
import type { HttpServer, HttpServerOptions } from '#api/http/server/server.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import { version } from '#base/system/version.ts';
import type { TlsCredentials } from '#cluster/access/tls-files.ts';
import type { PortOptions, RunningAgent } from '../api.ts';
import type { Context } from '../context.ts';
import { createService, type Part, type Service, started } from '../parts.ts';
import { serveMcp } from './mcp.ts';
import { serveGateway } from './public-gateway.ts';
import { serveS3 } from './s3.ts';
import { certifiedUrlOf, statusUrlOf } from './status-url.ts';

interface OpenPort {
  readonly port: number;
  readonly close: HttpServer['close'];
}

type LoadDialect = () => Promise<{ createDialect(agent: Agent, version: string): Dialect }>;

const close = (open: Pick<OpenPort, 'close'> | null): unknown => open?.close();

export function createPorts(
  agent: RunningAgent,
  { config, metrics, state }: Pick<Context, 'config' | 'metrics' | 'state'>,
  tls: TlsCredentials | null,
  { print, onListening }: PortOptions,
): Part[] {
  const onBug = (error: unknown, request: string): void => {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    print(`http: ${request}: ${text}`);
  };
  const gateway = createService(async () => {
    const served = await serveGateway(agent, config.gateway, { metrics, print, onBug });
    state.gateway = served && { url: served.address.url, domain: served.address.domain };
    return served;
  }, close);

  /** Throws `port-in-use`. */
  async function listen(port: number, dialect?: LoadDialect): Promise<OpenPort> {
    const { createHttpServer } = await import('#api/http/server/server.ts');
    const dialectOf = dialect && (await dialect()).createDialect;
    const options: HttpServerOptions = {
      host: config.httpHost,
      port,
      names: config.httpHosts,
      openProbes: dialect === undefined && config.openProbes,
      readToken: config.readToken,
      consistency: config.consistency,
      version,
      gateway: gateway.current()?.address,
      publicAddress: agent.publicAddress,
      onBug,
    };
    const server = createHttpServer(agent, options, dialectOf?.(agent, version));
    return { ...(await server.listen()), close: server.close };
  }

  const compatible = (port: number | null, dialect: LoadDialect): Part =>
    port === null ? {} : createService(() => listen(port, dialect), close);

  const api = createService(() => listen(config.httpPort), close);
  const apiUrl: Service<string> = createService(() => {
    onListening?.();
    const scheme = tls ? 'https' : 'http';
    const url = statusUrlOf(config.httpHost, started(api).port, networkInterfaces(), scheme);
    const named = tls ? certifiedUrlOf(url, tls.leaf, config.httpHosts) : url;
    agent.setStatusUrl(url, named);
    print(`${config.nodeId} (${config.role}) answers on ${named}`);
    return url;
  });
  return [
    gateway,
    api,
    compatible(config.clusterApi.port, () => import('#api/http/compat/cluster/dialect.ts')),
    compatible(config.clusterApi.proxyPort, () => import('#api/http/compat/kubo/dialect.ts')),
    createService(() => serveS3(agent, { config, state }, { print, onBug }), close),
    apiUrl,
    createService(() => serveMcp(agent, config, started(apiUrl), print), close),
  ];
}
