/**
 * One simulated machine and its process: the real consensus core and catalog, driven as the agent
 * drives them, over a clock, disk and network that may fail. It reports to an observer, which holds
 * all checks. A stopped or suspended process keeps its connections, and its input is queued.
 */
import { present } from '#base/assert.ts';
import type { LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import {
  decodeMessage,
  encodeMessage,
  type Message,
} from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Consensus, Event, Ready } from '#cluster/consensus/api.ts';
import { createConsensus } from '#cluster/consensus/consensus.ts';
import { createNodeMaintenance } from './node-maintenance.ts';
import type { SimNode, SimNodeDeps, SimNodeOptions } from './sim-node-api.ts';

/**
 * One message in this many is encoded and decoded; the others are passed by reference. The number
 * is prime, so that periodic traffic is sampled evenly.
 */
const messagesPerEncoded = 127;

export function createSimNode(deps: SimNodeDeps, options: SimNodeOptions): SimNode {
  const { queue, prng, clock, disk, catalog, observer } = deps;
  const { clusterId, epoch, certificate } = options;
  const id = certificate.peerId;
  let core: Consensus | null = null;
  /** True time at which the stop that lasts began. */
  let haltedMs: Ms | null = null;
  let earlierStopsMs: Ms = 0;
  let life = 0;
  let damage: string | null = null;
  let startedMs: Ms = 0;
  let lastLifeMs: Ms = 0;
  let awakeSinceMs: Ms = 0;
  let leads = false;
  let term: Term = 0;
  let waiting: Event[] = [];
  let toApply: Entry[] = [];
  let applying = false;
  let wakeAtMs = Number.POSITIVE_INFINITY;
  /** Instants for which a timer of this life is set; most are asked for again and again. */
  let timers = new Set<Ms>();
  let sent = 0;

  const now = (): Now => clock.now(queue.nowMs());
  const maintenance = createNodeMaintenance({
    id,
    queue,
    catalog,
    prng: prng.fork(),
    wallMs: () => clock.wallMs(queue.nowMs()),
    report: (facts) => enqueue({ type: 'local', facts }),
  });

  const node: SimNode = {
    number: options.number,
    id,
    clusterId,
    epoch,
    certificate,
    clock,
    disk,
    catalog,
    timing: undefined as never,
    bootstrap: false,
    applyMs: 0.2,
    applyStuck: false,
    freedMs: Number.NEGATIVE_INFINITY,
    troubled: false,
    admitted: false,
    state: () => (core === null ? 'absent' : haltedMs === null ? 'running' : 'stopped'),
    maintenance: maintenance.view,
    core: () => core,
    now,
    damage: () => damage,
    startedMs: () => startedMs,
    lastLifeMs: () => lastLifeMs,
    awakeSinceMs: () => awakeSinceMs,
    ranMs: () => (haltedMs ?? queue.nowMs()) - earlierStopsMs,
    leads: () => leads && core !== null,
    term: () => term,
    start,
    end,
    stop: () => {
      haltedMs ??= queue.nowMs();
    },
    resume,
    post,
    receive: (from, message) => {
      const shown = deps.certificateOf(from);
      if (shown !== null) post({ type: 'message', from, certificate: shown, message });
    },
    checkpoint: (keep) => {
      catalog.checkpoint();
      const index = catalog.checkpointIndex() - keep;
      if (index > 0) post({ type: 'compact', index });
    },
  };

  function start(): void {
    const opened = disk.open(epoch);
    damage = 'damage' in opened ? opened.damage : null;
    if ('damage' in opened) {
      observer.onDamage(node, opened.damage);
      return;
    }
    life += 1;
    haltedMs = null;
    waiting = [];
    toApply = [];
    applying = false;
    wakeAtMs = Number.POSITIVE_INFINITY;
    timers = new Set();
    startedMs = queue.nowMs();
    awakeSinceMs = startedMs;
    leads = false;
    clock.restart(startedMs);
    const { restored } = opened;
    // The value is unused, but without this draw every recorded seed would run differently.
    prng.hex(16);
    core = createConsensus({
      id: node.id,
      certificate: node.certificate,
      clusterId,
      epoch,
      timing: node.timing,
      prng: prng.fork(),
      bootstrap: node.bootstrap && restored.snapshot === null && restored.entries.length === 0,
      restored: { ...restored, appliedIndex: catalog.appliedIndex() },
      now: now(),
      ...(options.limits === undefined ? {} : { limits: options.limits }),
    });
    ({ term } = core.status(now()));
    observer.onStart(node);
    maintenance.onStart();
    post({ type: 'tick' });
  }

  function end(kind: 'kill' | 'power'): void {
    if (core === null) return;
    life += 1;
    lastLifeMs = queue.nowMs() - startedMs;
    core = null;
    waiting = [];
    toApply = [];
    applying = false;
    const left = disk.crash();
    if (kind === 'power') catalog.losePower();
    observer.onEnd(node, `${kind}; of the last batch: ${left}`);
  }

  function resume(): void {
    if (haltedMs === null) return;
    awakeSinceMs = queue.nowMs();
    earlierStopsMs += awakeSinceMs - haltedMs;
    haltedMs = null;
    if (core === null) return;
    const late = waiting;
    waiting = [];
    // A woken process sees its timers and its sockets in any order.
    if (prng.chance(0.5)) late.unshift({ type: 'tick' });
    else late.push({ type: 'tick' });
    for (const event of late) enqueue(event);
  }

  /** Injected local conditions are merged with those from the node's catalog. */
  function post(event: Event): void {
    if (event.type === 'local') enqueue({ type: 'local', facts: maintenance.merged(event.facts) });
    else enqueue(event);
  }

  function enqueue(event: Event): void {
    if (core === null) return;
    if (haltedMs !== null) {
      waiting.push(event);
      return;
    }
    observer.onStep(node, event);
    core.step(now(), event);
    drain(core);
    observer.afterStep(node);
    arm();
  }

  function drain(of: Consensus): void {
    const ready = of.ready();
    for (const { to, message } of ready.messages) send(to, message);
    for (const fact of ready.facts) {
      if (fact.type === 'state-changed') {
        leads = fact.state === 'leader';
        term = fact.term;
      }
      observer.onConsensusEvent(node, fact);
    }
    if (ready.persist.length > 0) persist(ready.persist);
    if (ready.apply.length > 0) {
      toApply.push(...ready.apply);
      applyLater();
    }
    for (const { ref, outcome } of ready.outcomes) observer.onOutcome(node, ref, outcome);
    for (const { ref, outcome } of ready.reads) observer.onRead(node, ref, outcome);
    for (const answer of ready.orders) observer.onOrder(node, answer);
    for (const want of ready.sendSnapshots) deps.onSnapshotWanted(want);
    if (ready.compactTo !== null) {
      const meta = of.snapshotMeta(ready.compactTo);
      if (meta !== null) disk.compact(meta);
    }
  }

  function send(to: PeerId, made: Message): void {
    sent += 1;
    const message = sent % messagesPerEncoded === 0 ? decodeMessage(encodeMessage(made)) : made;
    observer.onSend(node, to, message);
    deps.send(to, message);
  }

  function persist(jobs: Ready['persist']): void {
    const ofLife = life;
    for (const job of jobs) {
      const { hardState } = job;
      term = Math.max(term, (hardState?.before ?? hardState)?.term ?? 0);
      observer.onPersist(node, job);
    }
    disk.persist(jobs, (job) => {
      if (ofLife !== life) return;
      observer.onDurable(node, job);
      if (job.installSnapshot !== null) {
        if (toApply.length > 0) applyNow();
        deps.installSnapshot(job.installSnapshot.ref);
        observer.onInstalled(node, job.installSnapshot.meta.index);
        maintenance.onApplied(null);
      }
      post({ type: 'persisted', id: job.id });
    });
  }

  function applyLater(): void {
    if (applying || toApply.length === 0) return;
    applying = true;
    const ofLife = life;
    const attempt = (): void => {
      if (ofLife !== life) return;
      if (node.applyStuck || haltedMs !== null) {
        queue.in(20, attempt);
        return;
      }
      applying = false;
      if (toApply.length > 0) applyNow();
      applyLater();
    };
    queue.in(node.applyMs * prng.range(0.5, 1.5), attempt);
  }

  function applyNow(): void {
    const entries = toApply;
    toApply = [];
    const results = catalog.apply(entries);
    observer.onApplied(node, entries);
    maintenance.onApplied(entries);
    const index: LogIndex = present(entries.at(-1), 'an applied entry').index;
    post({ type: 'applied', index, results });
  }

  function arm(): void {
    if (core === null || haltedMs !== null) return;
    const due = clock.trueMsOf(core.nextWakeMs());
    if (due >= wakeAtMs) return;
    // Timers are late, never early.
    wakeAtMs = Math.max(due, queue.nowMs()) + 0.01;
    const ofLife = life;
    const atMs = wakeAtMs;
    if (timers.has(atMs)) return;
    timers.add(atMs);
    queue.at(atMs, () => {
      if (ofLife !== life) return;
      timers.delete(atMs);
      if (wakeAtMs !== atMs) return;
      wakeAtMs = Number.POSITIVE_INFINITY;
      wake();
    });
  }

  function wake(): void {
    if (core === null) return;
    if (haltedMs === null && now().monoMs < core.nextWakeMs()) arm();
    else if (haltedMs === null) post({ type: 'tick' });
  }

  return node;
}
