/** Keeps the MCP port open for as long as the agent is a master or a worker. */

import { connect } from '#api/client/connect.ts';
import { trustOf } from '#api/client/trust.ts';
import type { McpPort } from '#api/http/server/mcp-port.ts';
import { errorText } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { Config } from '#cluster/config/config.ts';
import type { RunningAgent } from '../api.ts';

/** `url` is that of the agent's HTTP API. */
export async function serveMcp(
  agent: RunningAgent,
  config: Config,
  url: string,
  print: (line: string) => void,
): Promise<Pick<McpPort, 'close'>> {
  const { openMcpPort } = await import('#api/http/server/mcp-port.ts');
  const exclusive = createMutex();
  let isWanted = config.mcp.enabled;
  let open: McpPort | null = null;

  async function follow(): Promise<void> {
    const serves = isWanted && (agent.role === 'master' || agent.role === 'worker');
    if (!serves) await open?.close();
    open = serves ? (open ?? (await openPort())) : null;
    agent.setMcp(serves ? { running: open !== null, port: open?.port ?? null } : null);
  }

  const openPort = (): Promise<McpPort | null> =>
    openMcpPort({
      host: config.httpHost,
      port: config.mcp.port,
      names: config.httpHosts,
      token: agent.token,
      access: agent.access,
      openProbes: false,
      readToken: config.readToken,
      clientFor: (token) => {
        const own = agent.access.certificate?.current().leaf.toString();
        return connect({ url, token, tls: own === undefined ? undefined : trustOf([own], own) });
      },
    }).catch((thrown: unknown) => {
      print(`bellwether: the MCP port stays closed: ${errorText(thrown)}`);
      return null;
    });

  agent.onEvent(({ type }) => {
    if (type === 'role-changed' || type === 'started') void exclusive(follow);
  });
  await exclusive(follow);
  return {
    close: () => {
      isWanted = false;
      return exclusive(follow);
    },
  };
}
