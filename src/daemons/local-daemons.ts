/**
 * Creates this node's daemons, starts and stops them in dependency order, keeps their ports apart
 * and forwards their events. Each daemon is supervised independently, so one that hangs or fails
 * blocks neither the others nor the agent.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { type Role, rightsOf } from '#base/wire/cluster/member.ts';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { type AdapterDeps, adapterFactories } from './adapters.ts';
import type { Daemon, DaemonView, Problem, Remarks } from './api.ts';
import type { Endpoint } from './daemon-client.ts';
import { type ConfigFile, followEditedOptions } from './edited-options.ts';
import { createExternalDaemon } from './external-daemon.ts';
import { createKuboWrites } from './kubo/kubo-writes.ts';
import { createManagedDaemon } from './managed-daemon.ts';
import { createOffDaemon } from './off-daemon.ts';
import type { DaemonMode, DaemonOptions, DaemonsConfig } from './options.ts';
import type { SupervisePolicy } from './supervise/api.ts';
import { type DaemonTimeouts, timeoutsOf } from './timeouts.ts';
import { createTimings } from './timings.ts';

/** An idle engine makes no calls, so the times of its last ones expire. */
const callsLastMs: Ms = 60_000;

export interface DaemonsDeps {
  readonly config: { readonly daemons: DaemonsConfig; readonly workersMayLead: boolean };
  readonly configFile?: ConfigFile | undefined;
  /** Makes `auth: none` the default of the managed daemons. */
  readonly keepsOpen?: boolean | undefined;
  readonly adapters: AdapterDeps;
  readonly clock: Clock;
  readonly dataFolder: string;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Daemons {
  /** Every kind, in the order in which they start. */
  views(): DaemonView[];
  /** Throws `not-found` for an unknown daemon type. */
  one(type: string): Daemon;
  /** Replaces what this daemon's view shows beside the result of its probe. */
  remark(type: DaemonType, remarks: Remarks): void;
  /** Replaces the problems that the health monitor has found with this daemon. */
  judge(type: DaemonType, problems: readonly Problem[]): void;
  /** Takes the time of one of the content engine's calls to kubo. */
  noteCall(ms: Ms): void;
  /** Takes the disk error with which kubo has failed a pin, or null once it pins again. */
  notePin(error: string | null): void;
  start(): Promise<void>;
  /** Stops the managed daemons, dependents first. With `leave`, the next agent adopts them. */
  stop(options: { readonly leave: boolean }): Promise<void>;
  /** Suspends healing while the node is paused or draining. `null` resumes it. */
  suspend(reason: string | null): void;
  /** Keeps the managed daemons stopped while this node is removed from its cluster. */
  keepStopped(isRemoved: boolean): void;
}

export function supervisionPolicyOf(
  { coolDownMs, unresponsiveMs, checkMs }: DaemonsConfig,
  { silentMs, readyMs }: DaemonTimeouts,
): SupervisePolicy {
  return {
    coolDownMs,
    successMs: Math.min(30_000, coolDownMs),
    readyMsMax: readyMs,
    // A daemon answers only when probed, so allow at least three probe intervals.
    silentMsMax: Math.max(unresponsiveMs, silentMs, 3 * checkMs),
    backoffMsMin: 500,
    backoffMsMax: Math.min(30_000, coolDownMs),
    failuresMax: 4,
    startsMax: 5,
  };
}

/**
 * Resolves `mode: by-role`. A node that may lead runs ipfs-cluster-service, because peers trust
 * only the services of such nodes. Other nodes run a follower. A witness stores no content and runs
 * neither.
 */
export function modeOfRole(
  type: DaemonType,
  mode: DaemonMode,
  node: { readonly role: Role; readonly workersMayLead: boolean },
): Exclude<DaemonMode, 'by-role'> {
  if (mode !== 'by-role') return mode;
  const { leads } = rightsOf(node.role, node.workersMayLead);
  const follows = !leads && node.role !== 'witness';
  return (type === 'ipfs_cluster_service' ? leads : follows) ? 'managed' : 'off';
}

export function createDaemons(deps: DaemonsDeps): Daemons {
  const { config, clock } = deps;
  const prng = createPrng(randomInt(2 ** 48 - 1));
  const ports = new Map<DaemonType, () => Readonly<Record<string, number>>>();
  const needs = new Map<DaemonType, readonly DaemonType[]>();
  const remarks = new Map<DaemonType, readonly Remarks[]>();
  const verdicts = new Map<DaemonType, readonly Problem[]>();
  const nextOptionsOf = followEditedOptions(config.daemons, deps.configFile);
  const kuboWrites = createKuboWrites();
  const kuboCalls = createTimings(callsLastMs);
  const kuboEndpoint = (): Endpoint | null => one('ipfs').endpoint();
  const withDefaults = (options: DaemonOptions): DaemonOptions =>
    deps.keepsOpen ? { ...options, auth: options.auth ?? 'none' } : options;
  let isKeptStopped = false;

  function make(type: DaemonType): Daemon {
    const options = config.daemons[type] ?? {};
    const node = { role: deps.adapters.role, workersMayLead: config.workersMayLead };
    const mode = modeOfRole(type, options.mode ?? 'off', node);
    const adapter = adapterFactories[type]({
      ...deps.adapters,
      kuboWrites,
      kuboCalls,
      kuboEndpoint,
    });
    if (mode === 'off') return createOffDaemon(type, adapter);
    const common = {
      adapter,
      options,
      clock,
      checkMs: config.daemons.checkMs,
      remarks: () => [...(remarks.get(type) ?? []), { problems: verdicts.get(type) ?? [] }],
      emit: deps.event,
      onFailure: deps.onFailure,
    };
    if (mode === 'external')
      return createExternalDaemon({ ...common, silentMsMax: config.daemons.unresponsiveMs });
    const managed = createManagedDaemon({
      ...common,
      options: withDefaults(options),
      nextOptions: async () => {
        const next = await nextOptionsOf(type);
        return { ...next, options: withDefaults(next.options) };
      },
      runFolder: join(deps.dataFolder, 'daemons', type),
      policy: supervisionPolicyOf(config.daemons, timeoutsOf(adapter)),
      prng: prng.fork(),
      endpointOf: (other) => one(other).endpoint(),
      peerIdOf: (other) => {
        const { state, checkError, finding } = one(other).view();
        const peerId = state === 'running' && checkError === null && finding?.facts.peer_id;
        return typeof peerId === 'string' ? peerId : null;
      },
      missing: () => missingOf(adapter.needs),
      isKeptStopped: () => isKeptStopped,
      claimed: (port) =>
        [...ports].some(([other, of]) => other !== type && Object.values(of()).includes(port)),
    });
    ports.set(type, managed.ports);
    needs.set(type, adapter.needs);
    return managed;
  }

  /** Returns the title of the first dependency that is down. Those that are off are ignored. */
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
    remark: (type, given) => void remarks.set(type, [given]),
    judge: (type, problems) => void verdicts.set(type, problems),
    notePin: kuboWrites.note,
    noteCall: kuboCalls.note,
    start: () => {
      starting ??= startAll();
      return starting;
    },
    stop: async (options) => {
      if (starting === null) return;
      // Wait for adoption, so that processes left by an earlier agent are stopped too.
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
    keepStopped: (isRemoved) => {
      isKeptStopped = isRemoved;
    },
    suspend: (reason) => {
      for (const daemon of daemons) daemon.suspend(reason);
    },
  };
}
