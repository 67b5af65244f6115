/**
 * The holder: a node's duties towards its own copies, as a step machine. This file wires its parts,
 * and decides what the node may say about the copies that it does not list.
 */
import { unreachable } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { HolderState, Unvouched } from '#base/wire/cluster/node-message.ts';
import { catalogQueryOf } from '../machine/catalog-calls.ts';
import { createRuntime, immediately } from '../machine/runtime.ts';
import type {
  HolderCalls,
  HolderContext,
  HolderEvent,
  HolderMachine,
  HolderOptions,
  HolderServices,
  HolderView,
} from './api.ts';
import { createDrops, type Drops } from './drops.ts';
import { createExceptions } from './exceptions.ts';
import { createGarbage } from './garbage.ts';
import { createLeases } from './leases.ts';
import { executeOrder } from './order-execution.ts';
import { createPinTracker } from './pin-tracker.ts';
import { createReporter } from './reporter.ts';
import { createScrub } from './scrub.ts';
import { createStoreWatch } from './store-watch.ts';
import { createAddedCopies } from './uncommitted-adds.ts';

export function createHolderMachine(view: HolderView, options: HolderOptions): HolderMachine {
  const { runtime, machineOf } = createRuntime<HolderCalls>();
  const context: HolderContext = { ...view, ...options, runtime, query: catalogQueryOf(runtime) };
  /** When the node last stopped vouching; null while it vouches. */
  let unvouchedSinceMs: Ms | null = null;
  /** When the work that lets the node vouch again last advanced; null if it has not. */
  let advancedMs: Ms | null = null;

  const added = createAddedCopies(options.limits.unsettledAdds);
  const garbage = createGarbage(context, { adopt: (pin) => leases.adopt(pin) });
  const exceptions = createExceptions(
    (cid, status) => reporter.exceptionChanged(cid, status),
    options.limits.exceptions,
  );
  const store = createStoreWatch(context, (isDown) => {
    // Copies may have changed unseen while the store was down.
    if (!isDown) tracker.rescan();
    reporter.hurry();
  });
  const leases = createLeases(context, {
    isDropping: (cid) => drops.isDropping(cid),
    isUnpinning: (cid) => drops.isUnpinning(cid),
    isReleased: (cid) => drops.isReleased(cid),
    recheck: (cids) => tracker.recheck(cids),
  });
  const drops: Drops = createDrops(context, {
    added,
    leases,
    onDropped: (cid) => {
      exceptions.remove(cid);
      garbage.dropped(cid);
    },
  });
  const tracker = createPinTracker(context, {
    exceptions,
    added,
    drops,
    leases,
    onVouched: () => reporter.hurry(),
  });
  const scrub = createScrub(context, { store, onUrgency: () => reporter.hurry(), onAdvanced });
  const reporter = createReporter(context, {
    exceptions,
    store,
    state,
    garbageForMs: garbage.forMs,
    leases,
    onReleased: (cids, sentMs) => {
      drops.release(cids, sentMs);
      if (!view.paused()) tracker.recheck(cids);
    },
  });

  function onAdvanced(): void {
    advancedMs = runtime.nowMs();
  }

  function state(): HolderState {
    const unvouched = (type: Unvouched['type']): Unvouched => {
      const nowMs = runtime.nowMs();
      unvouchedSinceMs ??= nowMs;
      const advanced = advancedMs !== null && { advancedAgoMs: nowMs - advancedMs };
      return { type, forMs: nowMs - unvouchedSinceMs, ...advanced };
    };
    const through = tracker.through();
    const upTo = scrub.readUpTo();
    const rehashed = through !== null && upTo !== null && { rehashed: { upTo, through } };
    if (store.isDown()) return unvouched('store-down');
    if (scrub.isUrgent()) return { ...unvouched('rehashing'), ...rehashed };
    if (through === null) return unvouched(tracker.hasOverflowed() ? 'overflow' : 'starting');
    unvouchedSinceMs = null;
    advancedMs = null;
    return { type: 'vouching', through, appliedIndex: view.appliedIndex() };
  }

  function onEvent(event: HolderEvent): void {
    switch (event.type) {
      case 'applied':
        if (event.isOfEdits) tracker.later();
        else tracker.hurry();
        break;
      case 'leader-changed':
        drops.revokeReleases();
        reporter.leaderChanged(event.waitMs ?? 0);
        break;
      case 'copy-changed':
        tracker.noticed(event.status);
        // After the store's table was rebuilt, every copy is hashed again as if it were fetched.
        if (event.status.state === 'pinned' && tracker.hasOverflowed()) onAdvanced();
        break;
      case 'damage':
        scrub.damaged();
        break;
      case 'rehash-advanced':
        if (scrub.isUrgent()) onAdvanced();
        break;
      case 'store-restarted':
        leases.reload();
        tracker.rescan();
        // Interrupted work may have left blocks behind.
        garbage.collectLater();
        break;
      case 'blocks-abandoned':
        garbage.collectLater();
        break;
      case 'store-link':
        store.linkChanged(event.isUp);
        break;
      case 'add-stored':
        for (const { cid, isNew } of event.roots) added.begin(cid, isNew);
        break;
      case 'add-ended':
        for (const cid of event.cids) added.end(cid, event.end);
        tracker.trigger();
        break;
      default:
        unreachable(event);
    }
  }

  const machine = machineOf<HolderServices, HolderEvent>({
    start: () => {
      for (const part of [leases, reporter, tracker, scrub, garbage]) part.start();
    },
    onEvent,
    onSuspended: drops.revokeReleases,
    services: {
      order: (order) => executeOrder(order, { runtime, tracker, drops, leases }),
      *verify({ cid }) {
        const { blocks } = yield* leases.keepDuring(cid, runtime.call('store.verify', { cid }));
        return { blocks };
      },
      prepare: leases.prepare,
      endUpload: (upload) => {
        leases.endUpload(upload);
        return immediately(null);
      },
      *collect() {
        if (view.paused()) throw new AgentError('conflict', 'the cluster is paused');
        yield* runtime.call('catalog.catchUp', null);
        yield* leases.judgeAll();
        yield* tracker.settled();
        return yield* garbage.collectNow();
      },
      scrub: ({ begins }) => immediately(scrub.demand(begins)),
    },
  });
  return { ...machine, usage: store.usage, scrub: scrub.progress };
}
