/** Keeps the MCP port open for as long as the agent is a master or a worker. */

import { errorText } from '../base/error.ts';
import type { Agent } from '../http/agent.ts';
import type { McpPort } from '../http/server/mcp-port.ts';
import type { Config } from '../node/config/config.ts';
import { createMutex } from '../system/mutex.ts';
import { connect } from './client/connect.ts';
import type { Io } from './io.ts';
import { trustOf } from './trust.ts';

/** `url` is that of the agent's HTTP API. Returns the function that closes the port. */
export async function serveMcp(
  agent: Agent,
  config: Config,
  url: string,
  io: Io,
): Promise<() => Promise<void>> {
  const { openMcpPort } = await import('../http/server/mcp-port.ts');
  const inTurn = createMutex();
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
      clientFor: (token) => {
        const own = agent.access.certificate?.current().leaf.toString();
        return connect({ url, token, tls: own === undefined ? undefined : trustOf([own], own) });
      },
    }).catch((thrown: unknown) => {
      io.err(`bellwether: the MCP port stays closed: ${errorText(thrown)}\n`);
      return null;
    });

  agent.onEvent(({ type }) => {
    if (type === 'role-changed' || type === 'started') void inTurn(follow);
  });
  await inTurn(follow);
  return () => {
    isWanted = false;
    return inTurn(follow);
  };
}
