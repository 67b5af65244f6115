/**
 * Chooses the pins that the planner examines. With few pins, every round scans all of them. With
 * many, a round examines only those that changed in the catalog or in the nodes' reports. A full
 * scan runs when a node joins, fails or is drained, when a limit left work undone, and
 * periodically, because time alone changes things and a missed change must not last.
 */
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { createPinChanges } from '../pin-changes.ts';
import type { NodeView } from '../plan/observed.ts';

const pageLimit = 250;
const fewPins = 2000;
const allEveryMs: Ms = 60_000;
/** In a quiet cluster, full scans take at most this share of the time. */
const shareMax = 1 / 20;
/** More changed copies than this trigger a full scan. */
const touchedMax = 20_000;

export interface PinPage {
  readonly pins: readonly PinRecord[];
  /** Changed CIDs that are no longer pins. */
  readonly gone: readonly CidText[];
}

export interface PlanScope {
  /** Marks pins whose copies have changed. */
  touch(cids: readonly CidText[]): void;
  /** Whether a full scan is due. */
  allDue(nodes: readonly NodeView[]): boolean;
  all(nodes: readonly NodeView[]): AsyncGenerator<PinPage>;
  /** A full scan has ended. `more`: a limit left work undone. */
  finished(round: { pins: number; more: boolean; tookMs: Ms }): void;
  changed(): AsyncGenerator<PinPage>;
  /** A limit left some of the changed pins unhandled. */
  unfinished(): void;
  reset(): void;
}

/** A fingerprint of the node properties that decide which copies count and who gets new ones. */
const fingerprintOf = (nodes: readonly NodeView[], repairGraceMs: Ms): string =>
  nodes
    .map(({ peer, role, state, draining, flapping, goneForMs }) =>
      [peer, role, state, draining, flapping, (goneForMs ?? 0) >= repairGraceMs].join(),
    )
    .join('\n');

export function createPlanScope(deps: {
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
  readonly nowMs: () => Ms;
  readonly repairGraceMs: Ms;
}): PlanScope {
  const changes = createPinChanges(deps);
  const touched = new Set<CidText>();
  let few = true;
  let dueMs = -Infinity;
  let missed = false;
  let seenNodes = '';

  async function* all(nodes: readonly NodeView[]): AsyncGenerator<PinPage> {
    touched.clear();
    missed = false;
    changes.skip();
    seenNodes = fingerprintOf(nodes, deps.repairGraceMs);
    dueMs = -Infinity; // until this scan finishes
    let after: string | null = null;
    do {
      const page = (await deps.query('pins.list', { after, limit: pageLimit })) as {
        pins: PinRecord[];
        next: string | null;
      };
      yield { pins: page.pins, gone: [] };
      after = page.next;
    } while (after !== null);
  }

  async function* changed(): AsyncGenerator<PinPage> {
    do {
      const cids = [...new Set([...(await changes.next(pageLimit)), ...touched])];
      const page = cids.slice(0, 2 * pageLimit);
      for (const cid of page) touched.delete(cid);
      if (page.length === 0) return;
      const answer = (await deps.query('pins.getMany', { cids: page })) as {
        pins: (PinRecord | null)[];
      };
      yield {
        pins: answer.pins.filter((pin) => pin !== null),
        gone: page.filter((_, i) => answer.pins[i] === null),
      };
    } while (touched.size > 0 || changes.more());
  }

  return {
    touch: (cids) => {
      missed ||= touched.size + cids.length > touchedMax;
      if (!missed) for (const cid of cids) touched.add(cid);
    },
    allDue: (nodes) =>
      few ||
      missed ||
      deps.nowMs() >= dueMs ||
      fingerprintOf(nodes, deps.repairGraceMs) !== seenNodes,
    all,
    finished: ({ pins, more, tookMs }) => {
      few = pins <= fewPins;
      dueMs = more ? -Infinity : deps.nowMs() + Math.max(allEveryMs, tookMs / shareMax);
    },
    changed,
    unfinished: () => {
      missed = true;
    },
    reset: () => {
      few = true;
    },
  };
}
