/** Compares the answer times of this node's daemons with those that the other members gossip. */
import type { Ms } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { type DaemonView, type Problem, slow } from '#daemons/api.ts';
import { judgeTiming, type Slowness, type TimeFact, timeFacts } from './rules/slowness.ts';

type Figures = HealthGossip['figures'];

const figureName = (type: DaemonType, fact: TimeFact): string => `${type}_${fact}`;

function timeOf({ state, finding }: DaemonView, fact: TimeFact): Ms | null {
  const value = state === 'running' ? finding?.facts[fact] : null;
  return typeof value === 'number' ? value : null;
}

/** The figures that the health record carries for the comparison. */
export const timeFigures = (views: readonly DaemonView[]): Record<string, number> =>
  Object.fromEntries(
    views.flatMap((view) =>
      timeFacts.flatMap((fact) => {
        const ms = timeOf(view, fact);
        return ms === null ? [] : [[figureName(view.type, fact), ms]];
      }),
    ),
  );

/** The returned function takes the views every second, and returns each daemon's problems. */
export function createSlownessWatch(
  othersFigures: () => readonly Figures[],
): (views: readonly DaemonView[], nowMs: Ms) => Map<DaemonType, Problem[]> {
  const states = new Map<string, Slowness | null>();

  function problemsOf(view: DaemonView, nowMs: Ms): Problem[] {
    const texts = timeFacts.flatMap((fact) => {
      const name = figureName(view.type, fact);
      const othersMs = (): Ms[] => othersFigures().flatMap((figures) => figures?.[name] ?? []);
      const timing = { type: view.type, fact, ownMs: timeOf(view, fact), othersMs };
      const next = judgeTiming(states.get(name) ?? null, timing, nowMs);
      states.set(name, next);
      return next?.text ?? [];
    });
    return texts.slice(0, 1).map((text) => ({ code: slow, text }));
  }

  return (views, nowMs) => {
    const problems = new Map(views.map((view) => [view.type, problemsOf(view, nowMs)]));
    // An ipfs-cluster daemon asks its kubo before it answers.
    if (problems.get('ipfs')?.length)
      for (const type of problems.keys())
        if (type.startsWith('ipfs_cluster_')) problems.set(type, []);
    return problems;
  };
}
