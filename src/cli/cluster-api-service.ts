/** Opens the ports for the clients of ipfs-cluster and kubo, if the configuration names them. */
import type { Agent } from '../http/agent.ts';
import {
  createHttpServer,
  type HttpServer,
  type HttpServerOptions,
} from '../http/server/server.ts';
import type { Config } from '../node/config/config.ts';

/** Throws `port-in-use`. Returns the function that closes the ports. */
export async function serveClusterApi(
  agent: Agent,
  { port, proxyPort }: Config['clusterApi'],
  options: HttpServerOptions,
): Promise<() => Promise<unknown>> {
  const servers: HttpServer[] = [];
  const close = (): Promise<unknown> => Promise.all(servers.map((server) => server.close()));
  if (port === null && proxyPort === null) return close;
  const { restDialect, rpcDialect } = await import('../http/compat/dialects.ts');
  for (const [number, dialectOf] of [
    [port, restDialect],
    [proxyPort, rpcDialect],
  ] as const) {
    if (number === null) continue;
    const own = { ...options, port: number, openProbes: false };
    const server = createHttpServer(agent, own, dialectOf(agent, options.version));
    servers.push(server);
    await server.listen().catch(async (thrown: unknown) => {
      await close();
      throw thrown;
    });
  }
  return close;
}
