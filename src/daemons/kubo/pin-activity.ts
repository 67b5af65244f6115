/**
 * Tells whether anybody has pinned something in kubo since the last look, without listing its pins.
 * kubo keeps a list of its recent commands, if it is asked to.
 */
import { z } from 'zod';
import type { DaemonClient } from '../daemon-client.ts';
import { rpc } from './kubo-rpc.ts';

/** Longer than the longest pause between two looks. */
const keptFor = '45s';
const listBytesMax = 16 * 1024 * 1024;
const commandsSchema = z.array(z.object({ ID: z.int(), Command: z.string(), Active: z.boolean() }));
const pinning = /^(add|pin\/(add|update)|(dag|block)\/put|dag\/import)$/;

export interface PinActivity {
  /** True also if the list does not reach back to the last look, or kubo refuses to give it. */
  mayHavePinned(client: DaemonClient, signal: AbortSignal): Promise<boolean>;
  /** Lets a busy kubo forget its commands again. */
  pause(client: DaemonClient, signal: AbortSignal): Promise<void>;
}

export function createPinActivity(): PinActivity {
  /** The last look is itself a command, and the newest in its list. */
  let last: { readonly id: number; readonly finished: ReadonlySet<number> } | null = null;

  async function keep(client: DaemonClient, signal: AbortSignal, time: string): Promise<void> {
    await client.status({ ...rpc('diag/cmds/set-time', signal), query: { arg: time } });
  }

  return {
    mayHavePinned: async (client, signal) => {
      const before = last;
      if (before === null) await keep(client, signal, keptFor);
      const ask = { ...rpc('diag/cmds', signal), bytesMax: listBytesMax };
      const commands = await client.json(commandsSchema, ask).catch(() => []);
      const isWhole = commands.some(
        ({ ID, Command }) => ID === before?.id && Command === 'diag/cmds',
      );
      const ids = commands.flatMap((one) =>
        !one.Active && pinning.test(one.Command) ? one.ID : [],
      );
      const id = commands.findLast(({ Command }) => Command === 'diag/cmds')?.ID ?? -1;
      last = before === null || isWhole ? { id, finished: new Set(ids) } : null;
      return !isWhole || ids.some((one) => !before?.finished.has(one));
    },
    pause: async (client, signal) => {
      if (last === null) return;
      last = null;
      await keep(client, signal, '0s');
    },
  };
}
