/**
 * The daemons of this node as a whole: which there are, in which order they start and stop, who may
 * have which port, and what of them is told as events. Each looks after itself; one that hangs or
 * fails holds up neither the others nor the agent.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { Clock } from '../base/clock.ts';
import { AgentError } from '../base/error.ts';
import { createPrng } from '../base/prng.ts';
import type { EmitEvent } from '../wire/event.ts';
import { type AdapterDeps, adapterFor } from './adapters.ts';
import { type Daemon, type DaemonType, type DaemonView, daemonTypes } from './api.ts';
import { createExternalDaemon } from './external-daemon.ts';
import { createManagedDaemon } from './managed-daemon.ts';
import { createOffDaemon } from './off-daemon.ts';
import type { DaemonsConfig } from './options.ts';
import { modeOfRole } from './role-mode.ts';
import type { SupervisePolicy } from './supervise/api.ts';
import { type DaemonTimeouts, timeoutsOf } from './timeouts.ts';

export interface DaemonsDeps {
  readonly config: { readonly daemons: DaemonsConfig; readonly workersMayLead: boolean };
  readonly adapters: AdapterDeps;
  readonly clock: Clock;
  readonly dataFolder: string;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Daemons {
  /** Every kind, in the order in which they start. */
  views(): DaemonView[];
  /** Throws `not-found` for a kind that there is none of. */
  one(type: string): Daemon;
  start(): Promise<void>;
  /** Ends exactly ours, the dependent ones first; `leave`: the next agent takes them over. */
  stop(options: { readonly leave: boolean }): Promise<void>;
  /** Paused or draining: the reason; null: over. */
  suspend(reason: string | null): void;
}

export function policyOf(
  { coolDownMs, unresponsiveMs, checkMs }: DaemonsConfig,
  { silentMs, readyMs }: DaemonTimeouts,
): SupervisePolicy {
  return {
    coolDownMs,
    successMs: Math.min(30_000, coolDownMs),
    readyMsMax: readyMs,
    // It is only heard when it is asked.
    silentMsMax: Math.max(unresponsiveMs, silentMs, 3 * checkMs),
    backoffMsMin: 500,
    backoffMsMax: Math.min(30_000, coolDownMs),
    failuresMax: 4,
    startsMax: 5,
  };
}

export function createDaemons(deps: DaemonsDeps): Daemons {
  const { config, clock } = deps;
  const prng = createPrng(randomInt(2 ** 48 - 1));
  const ports = new Map<DaemonType, () => Readonly<Record<string, number>>>();
  const needs = new Map<DaemonType, readonly DaemonType[]>();

  function make(type: DaemonType): Daemon {
    const options = config.daemons[type] ?? {};
    const standing = { role: deps.adapters.role, workersMayLead: config.workersMayLead };
    const mode = modeOfRole(type, options.mode ?? 'off', standing);
    const adapter = adapterFor(type, mode, deps.adapters);
    if (adapter === null || mode === 'off') return createOffDaemon(type, adapter);
    const common = {
      adapter,
      options,
      clock,
      checkMs: config.daemons.checkMs,
      tell: deps.event,
      onFailure: deps.onFailure,
    };
    if (mode === 'external')
      return createExternalDaemon({ ...common, silentMsMax: config.daemons.unresponsiveMs });
    const managed = createManagedDaemon({
      ...common,
      runFolder: join(deps.dataFolder, 'daemons', type),
      policy: policyOf(config.daemons, timeoutsOf(adapter)),
      prng: prng.fork(),
      endpointOf: (other) => one(other).endpoint(),
      peerIdOf: (other) => {
        const { state, checkError, finding } = one(other).view();
        const peerId = state === 'running' && checkError === null && finding?.facts.peer_id;
        return typeof peerId === 'string' ? peerId : null;
      },
      missing: () => missingOf(adapter.needs),
      claimed: (port) =>
        [...ports].some(([other, of]) => other !== type && Object.values(of()).includes(port)),
    });
    ports.set(type, managed.ports);
    needs.set(type, adapter.needs);
    return managed;
  }

  /** The first of them that does not answer now; one that is off is nobody's to wait for. */
  function missingOf(types: readonly DaemonType[]): string | null {
    const views = types.map((type) => one(type).view());
    const isThere = ({ mode, state, checkError }: DaemonView): boolean =>
      mode === 'off' || (state === 'running' && checkError === null);
    return views.find((view) => !isThere(view))?.title ?? null;
  }

  function one(type: string): Daemon {
    const found = daemons.find((daemon) => daemon.type === type);
    if (found === undefined)
      throw new AgentError(
        'not-found',
        `daemon type: got '${type}'. It takes ${daemonTypes.join(', ')}`,
      );
    return found;
  }

  const daemons: readonly Daemon[] = daemonTypes.map(make);
  let starting: Promise<void> | null = null;

  async function startAll(): Promise<void> {
    for (const daemon of daemons)
      await daemon
        .start()
        .catch((error: unknown) => deps.onFailure(`${daemon.type} was not started`, error));
  }

  return {
    views: () => daemons.map((daemon) => daemon.view()),
    one,
    start: () => {
      starting ??= startAll();
      return starting;
    },
    stop: async (options) => {
      if (starting === null) return;
      // Only then is known what an earlier agent has left running, which is to end as well.
      if (!options.leave) await starting;
      const stops = new Map<DaemonType, Promise<void>>();
      for (const daemon of [...daemons].reverse()) {
        const dependent = [...stops.keys()].filter((one) => needs.get(one)?.includes(daemon.type));
        const stop = Promise.all(dependent.map((one) => stops.get(one)))
          .then(() => daemon.stop(options))
          .catch((error: unknown) => deps.onFailure(`${daemon.type} was not stopped`, error));
        stops.set(daemon.type, stop);
      }
      await Promise.all(stops.values());
    },
    suspend: (reason) => {
      for (const daemon of daemons) daemon.suspend(reason);
    },
  };
}
