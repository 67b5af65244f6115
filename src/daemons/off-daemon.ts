/** A daemon type that is disabled on this node. It reports `off` and refuses all requests. */
import { AgentError } from '#base/error.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { daemonTitles } from '#base/wording/daemon-text.ts';
import type { Daemon, DaemonAdapter, DaemonView } from './api.ts';
import { findProcesses } from './proc.ts';

export const offView = (type: DaemonType): DaemonView => ({
  type,
  title: daemonTitles[type],
  mode: 'off',
  desired: 'stopped',
  state: 'stopped',
  autoHeal: false,
  pid: null,
  adopted: false,
  ports: {},
  url: null,
  folder: null,
  binary: null,
  restarts: 0,
  failures: 0,
  cooldownMsRemaining: 0,
  held: null,
  steady: false,
  lastFailure: null,
  lastHealAt: null,
  alertSince: null,
  finding: null,
  findingAt: null,
  lastCheckAt: null,
  checkError: null,
  unenforced: [],
  notes: [],
  plannedRestart: null,
  pendingRestart: [],
  network: null,
});

export function createOffDaemon(type: DaemonType, adapter: DaemonAdapter): Daemon {
  const refuse = (): never => {
    throw new AgentError(
      'daemon-off',
      `${daemonTitles[type]} is off on this node; ` +
        `daemons.${type}.mode in the configuration turns it on`,
    );
  };
  return {
    type,
    output: null,
    view: () => offView(type),
    endpoint: () => null,
    start: async () => undefined,
    stop: async () => undefined,
    check: async () => offView(type),
    look: async () => ({
      pids: (await findProcesses(adapter.matches)).map(({ pid }) => pid),
      running: false,
      socketExists: false,
    }),
    ask: async () => refuse(),
    setAutoHeal: async () => refuse(),
    suspend: () => undefined,
  };
}
