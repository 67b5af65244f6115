/**
 * Adds to the content service what only a store in kubo needs: making and removing our pins, the
 * audit, the measurement of free space, and the state of the copies while kubo is down. They are
 * then reported as unavailable, and the table is left as it is.
 */

import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';
import type { PinStatus } from './api.ts';
import type { KuboStorage } from './copies/kubo/kubo-storage.ts';
import type { PinRunner } from './copies/pin-runner.ts';
import { pinPages } from './copies/pin-table.ts';
import { cidText, parseCid } from './ipld/cid-text.ts';
import type { ContentService } from './service-api.ts';
import type { KuboApi } from './stores/kubo/kubo-api.ts';
import { collectedError } from './stores/kubo/kubo-blocks.ts';
import { auditMsDefault, type KuboLink, type KuboOptions } from './stores/kubo/kubo-link.ts';

/** The pause after an audit is at least this multiple of its duration. */
const pauseFactor = 20;
const roundMs: Ms = 2000;
/** How long a service that has started may replay old changes, which can remove pins in kubo. */
const replayMs: Ms = 60_000;
/** Collections are this many audits apart, so that each covers many removals. */
const auditsPerSweep = 6;

export interface KuboServiceDeps {
  readonly kubo: KuboApi;
  readonly storage: KuboStorage;
  readonly runner: Pick<PinRunner, 'exclusively' | 'hurry' | 'pin'>;
  readonly onPinChange: (status: PinStatus) => void;
  readonly onFailure: (error: unknown) => void;
}

