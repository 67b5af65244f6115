/**
 * The leader's handling of a node's report: it records the copies, notifies the planner, and
 * challenges the new copies of a node that vouches for none. A node may hold copies that belong to
 * no pin: an add in progress, or everything that a restored catalog lacks. Only a bounded number of
 * the most recent of those is kept, so that made-up copies can't exhaust the leader's memory. Such
 * a report is not refused, because an honest node would resend it and be refused for ever.
 */
import type { CidText, Ms, PeerId, Term } from '../../base/brand.ts';
import type { CatalogStats } from '../../catalog/query-records.ts';
import type { Report } from '../../wire/node-message.ts';
import type { Challenges } from './challenges.ts';
import type { Observed } from './observed.ts';

/** The limit, per node, on copies that belong to no pin. */
const unpinnedMax = 20_000;
const pageLimit = 1000;

export interface ReportHandlerDeps {
  readonly observed: Observed;
  readonly challenges: Pick<Challenges, 'ask'>;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly nowMs: () => Ms;
  /** The term in which this node acts, or null. */
  readonly actingTerm: () => Term | null;
  /** The copies of these pins have changed. */
  readonly onCopies: (cids: readonly CidText[]) => void;
}

export interface ReportHandler {
  /** `resend`: an earlier report was missed, and the node must send a full one. */
  take(from: PeerId, report: Report): Promise<{ resend: boolean }>;
}

export function createReportHandler(deps: ReportHandlerDeps): ReportHandler {
  const { observed, query } = deps;

  async function forgetUnpinned(peer: PeerId): Promise<void> {
    const node = observed.node(peer);
    if (node === null || node.pins.size <= unpinnedMax) return;
    const { counts } = (await query('stats', {})) as CatalogStats;
    const most = (counts.pins ?? 0) + unpinnedMax;
    const all = [...node.pins.keys()];
    for (let at = 0; at < all.length && node.pins.size > most; at += pageLimit) {
      const cids = all.slice(at, at + pageLimit);
      const { pins } = (await query('pins.getMany', { cids })) as { pins: unknown[] };
      observed.sift(peer, new Map(cids.map((cid, i) => [cid, pins[i] !== null])));
    }
  }

  return {
    take: async (from, report) => {
      const stateOf = (): string => {
        const node = observed.node(from);
        return `${node?.complete} ${node?.through}`;
      };
      const before = stateOf();
      const { resend, changed } = observed.accept(from, report, deps.nowMs());
      const term = deps.actingTerm();
      const listsAll = report.through === undefined;
      for (const cid of listsAll ? changed : []) {
        const copy = observed.copy(cid, from);
        if (term !== null && copy?.status.state === 'pinned' && copy.verifiedTerm !== term)
          deps.challenges.ask(cid, from);
      }
      if (changed.length > 0 || stateOf() !== before) deps.onCopies(changed);
      await forgetUnpinned(from);
      return { resend };
    },
  };
}
