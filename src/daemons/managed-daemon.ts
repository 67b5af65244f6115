/**
 * Runs a daemon that the agent owns. It executes the actions of the state machine in `supervise/`
 * in order, and feeds it exits, probe results and ticks. It owns the process, its ports and its
 * records on disk.
 */

import { env } from 'node:process';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { daemonCauseText } from '#base/wording/daemon-text.ts';
import type { Daemon, DaemonAdapter, DaemonContext, DaemonView, Remarks } from './api.ts';
import { type BinaryChoice, findBinary } from './binaries.ts';
import { daemonFailureOf } from './cause.ts';
import type { Endpoint } from './daemon-client.ts';
import { createDaemonContext, daemonHome, homeDirOf } from './daemon-context.ts';
import type { NextOptions } from './edited-options.ts';
import { exitReason, howOf } from './exit-reason.ts';
import { watchGrowth } from './growth.ts';
import { rememberHome } from './known-home.ts';
import { limitHitBy } from './limits.ts';
import { createOutputLog } from './output-log.ts';
import { createPortReservations } from './port-reservations.ts';
import { createDaemonProber, withLimit } from './prober.ts';
import { diskWork, findProcesses, oomKills } from './proc.ts';
import { adoptProcess, type DaemonProcess, type ProcessEnd } from './process.ts';
import { watchStartConditions } from './start-conditions.ts';
import type { StartParts } from './start-process.ts';
import { isClosed, startProcess, wantedPorts } from './start-process.ts';
import type {
  SuperviseAction,
  SuperviseEvent,
  SupervisePolicy,
  SupervisorReport,
} from './supervise/api.ts';
import { createSupervisor } from './supervise/supervisor.ts';
import { createSupervisionFile } from './supervision-file.ts';
import { timeoutsOf, unansweredStopMs } from './timeouts.ts';
import { socketExists, viewOf } from './view.ts';

const tickMs = 200;
/** While the daemon runs, only its next probe is due. Two such ticks are just over a second. */
const restingTickMs = 505;
/** A starting daemon is probed more often, so that readiness is reported promptly. */
const startingCheckMs = 250;
const shutdownAskMs = 1500;
/** A stopping agent waits this much longer than the daemon's time from SIGTERM to SIGKILL. */
const stopExtraMs = 4500;
const tailLines = 40;
const adoptRetryMs = 1000;
/** How often a daemon's data is measured within the time that a start may take without progress. */
const measurementsPerStart = 20;

