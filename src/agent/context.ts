/** What every part of an agent shares: configuration, data folder, clock, telemetry and state. */
import type { Logger } from 'pino';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { createLiveConfig, type LiveConfig } from '#cluster/config/cluster-settings.ts';
import type { Config } from '#cluster/config/config.ts';
import { type DataFolder, openDataFolder } from '#cluster/datadir/data-folder.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { createEventLog, type EventLog } from '#cluster/telemetry/event-log.ts';
import { createFailureLog } from '#cluster/telemetry/failure-log.ts';
import { createAgentLog } from '#cluster/telemetry/logger.ts';
import { type AgentMetrics, createMetrics } from '#cluster/telemetry/metrics.ts';
import type { NameDeps } from '#files/names/api.ts';
import type { PublicAddress } from '#files/publish/address.ts';
import { createFileFindings, type FileFindings } from '#fleet/status/file-findings.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import type { AgentOptions } from './api.ts';

export interface AgentState {
  /** The URL of the HTTP API that other members are told. */
  statusUrl: string | null;
  /** This node's public gateway, once it listens. */
  gateway: PublicAddress | null;
  /** This node's S3 port, while it listens. */
  s3Url: string | null;
  mcp: StatusPage['mcp'];
  /** Why this machine's kubo can't be used, or null. */
  kuboDown: string | null;
  /** What keeps the pinset's loops from their work. */
  loopFindings: () => Finding[];
  /** Set once the pinset exists, which is built on the facade. */
  turnOf: NameDeps['turnOf'] | null;
  /** An internal invariant has failed. */
  isFatal: boolean;
  /** The start has failed, and the agent will be started again. */
  retriesStart: boolean;
}

export interface Context {
  readonly options: AgentOptions;
  readonly live: LiveConfig;
  /** Follows the cluster-wide settings. */
  readonly config: Config;
  readonly folder: DataFolder;
  readonly clock: Clock;
  readonly startedAtMs: Ms;
  readonly metrics: AgentMetrics;
  readonly events: EventLog;
  readonly event: EmitEvent;
  readonly logger: Logger;
  readonly files: FileFindings;
  readonly state: AgentState;
  /** Aborted when the stop begins. */
  readonly stopping: AbortSignal;
  readonly onFailure: (text: string, thrown: unknown) => void;
  readonly onFatal: (thrown: unknown) => void;
}

function endProcess(error: Error): void {
  process.stderr.write(`bellwether: ${error.message}\n`);
  process.exit(1);
}

/** Opens and locks the data folder. */
export function createContext(own: Config, options: AgentOptions, stopping: AbortSignal): Context {
  const live = createLiveConfig(own);
  const { config } = live;
  const folder = openDataFolder(config.data);
  const clock = createSystemClock();
  const metrics = createMetrics();
  const events = createEventLog(() => clock.wallMs());
  const logger = createAgentLog(config, events);
  const files = createFileFindings(folder.path, () => clock.wallMs());
  const state: AgentState = {
    statusUrl: null,
    gateway: null,
    s3Url: null,
    mcp: null,
    kuboDown: null,
    loopFindings: () => [],
    turnOf: null,
    isFatal: false,
    retriesStart: false,
  };
  events.onEvent(({ type }) => {
    if (type === 'damage-repaired') metrics.count('damage_repaired');
  });
  const logFailure = createFailureLog({
    clock,
    count: () => metrics.count('failures'),
    report: (what, failure) => {
      events.append('failure', { what, ...failure });
      logger.warn(failure, what);
    },
  });
  return {
    options,
    live,
    config,
    folder,
    clock,
    startedAtMs: clock.wallMs(),
    metrics,
    events,
    event: events.append,
    logger,
    files,
    state,
    stopping,
    onFailure: (text, thrown) => {
      // Work that the agent's own stop has cut short did not fail.
      if (stopping.aborted && asAgentError(thrown).code === 'stopped') return;
      files.note(thrown);
      logFailure(text, thrown);
    },
    onFatal: (thrown) => {
      if (state.isFatal) return;
      state.isFatal = true;
      const error = thrown instanceof Error ? thrown : new Error(String(thrown));
      logger.fatal({ err: error }, 'the agent is stopping because an internal invariant failed');
      (options.onFatal ?? endProcess)(error);
    },
  };
}