export function withKubo(
  service: ContentService,
  deps: KuboServiceDeps,
  { auditMs = auditMsDefault }: KuboOptions,
): ContentService {
  const { kubo, storage, runner } = deps;
  const { table, keeper, onVanished, onFailure } = storage;
  let changedMs = Date.now();
  let changes = 0;
  let auditAtMs = 0;
  /** Until then, audits don't rest for the number of pins. */
  let alertUntilMs = 0;
  /** The copies that lacked our own pin at the last audit. */
  let exposed: readonly CidText[] = [];
  const sweepsApartMs = auditsPerSweep * auditMs;

  function shown(status: PinStatus): PinStatus {
    const link = kubo.link();
    if (link.state === 'up' || status.state !== 'pinned') return status;
    const lastError = `unavailable: ${link.why}`;
    return { ...status, state: 'unavailable', sinceMs: changedMs, lastError };
  }

  /** Reports every copy again, unless kubo's state changes once more meanwhile. */
  async function reportAll(): Promise<void> {
    changes += 1;
    const mine = changes;
    for (const page of pinPages(table)) {
      for (const status of page) if (status.state === 'pinned') deps.onPinChange(shown(status));
      await new Promise(setImmediate);
      if (mine !== changes) return;
    }
  }

  const onStray = (cid: CidText): Promise<void> =>
    runner.exclusively(cid, async () => {
      if (await keeper.isKept(parseCid(cid, 'cid'))) runner.pin([cid]);
    });

  const unpinIfRemoved = (cid: CidText): Promise<void> =>
    runner.exclusively(cid, async () => {
      if (table.find(cid) === null) await keeper.unpin(parseCid(cid, 'cid'));
    });

  /** kubo walks each copy, which may take hours in all. One that fails holds up no other. */
  async function secureExposed(): Promise<undefined> {
    const cids = exposed;
    exposed = [];
    let failure: unknown;
    for (const cid of cids) {
      if (kubo.link().state !== 'up') return;
      await storage.secure(cid).catch((thrown: unknown) => {
        failure ??= thrown;
      });
      if (table.find(cid) === null) await unpinIfRemoved(cid);
    }
    if (failure !== undefined) throw failure;
  }

  /** Blocks that no pin protects may disappear at any moment, so they prove nothing. */
  async function whileKept<T>(cid: CidText, work: () => Promise<T>): Promise<T> {
    const root = parseCid(cid, 'cid');
    const result = await work();
    if (!(await keeper.isKept(root))) {
      onVanished(cidText(root));
      throw new AgentError('not-found', `the pin of ${cid} vanished from kubo`);
    }
    if (table.find(cidText(root))?.state === 'pinned') return result;
    throw new AgentError('not-found', `${cid} was removed or found damaged while it was read`);
  }

  /** An add has written every block that it reads, so one that is not found was collected. */
  function explainLoss(thrown: unknown): never {
    const isLoss = thrown instanceof AgentError && thrown.code === 'not-found';
    throw isLoss ? collectedError(thrown.message) : thrown;
  }

  const securing = createReconcileLoop({
    name: 'pin-exposed-copies',
    periodMs: auditMs,
    sleeps: () => true,
    run: secureExposed,
    onFailure,
  });
  const rounds = createReconcileLoop({
    name: 'audit-kubo-pins',
    periodMs: Math.min(roundMs, auditMs),
    run: async () => {
      if (kubo.link().state !== 'up') return;
      await storage.measure();
      const begunMs = performance.now();
      if (begunMs < auditAtMs) return;
      auditAtMs = begunMs + auditMs;
      const { listed, isClean, ...found } = await storage.audit(onStray);
      exposed = found.exposed;
      if (exposed.length > 0) securing.trigger();
      const pauseMs = pauseFactor * (performance.now() - begunMs);
      const restMs = isClean && begunMs >= alertUntilMs ? restAfterListing(listed) : 0;
      auditAtMs = Math.max(auditAtMs, begunMs + Math.max(pauseMs, restMs));
    },
    onFailure,
  });
  const sweeps = createReconcileLoop({
    name: 'collect-kubo-garbage',
    periodMs: auditMs,
    run: () => storage.sweep(sweepsApartMs).then(() => undefined),
    onFailure,
  });
  securing.start();
  rounds.start();
  sweeps.start();

  function setKubo(link: KuboLink): void {
    const before = kubo.link();
    const wasUp = before.state === 'up';
    service.setKubo(link);
    if (link.state === 'up' && (!wasUp || link.servicePid !== before.servicePid)) {
      alertUntilMs = performance.now() + replayMs;
      auditAtMs = 0;
    }
    if (wasUp === (link.state === 'up')) return;
    changedMs = Date.now();
    reportAll().catch(deps.onFailure);
    storage.writes.reset();
    if (wasUp) return;
    rounds.trigger();
    runner.hurry();
  }

  return {
    ...service,
    setKubo,
    add: (...how) => service.add(...how).catch(explainLoss),
    addSmall: (...how) => service.addSmall(...how).catch(explainLoss),
    addCar: (...how) => service.addCar(...how).catch(explainLoss),
    prepare: async (dag) => {
      kubo.assertUp();
      return shown(await service.prepare(dag));
    },
    unpin: async (cid) => {
      const root = parseCid(cid, 'cid');
      kubo.assertUp();
      // After a crash between the two steps, the audit enters the pin again.
      await service.unpin(cid);
      await unpinIfRemoved(cidText(root));
    },
    pins: (after, limit) => service.pins(after, limit).map(shown),
    pinsOf: (cids) => service.pinsOf(cids).map(shown),
    prove: (cid, ...rest) => whileKept(cid, () => service.prove(cid, ...rest)),
    challenge: (cid, ...rest) => whileKept(cid, () => service.challenge(cid, ...rest)),
    verify: (cid, pass) => whileKept(cid, () => service.verify(cid, pass)),
    collectGarbage: async (spared = []) => {
      // Without kubo, the blocks of unfinished and spared pins can't be listed.
      if (kubo.link().state !== 'up') return { blocks: 0, bytes: 0 };
      storage.beginCount();
      const collected = await service.collectGarbage(spared);
      await storage.reclaim(spared.length === 0 ? 0 : sweepsApartMs);
      return collected;
    },
    usage: () => {
      const isKnown = kubo.link().state === 'up' && storage.isMeasured();
      return { ...service.usage(), ...(!isKnown && { isRoomUnknown: true }) };
    },
    reclaim: storage.sweepNow,
    stop: async () => {
      changes += 1;
      kubo.setLink({ state: 'down', why: 'content is stopping' });
      await Promise.all([rounds.stop(), securing.stop(), sweeps.stop()]);
      await service.stop();
    },
  };
}
