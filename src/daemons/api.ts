/**
 * The interface of the `daemons` module. `DaemonAdapter` describes one type of daemon, and `Daemon`
 * is what the rest of the agent uses. The runner owns processes, ports, logs, limits, pid files and
 * sequencing. An adapter only defines how its daemon is prepared, probed and shut down. It never
 * starts or signals a process itself.
 */

import type { Ms } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { DaemonClient, Endpoint } from './daemon-client.ts';
import type { DaemonOptions } from './options.ts';
import type { OutputLog } from './output-log.ts';
import type { Cause, DaemonAction } from './supervise/api.ts';
import type { DaemonTimeouts } from './timeouts.ts';

/** The context passed to an adapter. Its ports are already chosen and free. */
export interface DaemonContext {
  readonly options: DaemonOptions;
  /** The daemon's own folder (repo, config): the one in the options, or one in the data folder. */
  readonly folder: string;
  /** Whether that folder lies under `DATA/daemons`, which belongs to the agent. */
  readonly inDataFolder?: boolean;
  /** The agent's closed folder for this daemon's records and sockets. */
  readonly runFolder: string;
  /** Full path of its binary. */
  readonly binary: string;
  /** Port name to number: `{rpc: 5001, gateway: 8080, swarm: 4001}`. */
  readonly ports: Readonly<Record<string, number>>;
  /** Returns the endpoint of a daemon that this one depends on; null: it is off. */
  readonly endpointOf: (type: DaemonType) => Endpoint | null;
  /** Returns that daemon's peer id as of its last probe; null: unknown. */
  readonly peerIdOf: (type: DaemonType) => string | null;
  /**
   * Runs the daemon's binary to completion. A failure throws with the last line of its output. An
   * `msMax` of 0 disables the timeout. @default a minute
   */
  readonly run: (
    args: readonly string[],
    env: Readonly<Record<string, string>>,
    msMax?: Ms,
  ) => Promise<string>;
}

export type DaemonHome = Pick<DaemonContext, 'options' | 'folder' | 'inDataFolder'>;

/** How a prepared daemon is started. */
export interface Launch {
  readonly args: readonly string[];
  /** Added to the agent's own environment. */
  readonly env: Readonly<Record<string, string>>;
  /** Each write of its output goes to the disk at once, so that a power cut loses none. */
  readonly syncsOutput?: boolean;
}

/**
 * Problem code for a daemon that runs with an outdated key or address, which it reads only at
 * startup. The agent restarts it unless restarts are held back.
 */
export const outdated = 'outdated';
/** Like `outdated`, for a change on all machines at once. They restart one at a time. */
export const outdatedEverywhere = 'outdated-everywhere';

/** Problem code for a kubo whose datastore keeps a write error although its disk has room. */
export const stuck = 'stuck';

/** Problem code for an ipfs-cluster peer that keeps lacking pins of a connected service. */
export const pinsetBehind = 'pinset-behind';

/** Problem code for a daemon that answers, but much too slowly. */
export const slow = 'slow';

/** Problem code for a Lotus wallet whose pending messages wait for one that was never sent. */
export const nonceGap = 'nonce-gap';

/** Problem code for a state that the comparison with the other members' chains has found. */
export const chainProblem = (state: string): string => `chain-${state}`;

export type Renewal = NonNullable<DaemonView['renewal']>;

/** The result of one probe of a daemon's API. */
export type Finding = NonNullable<DaemonView['finding']>;

export type Problem = Finding['problems'][number];

/** What the agent knows of a daemon from the other members, and not from its probes. */
export interface Remarks {
  readonly problems: readonly Problem[];
  readonly pendingRestart?: readonly string[];
  readonly renewal?: Renewal | null;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: string | null;
  /** The last lines of its log. */
  readonly logTail: string;
}

