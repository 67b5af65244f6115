/** Assembles the features that work with content, and runs their rounds. */
import type { Logger } from 'pino';
import { present } from '#base/assert.ts';
import type { LogIndex, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { NetworkService } from '#content/transfer/network/network-service.ts';
import { createBackups } from '#files/backup/feature.ts';
import { createS3 } from '#files/buckets/feature.ts';
import type { NameDeps } from '#files/names/api.ts';
import { createNames } from '#files/names/feature.ts';
import { createPins } from '#files/pins/feature.ts';
import type { Round } from '#files/pins/rounds.ts';
import { createAnnouncer } from '#files/publish/announcer.ts';
import { createPublishing } from '#files/publish/feature.ts';
import { watchPrivateKubo } from '#files/publish/private-kubo.ts';

export interface PinsetOptions {
  /** The trustless gateways that may be asked for IPNS records. */
  readonly gateways: readonly string[];
  /** What this node does on the IPFS network. `url` is `gateway.url`. @default nothing */
  readonly network?: {
    readonly service: NetworkService;
    readonly announce: boolean;
    readonly fetch: boolean;
    readonly url: string | null;
    readonly logger: Logger;
  };
  /** Whether kubo has left the public IPFS network without a line that says so. */
  readonly kuboWasPublic?: boolean;
  /**
   * Gets the loops' internal errors. Others count only if they last (base/system/loop-registry.ts).
   */
  readonly onBug: (what: string, error: unknown) => void;
}

export function createPinset(deps: NameDeps, options: PinsetOptions) {
  const { gateways, network, kuboWasPublic = false, onBug } = options;
  const stopped = new AbortController();
  let leads = true;
  const dht = network?.fetch ? network.service : null;
  const announcer = network?.announce
    ? createAnnouncer(deps, { ...network, url: present(network.url, 'gateway.url') }, Date.now)
    : null;
  const reporterOf =
    (name: string) =>
    (error: unknown): void => {
      const isBug = asAgentError(error).code === 'internal' && !stopped.signal.aborted;
      if (isBug) onBug(`the background work ${name} failed`, error);
    };

  function loopOf({ name, run: round, everyMs: periodMs, needsLead }: Round): ReconcileLoop {
    let restsAt: LogIndex | null = null;
    async function run(): Promise<Ms> {
      // On a follower this question would count as a read, and hurry its applies.
      const appliedIndex = leads && deps.leader().acting ? deps.freshness().appliedIndex : null;
      if (restsAt !== null && restsAt === appliedIndex) return 0;
      const begunMs = performance.now();
      if ((await round()) === 'rest') restsAt = appliedIndex;
      return Math.min(periodMs, performance.now() - begunMs);
    }
    const sleeps = (): boolean => needsLead === true && !leads;
    return createReconcileLoop({
      name,
      periodMs,
      apartMs: periodMs,
      run,
      sleeps,
      onFailure: reporterOf(name),
    });
  }

  const pins = createPins(deps);
  const names = createNames(deps, {
    gateways,
    dht,
    stop: stopped.signal,
    onFailure: reporterOf('of names'),
  });
  const s3 = createS3(deps, names.operations.names.edit);
  const publishing = createPublishing(deps, announcer);
  const backups = createBackups(deps);
  const fetches = dht !== null || gateways.length > 0;
  const kubo = watchPrivateKubo(deps, { fetches, announces: announcer !== null, kuboWasPublic });
  const features = [pins, names, s3, publishing, backups];
  const loops = [...features.flatMap(({ rounds }) => rounds), kubo.round].map(loopOf);

  return {
    ...pins.operations,
    ...names.operations,
    ...s3.operations,
    ...publishing.operations,
    ...backups.operations,
    loops: {
      start: (): void => {
        for (const loop of loops) loop.start();
      },
      /** Until this is called, all rounds run. */
      setLeads: (is: boolean): void => {
        leads = is;
        if (leads) for (const loop of loops) loop.wake();
      },
      /** What keeps the loops from their work, for this node's health. */
      findings: () => [...names.findings(), ...kubo.findings(), ...(announcer?.findings() ?? [])],
      finishEdits: names.finishEdits,
      stop: async (): Promise<void> => {
        stopped.abort();
        await Promise.all([...loops.map((loop) => loop.stop()), network?.service.stop()]);
      },
    },
  };
}
