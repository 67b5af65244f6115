/** Adds and removes silences through the log. Expired ones are dropped with the next change. */

import { randomBytes } from 'node:crypto';
import { assert } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import type { StoredSilence } from '#base/wire/fleet/monitoring-rows.ts';
import type { Alerts, Silence } from './api.ts';
import { alertKeyOf } from './rules/alert-state.ts';
import type { SharedRows } from './shared-rows.ts';

const silencesMax = 200;

export interface Silences extends Pick<Alerts, 'silence' | 'unsilence'> {
  list(): Silence[];
}

const shown = ({ id, rule, node, untilMs, reason }: StoredSilence): Silence => ({
  id,
  rule,
  node,
  until: timeText(untilMs),
  reason,
});

export function createSilences(
  rows: SharedRows,
  wallMs: () => Ms,
  isMember: (name: string) => boolean,
): Silences {
  const active = (all: readonly StoredSilence[]): StoredSilence[] =>
    all.filter(({ untilMs }) => untilMs > wallMs());
  const update = (change: (all: StoredSilence[]) => StoredSilence[], timeoutMs: Ms) =>
    rows.update(
      'silences',
      (row) => ({ ...row, silences: change(active(row.silences)) }),
      timeoutMs,
    );

  return {
    list: () => active(rows.now().silences.silences).map(shown),
    silence: async ({ rule, node, durationMs, reason }, timeoutMs) => {
      const refuse = (why: string) => new AgentError('bad-request', `node: got "${node}". ${why}`);
      if (node !== null && !isMember(node)) throw refuse('No member has this name');
      if (node !== null && (rule === 'under-replicated' || rule === 'no-failure-tolerance'))
        throw refuse(`The rule ${rule} concerns the whole cluster, so it takes no node`);
      const id = randomBytes(4).toString('hex');
      const added = { id, rule, node, untilMs: wallMs() + durationMs, reason };
      await update((all) => {
        const others = all.filter((one) => alertKeyOf(one) !== alertKeyOf(added));
        if (others.length < silencesMax) return [...others, added];
        throw new AgentError('too-large', `there are ${silencesMax} silences; remove one first`);
      }, timeoutMs);
      return shown(added);
    },
    unsilence: async (id, timeoutMs) => {
      let removed: StoredSilence | undefined;
      await update((all) => {
        removed = all.find((one) => one.id === id);
        if (removed === undefined) throw new AgentError('not-found', `no silence ${id}`);
        return all.filter((one) => one !== removed);
      }, timeoutMs);
      assert(removed !== undefined, 'a removal finds its silence');
      return shown(removed);
    },
  };
}
