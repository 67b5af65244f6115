/** Simulated operators who change the settings of a name while it is edited. */
import type { Ms } from '#base/brand.ts';
import { type NameSettings, writeName } from '#cluster/catalog/names/names.ts';
import type { Fleet } from './fleet.ts';
import type { ReplicaProcess } from './replica-process.ts';

export interface SettingsChange {
  readonly name: string;
  readonly settings: Partial<NameSettings>;
  /** The time from the read to the proposal, as on a distant node. */
  readonly delayMs: Ms;
}

/** One attempt in a turn. `done` is never called if the process ends. */
export function changeInTurn(
  fleet: Fleet,
  at: ReplicaProcess,
  { name, settings, delayMs }: SettingsChange,
  done: (isMade: boolean) => void = () => undefined,
): void {
  const { queue } = fleet.world;
  const turn = { name, id: String(queue.nowMs()) };

  function end(isMade: boolean): void {
    if (at.isEnded()) return;
    at.editor.post({ type: 'turn-ended', ...turn });
    done(isMade);
  }

  at.editor.request('takeTurn', turn, () => {
    const record = fleet.edits.record(name);
    if (record === null) return end(false);
    const value = { versions: record.versions, settings: { ...record.settings, ...settings } };
    const commands = writeName(name, record, value);
    queue.in(delayMs, () => at.propose({ type: 'batch', commands }, (one) => end(!!one?.ok)));
  });
}
