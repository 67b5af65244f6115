/** The agent as the program that runs it sees it. The APIs get only `Agent`. */

import type { Agent } from '#api/http/agent.ts';
import type { TlsCredentials } from '#cluster/access/tls-files.ts';
import type { DiskRecovery } from '#cluster/replica/disk-recovery.ts';
import type { ConfigFile } from '#daemons/edited-options.ts';
import type { NameDeps } from '#files/names/api.ts';
import type { PublicAddress } from '#files/publish/address.ts';
import type { EpochOrder } from '#fleet/operations/recovery/recovery.ts';
import type { UpdateHooks } from '#fleet/operations/update/api.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';

export interface AgentControls {
  /** Resolves once this node has joined. After a failure the caller must still call `stop`. */
  start(): Promise<void>;
  /** Transfers leadership if this node leads, then stops everything in reverse order. */
  stop(reason: string): Promise<void>;
  /** Records the URL of the HTTP API, and announces it, or `named`, to the other members. */
  setStatusUrl(url: string, named?: string): void;
  /** The gateway that public links lead to: this node's, or else that of another member. */
  publicAddress(): PublicAddress | null;
  /** Sets what the status page says about the MCP port. */
  setMcp(state: StatusPage['mcp']): void;
}

/** What the services offer: to the APIs, and to the operations on content. */
export type Facade = Omit<Agent, 'pinset'> & NameDeps;

export type RunningAgent = Agent & Facade & AgentControls;

export interface PortOptions {
  /** Prints one line for the operator. */
  readonly print: (line: string) => void;
  /** Called once the HTTP API and the compatible ports listen, before their URL is recorded. */
  readonly onListening?: () => void;
}

export interface AgentOptions {
  /** The file that the configuration was read from, if there is one. */
  readonly configFile?: ConfigFile | undefined;
  /** Without this the agent opens no port but the mesh's. */
  readonly ports?: PortOptions;
  /** The files of `http.tls`, already checked. */
  readonly tls?: TlsCredentials | null;
  /** Restarts the agent once a failed disk accepts writes again. */
  readonly storeReturn?: DiskRecovery | null;
  /** Called once when the agent can't continue. The process should exit. */
  readonly onFatal?: (error: Error) => void;
  /** A new epoch was forced. The caller stops the agent, applies the order and restarts it. */
  readonly onNewEpoch?: (order: EpochOrder) => void;
  /** Called once this node has left its cluster. The process should exit. */
  readonly onLeft?: () => void;
  /** Restarts the agent for an automatic update. */
  readonly updateHooks?: UpdateHooks | null;
  /** Whether a start that fails with this error is retried. If so, the daemons keep running. */
  readonly startsAgain?: (error: unknown) => boolean;
}