export interface DaemonAdapter {
  readonly type: DaemonType;
  /** Display name, such as `kubo`. */
  readonly title: string;
  /** Names of its binary, best first: `['lotus', 'forest']`. */
  readonly binaries: readonly string[];
  /** Dependencies. While one is down, this daemon is not started and its silence is no failure. */
  readonly needs: readonly DaemonType[];
  /** The ports that it listens on with their usual numbers; `api` names the one of its API. */
  readonly ports: Readonly<Record<string, number>>;
  /** The ports that a user's folder fixes. They are not moved, even if they are busy. */
  keptPorts?(home: DaemonHome): Readonly<Record<string, number>>;
  /** If its API answers only the agent's user: the ports that it does not open. Otherwise null. */
  closedPorts?(home: DaemonHome): readonly string[] | null;
  /** Names of the ports that it uses for UDP too. */
  readonly udpPorts?: readonly string[];
  readonly api: string;
  /** Timeout of one probe. */
  readonly checkMsMax: Ms;
  /** A planned restart begins this much later, so that the daemon's users learn of it first. */
  readonly noticeMs?: Ms;
  /** Overrides for a daemon type that needs more time than the defaults. */
  readonly timeouts?: Partial<DaemonTimeouts>;
  /** Whether this is the command line of such a daemon, regardless of who started it. */
  matches(argv: readonly string[]): boolean;
  /** Repairs the folder before anything reads it. Throws a `CauseError` with the remedy. */
  mend?(folder: string): Promise<void>;
  /** The size of the data that a long start writes. Its growth is progress, without /proc. */
  storedBytesIn?(folder: string): Promise<number>;
  /** The peer id that the folder holds, or null. A start is refused if it has changed. */
  identityIn?(folder: string): string | null;
  /**
   * Prepares the folder and configuration, backs up an operator's configuration before changing it,
   * and removes stale lock files. Throws a `CauseError` if the cause is known.
   */
  prepare(context: DaemonContext, signal: AbortSignal): Promise<Launch>;
  /** Names the settings that have no effect on the prepared daemon, one sentence each. */
  ignoredSettings?(home: DaemonHome): string[];
  /** Where a managed daemon answers; reads tokens that the daemon itself writes. */
  endpoint(context: DaemonContext): Endpoint;
  /**
   * Probes the daemon and throws on failure. The runner sets the deadline of `signal`. An open port
   * is not enough: given a context, the adapter verifies that its own daemon answers there. The
   * context is null for an external daemon.
   */
  check(client: DaemonClient, signal: AbortSignal, context: DaemonContext | null): Promise<Finding>;
  /** Requests a graceful shutdown through the API; null: SIGTERM does that. */
  readonly shutdown: ((client: DaemonClient, signal: AbortSignal) => Promise<void>) | null;
  /** The cause behind an exit; null: nothing known beyond code and signal. */
  classify(exit: Exit): Cause | null;
  /** The damage in its folder that caused an exit, with the remedy; null if none is known. */
  damageIn?(exit: Exit): string | null;
  /** The file that a running daemon holds locked. */
  lockFile?(context: Pick<DaemonContext, 'folder' | 'options'>): string;
  /** API sockets that a killed daemon leaves behind. */
  sockets(context: Pick<DaemonContext, 'folder' | 'options'>): readonly string[];
}

/** The reported state of one daemon (`/status.daemons`), always served from memory. */
export type DaemonView = Answer<'Daemon'>;

/** Returns a text such as `waits for kubo` if a dependency is down, otherwise null. */
export const waitingOf = ({ held }: Pick<DaemonView, 'held'>): string | null =>
  held?.startsWith('waits for ') ? held : null;

/** The failure that explains the daemon's state. One that was cured does not explain a restart. */
export const presentFailureOf = (view: DaemonView): DaemonView['lastFailure'] =>
  ['starting', 'stopping'].includes(view.state) && view.failures === 0 ? null : view.lastFailure;

/** The result of a scan of this machine's processes. */
export interface ProcessProbe {
  /** All processes with a matching command line, regardless of who started them. */
  readonly pids: readonly number[];
  /** Whether this node's own daemon is running. */
  readonly running: boolean;
  /** Whether an API socket exists, stale or not. */
  readonly socketExists: boolean;
}

export interface Daemon {
  readonly type: DaemonType;
  /** Adopts what an earlier agent left, or starts what is wanted; does not wait for readiness. */
  start(): Promise<void>;
  /**
   * Stops only the process that this agent owns, and keeps the desired state for the next start.
   * With `leave`, it only stops supervising, and the next agent adopts the process.
   */
  stop(options: { readonly leave: boolean }): Promise<void>;
  view(): DaemonView;
  /** Probes the daemon within `timeoutMs` and returns the updated view. */
  check(timeoutMs: Ms): Promise<DaemonView>;
  look(): Promise<ProcessProbe>;
  /**
   * Applies an operator's request. Resolves when it has succeeded, failed or timed out. Throws
   * `daemon-external`, `daemon-off` or `cooling-down`. The agent gives a `reason` for its own.
   */
  ask(
    what: DaemonAction,
    options: { readonly force: boolean; readonly timeoutMs: Ms; readonly reason?: string },
  ): Promise<DaemonView>;
  setAutoHeal(on: boolean): Promise<DaemonView>;
  /** Suspends healing while the node is paused or draining. `null` resumes it. */
  suspend(reason: string | null): void;
  /** The daemon's output; `null` where there is none to read. */
  readonly output: OutputLog | null;
  /** Where it answers now; null while it has no ports. */
  endpoint(): Endpoint | null;
}
