/** Machines with a kubo each, which share one stop reservation. Needs fake timers. */
import type { Problem } from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Operations } from '#fleet/operations/api.ts';
import { createRestarts, type RestartsDeps } from '#fleet/restarts/restarts.ts';

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export function createTurnFleet() {
  const beganMs = Date.now();
  const nowMs = (): number => Date.now() - beganMs;
  const fleet = {
    holder: null as string | null,
    /** The codes of what `safe-to-stop` says beside the reservation. */
    reasons: [] as string[],
    unknownCopies: [] as { overdue: boolean }[],
    nowMs,
    machine,
  };

  function depsOf(name: string): Omit<RestartsDeps, 'daemons' | 'event'> {
    const inTurn: Operations['inTurn'] = async ({ waitsFor }, work) => {
      if (fleet.holder !== null) return `${fleet.holder} holds it`;
      const reason = fleet.reasons.find(waitsFor);
      if (reason !== undefined) return reason;
      fleet.holder = name;
      await work();
      fleet.holder = null;
      return null;
    };
    return {
      nowMs,
      pause,
      operations: () => ({ inTurn }),
      kuboIsStore: true,
      unknownCopies: () => fleet.unknownCopies,
      isStopping: () => false,
    };
  }

  function machine(name: string) {
    const kubo = {
      state: 'running',
      held: null as string | null,
      checkError: null as string | null,
      problems: [] as Problem[],
      problemsAfterStart: [] as Problem[],
      startMs: 500,
      restartsMs: [] as number[],
    };
    const view = () => ({
      ...kubo,
      type: 'ipfs',
      title: 'kubo',
      mode: 'managed',
      desired: 'started',
      finding: { ready: true, problems: kubo.problems },
    });
    async function ask(): Promise<void> {
      kubo.restartsMs.push(nowMs());
      kubo.state = 'starting';
      await pause(kubo.startMs);
      Object.assign(kubo, { state: 'running', problems: kubo.problemsAfterStart });
    }
    const daemons = () =>
      ({ one: () => ({ view, ask }), views: () => [view()] }) as unknown as Daemons;
    const events: string[] = [];
    const event = (type: string): void => void events.push(type);
    const restarts = createRestarts({ ...depsOf(name), daemons, event });
    return { kubo, daemons, events, restarts };
  }

  return fleet;
}
