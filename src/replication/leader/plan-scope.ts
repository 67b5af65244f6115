/**
 * Which pins the planner looks at. Few pins are all looked at in every round. Of many, a round
 * looks at those that have changed, in the catalog or in what the nodes say of their copies; at all
 * of them when a node comes, goes or is drained, when a limit left something to do, and now and
 * then: time alone changes things, too, and what was missed shall cost no more than a while.
 */
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { createPinChanges } from '../pin-changes.ts';
import type { NodeView } from '../plan/observed.ts';

const pageLimit = 250;
const fewPins = 2000;
const allEveryMs: Ms = 60_000;
/** Looking at all takes at most this part of the time when nothing happens. */
const shareMax = 1 / 20;
/** With more changed copies than these, all pins are looked at. */
const touchedMax = 20_000;

export interface PinPage {
  readonly pins: readonly PinRecord[];
  /** Changed, and no pins any more. */
  readonly gone: readonly CidText[];
}

export interface PlanScope {
  /** Something is new about copies of these. */
  touch(cids: readonly CidText[]): void;
  /** Whether all pins are to be looked at now. */
  allDue(nodes: readonly NodeView[]): boolean;
  all(nodes: readonly NodeView[]): AsyncGenerator<PinPage>;
  /** All were looked at, and acted on as far as the limits let it. */
  finished(round: { pins: number; more: boolean; tookMs: Ms }): void;
  changed(): AsyncGenerator<PinPage>;
  /** Of those that have changed, some were not acted on for want of room. */
  unfinished(): void;
  reset(): void;
}

/** What decides, of a node, which copies count and whether it gets any. */
const standingOfNodes = (nodes: readonly NodeView[], repairGraceMs: Ms): string =>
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
    seenNodes = standingOfNodes(nodes, deps.repairGraceMs);
    dueMs = -Infinity; // unless this one is finished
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
      standingOfNodes(nodes, deps.repairGraceMs) !== seenNodes,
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
