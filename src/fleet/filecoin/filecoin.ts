/** Makes this machine's Filecoin node a part of the fleet: compared, connected and renewable. */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { diskSpaceOf } from '#base/system/disk-space.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { ChainReport } from '#base/wire/fleet/chain-report.ts';
import { chainStateText } from '#base/wording/chain-text.ts';
import { chainProblem, type Problem, type Renewal } from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { blocksPath } from '#daemons/lotus/chain-store.ts';
import { createChainWatch } from './chain-watch.ts';
import { type MembersDeps, startChainMembers } from './members.ts';
import { createRenewals, type Renewals } from './renewal.ts';
import type { RenewalDeps } from './renewal-job.ts';
import { createRollCall } from './roll-call.ts';
import { serveSnapshots } from './snapshot-donor.ts';
import { createSnapshotExchange } from './snapshot-exchange.ts';

const lookMs: Ms = 1000;
const diskMs: Ms = 10_000;

export interface FilecoinDeps
  extends MembersDeps,
    Pick<RenewalDeps, 'restarts' | 'reserveBytes' | 'snapshotSetting'> {
  readonly daemons: Pick<Daemons, 'one' | 'remark'>;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Filecoin {
  report(): ChainReport | null;
  isCompared(): boolean;
  /** How full the disk of a managed node's chain store is. It need not be the data folder's. */
  diskPercent(): number | null;
  readonly renew: Renewals['begin'];
  stop(): Promise<void>;
}

const off: Filecoin = {
  report: () => null,
  isCompared: () => true,
  diskPercent: () => null,
  renew: () => Promise.reject(new AgentError('daemon-off', 'Lotus is off on this node')),
  stop: async () => undefined,
};

/** The node's own probe reports the other states. */
function problemsOf(report: ChainReport | null): Problem[] {
  if (report === null || ['synced', 'behind', 'silent'].includes(report.state)) return [];
  return [{ code: chainProblem(report.state), text: `it ${chainStateText(report.state)}` }];
}

export function startFilecoin(deps: FilecoinDeps): Filecoin {
  const { daemons, onFailure } = deps;
  const daemon = daemons.one('lotus');
  const { mode, folder } = daemon.view();
  if (mode === 'off') return off;
  const stopping = new AbortController();
  const { signal } = stopping;
  const members = startChainMembers(deps, daemon);
  const hasContentHost = (): boolean => deps.content.provider() !== null;
  const watch = createChainWatch({
    daemon,
    restarts: deps.restarts,
    others: members.all,
    rollCall: createRollCall(deps),
    hasContentHost,
    signal,
    onFailure,
  });
  let renewal: Renewal | null = null;
  let diskPercent: number | null = null;

  const remark = (): void =>
    daemons.remark('lotus', { problems: problemsOf(watch.report()), renewal });

  const exchange = createSnapshotExchange(deps, members);
  const shared = { ...deps, daemon, watch, members, exchange, signal };
  const renewals = createRenewals(shared, (next) => {
    const { step, source, detail } = next;
    if (step !== renewal?.step)
      deps.event('daemon-renewal', { daemon: 'lotus', step, source, detail: detail ?? '' });
    renewal = next;
    remark();
  });

  serveSnapshots(shared, renewals);

  const looks = createReconcileLoop({
    name: 'compare-chains',
    periodMs: lookMs,
    run: async () => {
      await watch.look();
      remark();
    },
    onFailure: (error) => onFailure("the chain was not compared with the members'", error),
  });
  const upkeep = createReconcileLoop({
    name: 'resume-lotus-renewal',
    periodMs: diskMs,
    run: async () => {
      await renewals.resume();
      const space = await diskSpaceOf(blocksPath(folder ?? '')).catch(() => null);
      diskPercent = space && Math.round(100 - (100 * space.freeBytes) / space.totalBytes);
    },
    onFailure: (error) => onFailure('an unfinished renewal of Lotus was not taken up', error),
  });
  looks.start();
  if (mode === 'managed') upkeep.start();

  return {
    report: watch.report,
    isCompared: watch.isCompared,
    diskPercent: () => diskPercent,
    renew: renewals.begin,
    stop: async () => {
      stopping.abort(new AgentError('stopped', 'the agent is stopping'));
      await Promise.all([looks.stop(), upkeep.stop(), renewals.stop()]);
    },
  };
}