export interface ManagedDeps extends StartParts {
  readonly adapter: DaemonAdapter & BinaryChoice;
  readonly nextOptions?: () => Promise<NextOptions>;
  readonly policy: SupervisePolicy;
  readonly checkMs: Ms;
  readonly clock: Clock;
  readonly prng: Prng;
  /** Title of a daemon that this one needs and that does not answer now, or null. */
  readonly missing: () => string | null;
  /** While this is true, the daemon is stopped, and its desired state is kept. */
  readonly isKeptStopped?: () => boolean;
  readonly remarks?: () => readonly Remarks[];
  readonly emit: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface ManagedDaemon extends Daemon {
  readonly ports: () => Readonly<Record<string, number>>;
}

interface Watchers {
  stepped(): void;
  /** Resolves when `done` returns true or the timeout expires. */
  until(done: (view: DaemonView) => boolean, timeoutMs: Ms): Promise<void>;
}

/** Lets callers wait for a daemon to reach a state. It rechecks after every supervisor step. */
function createWatchers(view: () => DaemonView): Watchers {
  const watchers = new Set<() => void>();
  return {
    stepped: () => {
      for (const watcher of watchers) watcher();
    },
    until: async (done, timeoutMs) => {
      if (done(view())) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      const watcher = (): void => {
        if (done(view())) resolve();
      };
      watchers.add(watcher);
      const late = setTimeout(resolve, timeoutMs);
      await promise;
      clearTimeout(late);
      watchers.delete(watcher);
    },
  };
}

export function createManagedDaemon(deps: ManagedDeps): ManagedDaemon {
  const { adapter, runFolder, clock, policy } = deps;
  let { options } = deps;
  const { type, title } = adapter;
  const { stopMs, signalEveryMs } = timeoutsOf(adapter);
  const file = createSupervisionFile(runFolder, options.autoHeal ?? true, clock, (detail) =>
    deps.emit('daemon-not-stored', { daemon: type, detail }),
  );
  const supervisor = createSupervisor(policy, file.restored(), deps.prng);
  const output = createOutputLog(runFolder);
  const aborter = new AbortController();
  const watchers = createWatchers(() => view());
  let process: DaemonProcess | null = null;
  let context: DaemonContext | null = null;
  const prober = createDaemonProber(
    adapter,
    () => context,
    () => clock.wallMs(),
    deps.onFailure,
  );
  const folder = homeDirOf(options, runFolder);
  const binaries = (): readonly string[] => adapter.binariesFor?.(folder) ?? adapter.binaries;
  const { storedBytesIn } = adapter;
  const growth =
    storedBytesIn &&
    watchGrowth(() => storedBytesIn(folder), policy.readyMsMax / measurementsPerStart);
  const reservations = createPortReservations();
  const { nextOptions = async () => ({ options, withheld: [] }) } = deps;
  const conditions = watchStartConditions({
    options: () => options,
    next: nextOptions,
    folder,
    isClosed: () => isClosed(adapter, daemonHome(options, runFolder)),
    binary: ({ binary }) => findBinary(binaries(), binary, env),
    awaitedLock: () => {
      const { state, lastFailure } = supervisor.view(nowMs());
      const waits = state === 'cooling-down' || state === 'crash-loop';
      if (!waits || lastFailure?.cause !== 'repo-locked') return null;
      return adapter.lockFile?.({ folder, options }) ?? null;
    },
    onCauseGone: () => post({ type: 'cause-gone' }),
  });
  let ignored: readonly string[] = [];
  let oomBefore: number | null = null;
  let outputFrom = '0:0';
  let unenforced: readonly string[] = [];
  /** The resource limit that the process had reached at the last probe. */
  let limit: ReturnType<typeof limitHitBy> = null;
  let notes: readonly string[] = [];
  let timer: NodeJS.Timeout | null = null;
  let ending = false;
  let missing: string | null = null;
  let checkedMs = Number.NEGATIVE_INFINITY;
  let remembered: Promise<void> = Promise.resolve();

  const nowMs = (): Ms => clock.now().monoMs;
  const endpoint = (): Endpoint | null => (context === null ? null : adapter.endpoint(context));

  function emitReport(report: SupervisorReport): void {
    const { type: kind, ...data } = report;
    deps.emit(kind, { daemon: type, ...data });
    if (kind !== 'daemon-ready') return;
    noteIgnoredSettings();
    remembered = remembered
      .then(() => rememberHome(deps))
      .catch((thrown: unknown) => deps.onFailure(`${title}: its folder is not remembered`, thrown));
  }

  /** An adopted process with other options is restarted, and only then has the present settings. */
  function noteIgnoredSettings(): void {
    if (conditions.remarks().problems.length > 0) return;
    try {
      ignored = adapter.ignoredSettings?.(daemonHome(options, runFolder)) ?? [];
    } catch (thrown) {
      deps.onFailure(`${title}: its settings can't be read`, thrown);
    }
  }

  function post(event: SuperviseEvent): void {
    const actions = supervisor.step(event, nowMs());
    file.save(supervisor.record());
    for (const action of actions) execute(action);
    watchers.stepped();
  }

  function execute(action: SuperviseAction): void {
    if (action.type === 'tell') emitReport(action.fact);
    else if (action.type === 'start')
      start().catch((thrown: unknown) => {
        conditions.follow(null);
        post({ type: 'start-failed', ...daemonFailureOf(thrown) });
      });
    else
      end(action.reason).catch((thrown: unknown) =>
        deps.onFailure(`${title} could not be stopped`, thrown),
      );
  }

  async function start(): Promise<void> {
    outputFrom = (await output.tail(1)).cursor;
    oomBefore = oomKills();
    options = (await nextOptions()).options;
    const parts = { ...deps, options, adapter: { ...adapter, binaries: binaries() } };
    const started = await startProcess(parts, reservations, aborter.signal);
    context = started.context;
    unenforced = started.unenforced;
    for (const note of started.notes)
      if (!notes.includes(note)) deps.emit('daemon-port', { daemon: type, note });
    notes = started.notes;
    take(started.process);
    post({ type: 'spawned', pid: started.process.pid });
  }

  function take(taken: DaemonProcess): void {
    process = taken;
    conditions.follow(taken.note);
    checkedMs = Number.NEGATIVE_INFINITY;
    taken.ended
      .then((end) => onEnd(taken, end))
      .catch((thrown: unknown) =>
        deps.onFailure(`${title}: its exit could not be handled`, thrown),
      );
  }

  async function onEnd(taken: DaemonProcess, end: ProcessEnd): Promise<void> {
    // Surviving child processes would keep its ports and its folder locked.
    await taken
      .end(stopMs)
      .catch((thrown: unknown) => deps.onFailure(`${title} left processes behind`, thrown));
    const why = await exitReason({ adapter, output, outputFrom, oomBefore }, end).catch(
      (thrown: unknown) => {
        // The supervisor must learn of the exit even if the output is unreadable.
        deps.onFailure(`${title}: its last output can't be read`, thrown);
        return { cause: 'exited' as const, detail: howOf(end) };
      },
    );
    if (process === taken) process = null;
    conditions.follow(null);
    limit = null;
    prober.forget();
    post({ type: 'exited', pid: taken.pid, ...why });
  }

  /** Stops the process, first through its API if it supports that and still responds. */
  async function end(reason: string): Promise<void> {
    const ending = process;
    if (ending === null) return;
    if (adapter.noticeMs && view().plannedRestart) await wait(adapter.noticeMs);
    if (process !== ending) return;
    const silent = reason === 'unresponsive';
    // Another program may own the port, so use the API only if the last probe verified it.
    const { finding, error } = prober.state();
    const at = finding !== null && error === null ? endpoint() : null;
    if (adapter.shutdown !== null && !silent && at !== null) {
      const asked = adapter.shutdown(prober.client(at), AbortSignal.timeout(shutdownAskMs));
      await asked.catch((thrown: unknown) => {
        // A signal follows, so a failed shutdown request only produces an event.
        deps.emit('daemon-deaf', { daemon: type, detail: daemonFailureOf(thrown).detail });
      });
    }
    // An unresponsive daemon rarely exits gracefully, so it gets less time.
    const graceMs = silent ? stopMs / 4 : stopMs;
    // An adopted process may have answered an earlier agent.
    const neverAnswered = finding === null && !supervisor.view(nowMs()).adopted;
    const limitMs = neverAnswered ? unansweredStopMs : graceMs;
    await ending.end(Math.min(graceMs, limitMs), signalEveryMs);
  }

  function checkDependencies(): void {
    const stops = deps.isKeptStopped?.() ?? false;
    const what = stops ? 'this node to be a member again' : deps.missing();
    if (what !== missing) post({ type: 'missing', what, stops });
    missing = what;
  }

  function onTick(): void {
    checkDependencies();
    post({ type: 'tick' });
    void conditions.look(nowMs());
    const at = endpoint();
    const starting = supervisor.view(nowMs()).state === 'starting';
    const everyMs = starting ? Math.min(deps.checkMs, startingCheckMs) : deps.checkMs;
    if (process === null || at === null || nowMs() - checkedMs < everyMs) return;
    checkedMs = nowMs();
    const { pid } = process;
    prober.probeInBackground(at, (finding) => {
      const answer = finding === null ? 'silent' : finding.ready ? 'ready' : 'busy';
      limit = limitHitBy(pid, options.limits?.files ?? null);
      const work = (): string | null => diskWork(pid) ?? growth?.(nowMs()) ?? null;
      const progress = finding === null ? work() : finding.progress;
      post({ type: 'checked', pid, answer, progress, limit });
    });
  }

  async function takeOver(): Promise<void> {
    const { process: found, refused } = await adoptProcess(runFolder);
    const from = (await output.tail(tailLines)).cursor;
    const kills = oomKills();
    if (ending) return;
    if (refused !== null) deps.emit('daemon-refused', { daemon: type, detail: refused });
    if (found !== null) {
      const binary = found.note.argv[0] ?? '';
      context = createDaemonContext({ ...deps, binary, ports: found.note.ports });
      [outputFrom, oomBefore] = [from, kills];
      take(found);
    }
    checkDependencies();
    post({ type: 'found', pid: found?.pid ?? null });
    scheduleTick();
  }

  function scheduleTick(): void {
    const rests = supervisor.view(nowMs()).state === 'running' && deps.checkMs > restingTickMs;
    const tick = (): void => {
      scheduleTick();
      onTick();
    };
    timer = setTimeout(tick, rests ? restingTickMs : tickMs);
  }

  /** Retries a failed adoption (no free file descriptors), as an earlier daemon may be running. */
  async function begin(): Promise<void> {
    await takeOver().catch((thrown: unknown) => {
      deps.onFailure(`${title}: can't check for a process left by an earlier agent`, thrown);
      if (!ending) timer = setTimeout(begin, adoptRetryMs);
    });
  }

  const view = (): DaemonView =>
    viewOf({
      adapter,
      mode: 'managed',
      supervision: supervisor.view(nowMs()),
      probeState: withLimit(prober.state(), limit),
      ports: context?.ports ?? wantedPorts(adapter, daemonHome(options, runFolder)),
      url: endpoint()?.url ?? null,
      folder,
      binary: context?.binary ?? null,
      unenforced,
      notes: [...notes, ...ignored, ...file.unsaved()],
      remarks: [conditions.remarks(), ...(deps.remarks?.() ?? [])],
      wallOffsetMs: clock.wallMs() - nowMs(),
    });

  return {
    type,
    output,
    view,
    endpoint,
    ports: () => context?.ports ?? {},
    start: begin,
    stop: async ({ leave }) => {
      ending = true;
      if (!leave) post({ type: 'shutdown' });
      // Abort a start that still waits for other nodes, so that it does not delay the stop.
      aborter.abort();
      if (!leave) await watchers.until(({ state }) => state === 'stopped', stopMs + stopExtraMs);
      if (timer !== null) clearTimeout(timer);
      reservations.keep([]);
      prober.forget();
      await Promise.all([file.written(), remembered]);
    },
    check: async (timeoutMs) => {
      const at = endpoint();
      if (process !== null && at !== null) await prober.probe(at, timeoutMs);
      return view();
    },
    look: async () => {
      const pids = (await findProcesses(adapter.matches)).map(({ pid }) => pid);
      const running = process?.alive() ?? false;
      return {
        pids,
        running,
        socketExists: socketExists(adapter, folder, options),
      };
    },
    ask: async (what, { force, timeoutMs, reason }) => {
      const before = view();
      if (what !== 'stop' && !force && before.cooldownMsRemaining > 0 && before.pid === null)
        throw new AgentError(
          'cooling-down',
          `${title} failed (${daemonCauseText(before.lastFailure?.cause)}) and starts again in ` +
            `${Math.ceil(before.cooldownMsRemaining / 1000)} s; use --force to start it now`,
        );
      post({ type: 'ask', what, force, reason });
      const other = what === 'restart' || (what === 'start' && force);
      await watchers.until(({ state, pid }) => {
        if (what === 'stop') return state === 'stopped';
        if (state === 'cooling-down' || state === 'crash-loop') return true;
        return state === 'running' && !(other && pid === before.pid && pid !== null);
      }, timeoutMs);
      await file.written();
      return view();
    },
    setAutoHeal: async (on) => {
      post({ type: 'auto-heal', on });
      deps.emit('daemon-auto-heal', { daemon: type, on });
      await file.written();
      return view();
    },
    suspend: (reason) => post({ type: 'suspend', reason }),
  };
}
