/**
 * The state machine that supervises one daemon (interface in api.ts).
 *
 * - The first failure after a healthy period is healed at once. Another failure within the
 *   cool-down waits for its end.
 * - A start that never became ready is retried with jittered backoff. After `failuresMax` failures
 *   in a row it is a crash loop, which is retried once per cool-down forever.
 * - While a dependency is down, the daemon is left alone and nothing counts as its failure.
 */
import { assert } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import {
  type Cause,
  isCold,
  type StartReason,
  type StopReason,
  type SuperviseAction,
  type SuperviseEvent,
  type SupervisePolicy,
  type SuperviseRecord,
  type Supervision,
  type SupervisorReport,
} from './api.ts';
import * as phases from './phase.ts';
import { createRetryBudget } from './retry-budget.ts';

export interface Supervisor {
  step(event: SuperviseEvent, nowMs: Ms): SuperviseAction[];
  view(nowMs: Ms): Supervision;
  record(): SuperviseRecord;
}

export function createSupervisor(
  policy: SupervisePolicy,
  restored: SuperviseRecord,
  prng: Prng,
): Supervisor {
  let { desired, autoHeal } = restored;
  const budget = createRetryBudget(policy, restored, prng);
  let phase: phases.Phase = { type: 'new' };
  let life = phases.noLife();
  let suspended: string | null = null;
  let missing: string | null = null;
  let staysDown = false;
  let ending = false;
  let tickedMs: Ms = Number.POSITIVE_INFINITY;
  let lastFailure: Supervision['lastFailure'] = null;
  let alertSinceMs: Ms | null = null;
  let planned: Supervision['planned'] = null;
  let actions: SuperviseAction[] = [];

  const report = (fact: SupervisorReport): void => {
    actions.push({ type: 'tell', fact });
  };
  /** Whether healing is enabled, regardless of dependencies. */
  const heals = (): boolean => desired === 'started' && autoHeal && suspended === null && !ending;
  const mayHeal = (): boolean => heals() && missing === null;
  const held = (): string | null =>
    suspended ?? (autoHeal ? missing && `waits for ${missing}` : 'auto-heal-off');

  function start(reason: StartReason, nowMs: Ms): void {
    if (missing !== null) {
      phase = { type: 'needing', reason };
      report({ type: 'daemon-waits', what: missing });
      return;
    }
    if (reason === 'heal' || reason === 'probe') budget.spend(nowMs);
    phase = { type: 'preparing' };
    actions.push({ type: 'start', reason });
    report({ type: 'daemon-starting', reason });
  }

  function stop(reason: StopReason, next: 'rest' | 'start' | 'failed', detail = ''): void {
    const { pid } = life;
    assert(pid !== null, 'only a process that is there is stopped');
    const healing = reason === 'unresponsive';
    const cause: Cause = healing ? (lastFailure?.cause ?? 'unresponsive') : 'not-ready';
    phase = { type: 'stopping', next, cause, detail, healing };
    actions.push({ type: 'stop', pid, reason });
    report({ type: 'daemon-stopped', pid, reason });
  }

  function alert(cause: Cause, detail: string, nowMs: Ms): void {
    if (alertSinceMs !== null) return;
    alertSinceMs = nowMs;
    report({ type: 'daemon-alert', cause, detail });
  }

  /** `healing`: the process was ended in order to be started again, and the waiting is over. */
  function failed(cause: Cause, detail: string, nowMs: Ms, healing = false): void {
    const { healthySinceMs, steady } = life;
    planned = null;
    rest();
    if (missing !== null) {
      start('heal', nowMs);
      return;
    }
    budget.failed(steady);
    lastFailure = { cause, detail, atMs: nowMs };
    const untilMs = healing ? nowMs : budget.dueAtMs(cause, healthySinceMs !== null, nowMs);
    const loop = budget.loops();
    const { failures } = budget.kept();
    phase = { type: 'waiting', untilMs, loop };
    const retryInMs = mayHeal() ? untilMs - nowMs : null;
    report({ type: 'daemon-failed', cause, detail, failures, retryInMs, held: held() });
    // A wait beyond the first short backoff means that healing did not help.
    const long = untilMs - nowMs > policy.backoffMsMin;
    if (loop || long || isCold(cause) || !mayHeal()) alert(cause, detail, nowMs);
  }

  function rest(): void {
    life = phases.noLife();
    phase = { type: 'stopped' };
  }

  function ready(nowMs: Ms): void {
    const { pid } = life;
    assert(pid !== null, 'who answers has a process');
    if (phase.type === 'starting')
      report({ type: 'daemon-ready', pid, afterMs: nowMs - phase.sinceMs });
    else report({ type: 'daemon-recovered', pid });
    phase = { type: 'running', answeredMs: nowMs };
    life.healthySinceMs = nowMs;
    planned = null;
    alertSinceMs = null;
  }

  function onFound(foundPid: number | null, nowMs: Ms): void {
    assert(phase.type === 'new', 'what was left behind is looked up once');
    phase = { type: 'stopped' };
    if (foundPid === null && desired === 'started') start('wanted', nowMs);
    if (foundPid === null) return;
    life = { ...life, pid: foundPid, adopted: true };
    report({ type: 'daemon-adopted', pid: foundPid });
    if (desired === 'stopped') stop('asked', 'rest');
    else phase = phases.startingAt(nowMs, policy.readyMsMax);
  }

  function onAsk(event: Extract<SuperviseEvent, { type: 'ask' }>, nowMs: Ms): void {
    const cools = phase.type === 'waiting' && heals() && !event.force;
    desired = event.what === 'stop' ? 'stopped' : 'started';
    if (event.what === 'stop') planned = null;
    // Only a forced request skips the cool-down.
    if (cools && event.what !== 'stop') return;
    if (event.what !== 'stop') {
      budget.forgive();
      alertSinceMs = null;
    }
    if (phase.type === 'preparing' || phase.type === 'new') return;
    if (phase.type === 'stopping') {
      phase.next = event.what === 'stop' ? 'rest' : 'start';
      return;
    }
    if (event.what === 'stop') {
      alertSinceMs = null;
      if (life.pid === null) rest();
      else stop('asked', 'rest');
      return;
    }
    if (life.pid === null) start('asked', nowMs);
    else if (event.what === 'restart' || event.force) restart(event.reason ?? null, nowMs);
  }

  function restart(reason: string | null, nowMs: Ms): void {
    if (phase.type === 'running') planned = { reason, untilMs: nowMs + policy.readyMsMax };
    stop('restart', 'start');
  }

  function onCauseGone(nowMs: Ms): void {
    if (phase.type === 'waiting') phase = { ...phase, untilMs: nowMs };
  }

  function onSpawned(spawnedPid: number, nowMs: Ms): void {
    assert(phase.type === 'preparing', 'a process is announced after a start');
    life.pid = spawnedPid;
    phase = phases.startingAt(nowMs, policy.readyMsMax);
    // A stop or shutdown arrived while the start was being prepared.
    if (ending) stop('shutdown', 'rest');
    else if (desired === 'stopped') stop('asked', 'rest');
  }

  function onGone({ cause, detail }: { cause: Cause; detail: string }, nowMs: Ms): void {
    if (ending || desired === 'stopped') rest();
    else failed(cause, detail, nowMs);
  }

  function onExited(event: Extract<SuperviseEvent, { type: 'exited' }>, nowMs: Ms): void {
    if (event.pid !== life.pid) return;
    if (phase.type !== 'stopping') {
      onGone(event, nowMs);
      return;
    }
    const { next, cause, detail, healing } = phase;
    if (next === 'failed') {
      failed(cause, detail, nowMs, healing);
      return;
    }
    rest();
    if (next === 'start' && desired === 'started' && !ending)
      start(planned?.reason ? 'planned' : 'asked', nowMs);
  }

  function onChecked(event: Extract<SuperviseEvent, { type: 'checked' }>, nowMs: Ms): void {
    if (event.pid !== life.pid) return;
    life.limitHit = event.answer === 'silent' ? (event.limit ?? null) : null;
    if (event.answer === 'silent' && phase.type !== 'starting') return;
    if (phase.type === 'running') {
      phase.answeredMs = nowMs;
      return;
    }
    if (phase.type !== 'starting' && phase.type !== 'unresponsive') return;
    if (phase.type === 'unresponsive' || event.answer === 'ready') {
      ready(nowMs);
      return;
    }
    if (event.progress === null || event.progress === phase.progress) return;
    phase.progress = event.progress;
    phase.deadlineMs = nowMs + policy.readyMsMax;
    phase.late = false;
  }

  function hangs(silentMs: Ms, cause: Cause, detail: string, nowMs: Ms): void {
    const { pid } = life;
    assert(pid !== null, 'who hangs has a process');
    lastFailure = { cause, detail, atMs: nowMs };
    report({ type: 'daemon-unresponsive', pid, silentMs, cause });
  }

  function tickRunning(answeredMs: Ms, nowMs: Ms): void {
    const { healthySinceMs, limitHit } = life;
    assert(healthySinceMs !== null, 'who runs was ready');
    const silentMs = nowMs - answeredMs;
    if (silentMs <= policy.silentMsMax) {
      if (life.steady || answeredMs - healthySinceMs < policy.successMs) return;
      life.steady = true;
      budget.forgive();
      return;
    }
    const healAtMs = budget.healAtMs(nowMs);
    phase = { type: 'unresponsive', healAtMs };
    const cause = limitHit?.cause ?? 'unresponsive';
    const why = limitHit === null ? '' : `; ${limitHit.detail}`;
    const detail = `no answer for ${Math.round(silentMs)} ms${why}`;
    hangs(silentMs, cause, detail, nowMs);
    if (healAtMs > nowMs || !mayHeal()) alert(cause, detail, nowMs);
  }

  /** Handles a missed start deadline. If healing is not allowed, the daemon is only reported. */
  function tickLate(starting: phases.Starting, nowMs: Ms): void {
    const tookMs = nowMs - starting.sinceMs;
    const detail = `not ready within ${Math.round(tookMs)} ms`;
    if (mayHeal()) stop('not-ready', 'failed', detail);
    else if (!starting.late) {
      starting.late = true;
      hangs(tookMs, 'not-ready', detail, nowMs);
      alert('not-ready', detail, nowMs);
    }
  }

  function onTick(nowMs: Ms): void {
    const lacks = missing !== null;
    phases.excuse(phase, { sinceTickMs: nowMs - tickedMs, nowMs, lacks }, policy);
    tickedMs = nowMs;
    if (staysDown && life.pid !== null && phase.type !== 'stopping') stop('shutdown', 'start');
    if (lacks) return;
    const mayStart = mayHeal() && budget.affordable(nowMs);
    if (phase.type === 'needing' && (mayStart || phase.reason !== 'heal'))
      start(phase.reason, nowMs);
    if (phase.type === 'running') tickRunning(phase.answeredMs, nowMs);
    if (phase.type === 'waiting' && nowMs >= phase.untilMs && mayStart)
      start(phase.loop ? 'probe' : 'heal', nowMs);
    else if (phase.type === 'starting' && nowMs >= phase.deadlineMs) tickLate(phase, nowMs);
    else if (phase.type === 'unresponsive' && nowMs >= phase.healAtMs && mayStart)
      stop('unresponsive', 'failed', lastFailure?.detail ?? 'no answer');
  }

  function onMissing({ what, stops = false }: Extract<SuperviseEvent, { type: 'missing' }>): void {
    missing = what;
    staysDown = stops && what !== null;
  }

  function onShutdown(): void {
    ending = true;
    if (phase.type === 'preparing') return;
    if (phase.type === 'stopping') phase.next = 'rest';
    else if (life.pid !== null) stop('shutdown', 'rest');
    else rest();
  }

  function react(event: SuperviseEvent, nowMs: Ms): void {
    if (event.type === 'found') onFound(event.pid, nowMs);
    else if (event.type === 'ask') onAsk(event, nowMs);
    else if (event.type === 'spawned') onSpawned(event.pid, nowMs);
    else if (event.type === 'start-failed') onGone(event, nowMs);
    else if (event.type === 'exited') onExited(event, nowMs);
    else if (event.type === 'checked') onChecked(event, nowMs);
    else if (event.type === 'cause-gone') onCauseGone(nowMs);
    else if (event.type === 'auto-heal') autoHeal = event.on;
    else if (event.type === 'missing') onMissing(event);
    else if (event.type === 'suspend') suspended = event.reason;
    else if (event.type === 'shutdown') onShutdown();
    else onTick(nowMs);
  }

  return {
    step: (event, nowMs) => {
      actions = [];
      react(event, nowMs);
      return actions;
    },
    view: (nowMs) => ({
      desired,
      autoHeal,
      lastFailure,
      alertSinceMs,
      planned: planned !== null && nowMs < planned.untilMs ? planned : null,
      pid: life.pid,
      adopted: life.adopted,
      steady: life.steady,
      ...budget.kept(),
      state: staysDown && life.pid === null ? 'stopped' : phases.stateOf(phase, heals()),
      cooldownMsRemaining: phases.remainingMs(phase, heals(), nowMs),
      held: held(),
    }),
    record: () => ({ desired, autoHeal, ...budget.kept() }),
  };
}
