/**
 * Monitors a daemon that the agent does not run. Its endpoint comes from the configuration. Its
 * credentials are read from their file at every probe, so they can change at run time.
 */

import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, errorText } from '#base/error.ts';
import { hideCredentials } from '#base/secrets.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import type { DaemonState, DaemonType } from '#base/wire/enums.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Daemon, DaemonAdapter, DaemonView, Remarks } from './api.ts';
import { authorizationOf, readSecret } from './authorization.ts';
import type { Endpoint } from './daemon-client.ts';
import type { DaemonOptions } from './options.ts';
import { createDaemonProber } from './prober.ts';
import { findProcesses } from './proc.ts';
import type { Supervision } from './supervise/api.ts';
import { viewOf } from './view.ts';

export interface ExternalDeps {
  readonly adapter: DaemonAdapter;
  readonly options: DaemonOptions;
  readonly checkMs: Ms;
  /** Without an answer for so long it is unresponsive. */
  readonly silentMsMax: Ms;
  readonly clock: Clock;
  readonly remarks?: () => readonly Remarks[];
  readonly emit: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** The paths that the adapters append themselves, and that people copy along with an address. */
const apiPaths: Partial<Record<DaemonType, RegExp>> = { ipfs: /\/api\/v0$/, lotus: /\/rpc\/v\d$/ };

/** Builds the endpoint with its credentials. Throws if one of the files cannot be read. */
export function externalEndpoint(type: DaemonType, options: DaemonOptions): Endpoint {
  const { url = '', tls } = options;
  return {
    // A login in the URL is never sent, and errors would show it.
    url: url
      .replace(/\/\/[^/]*@/, '//')
      .replace(/\/+$/, '')
      .replace(apiPaths[type] ?? '', ''),
    authorization: authorizationOf(options),
    tls:
      tls === undefined
        ? null
        : {
            ca: tls.caFile === undefined ? null : readSecret(tls.caFile),
            serverName: tls.serverName ?? null,
          },
  };
}

export function createExternalDaemon(deps: ExternalDeps): Daemon {
  const { adapter, options, clock } = deps;
  const { type, title } = adapter;
  const prober = createDaemonProber(
    adapter,
    () => null,
    () => clock.wallMs(),
    deps.onFailure,
  );
  const nowMs = (): Ms => clock.now().monoMs;
  /** Before the first probe it counts as neither running nor stopped. */
  let state: DaemonState = 'starting';
  let answeredMs = nowMs();
  let broken: string | null = null;
  let lastFailure: Supervision['lastFailure'] = null;
  let stopProbes: Cancel | undefined;

  function endpoint(): Endpoint | null {
    try {
      broken = null;
      return externalEndpoint(type, options);
    } catch (thrown) {
      broken = errorText(thrown);
      return null;
    }
  }

  function setState(next: DaemonState, detail: string): void {
    if (next === state) return;
    if (next !== 'running') lastFailure = { cause: 'unresponsive', detail, atMs: nowMs() };
    state = next;
    deps.emit('daemon-external-state', { daemon: type, state: next, detail });
  }

  function recordProbe(answered: boolean): void {
    if (answered) {
      answeredMs = nowMs();
      setState('running', 'it answers');
      return;
    }
    const error = broken ?? prober.state().error ?? 'no answer';
    if (nowMs() - answeredMs < deps.silentMsMax) return;
    setState(error.includes('ECONNREFUSED') ? 'stopped' : 'unresponsive', error);
  }

  function probe(): void {
    const at = endpoint();
    if (at === null) recordProbe(false);
    else prober.probeInBackground(at, (finding) => recordProbe(finding !== null));
  }

  const view = (): DaemonView => {
    const seen = prober.state();
    return viewOf({
      adapter,
      mode: 'external',
      supervision: {
        desired: 'started',
        autoHeal: false,
        state,
        pid: null,
        adopted: false,
        restarts: 0,
        failures: 0,
        cooldownMsRemaining: 0,
        held: null,
        lastFailure,
        lastHealMs: null,
        steady: state === 'running',
        alertSinceMs: null,
        planned: null,
      },
      probeState: { ...seen, error: broken ?? seen.error },
      ports: {},
      url: options.url === undefined ? null : hideCredentials(options.url),
      folder: null,
      binary: null,
      unenforced: [],
      notes: [],
      remarks: deps.remarks?.() ?? [],
      wallOffsetMs: clock.wallMs() - nowMs(),
    });
  };

  const refuse = (): never => {
    throw new AgentError(
      'daemon-external',
      hideCredentials(`${title} at ${options.url} is external; the agent only monitors it`),
    );
  };

  return {
    type,
    output: null,
    view,
    endpoint,
    start: async () => {
      probe();
      stopProbes = startLoop(`probe-${type}`, deps.checkMs, probe);
    },
    stop: async () => {
      stopProbes?.();
      prober.forget();
    },
    check: async (timeoutMs) => {
      const at = endpoint();
      recordProbe(at !== null && (await prober.probe(at, timeoutMs)) !== null);
      return view();
    },
    look: async () => ({
      pids: (await findProcesses(adapter.matches)).map(({ pid }) => pid),
      running: state === 'running',
      socketExists: false,
    }),
    ask: async () => refuse(),
    setAutoHeal: async () => refuse(),
    suspend: () => undefined,
  };
}
