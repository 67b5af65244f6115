/** Gives the commands that call an agent their client, their common options and `--watch`. */
import type { Command } from 'commander';
import { type Client, ClientError } from '#api/client/index.ts';
import type { Act, Run } from './command.ts';
import { type ConnectionOptions, clientOf, reportError, withConnection } from './connection.ts';
import { exitCodes } from './exit-code.ts';
import { degradedText } from './incident-text.ts';
import type { Io } from './io.ts';
import { durationMs } from './option-values.ts';
import { clean } from './table.ts';
import { wrapForTerminal, wrapText } from './terminal.ts';
import { inTypedWords } from './typed-words.ts';
import { watch, watchMsDefault } from './watch.ts';

/** The commands that only read, and so can be repeated. */
const listings = /^(ls|status|members|leader|health|top|alerts)$/;
/** These commands read what can change, and fail without a leader unless `--stale` is given. */
const reads = new Set([
  ...['ls', 'cat', 'get', 'du', 'public', 'pin ls', 'pin export', 'share ls', 'graph export'],
  ...['name ls', 'name history', 'name diff', 'index get', 'index ls', 'index export'],
]);
/** These diagnose, and so must work without a leader. They tell the age of an old answer. */
const diagnoses = new Set(['pin status', 'doctor', 'support-bundle']);
export const watchFlags = '-w, --watch [interval]';

/** The words of a command after the program's name. */
const wordsOf = (command: Command): string =>
  command.parent?.parent ? `${wordsOf(command.parent)} ${command.name()}` : command.name();

export function actFor(io: Io, exit: Run): Act {
  return (run, reportOwn) =>
    async (...given) => {
      const command = given.at(-1) as Command;
      const options = command.opts<ConnectionOptions & Record<string, unknown>>();
      const json = options.json === true;
      let client: Client | null = null;
      try {
        const stale = options.stale === true || diagnoses.has(wordsOf(command));
        const made = clientOf({ ...options, stale }, io);
        client = made;
        const once = (to: Io): Promise<void> =>
          run({
            client: made,
            io: to,
            args: given.slice(0, -2).flat() as (string | undefined)[],
            options,
            json,
            exit,
            print: (value, text) =>
              to.out(json ? `${JSON.stringify(value)}\n` : wrapForTerminal(text())),
          });
        const everyMs = options.watch === true ? watchMsDefault : options.watch;
        const repeats = listings.test(command.name()) && typeof everyMs === 'number';
        if (repeats) exit(await watch(io, { everyMs, json }, once));
        else await once(io);
      } catch (thrown) {
        const own = reportOwn?.(thrown, io, options) ?? null;
        if (own !== null) return exit(own);
        const code = reportError(thrown, io, json, (detail) => inTypedWords(command, detail));
        const wasRefused = code === exitCodes['no leader'] && thrown instanceof ClientError;
        const incident = wasRefused && !json && client && (await degradedText(client));
        if (incident) io.err(wrapText(`${clean(incident)}\n`));
        exit(code);
      } finally {
        await client?.close();
      }
    };
}

function leavesOf(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

export function addCommonOptions(command: Command): void {
  for (const leaf of leavesOf(command)) {
    if (listings.test(leaf.name()))
      leaf.option(watchFlags, 'repeat until Ctrl-C (default: every 2s)', durationMs);
    if (reads.has(wordsOf(leaf)))
      leaf.option('--stale', "without a leader, read the node's copy, which may be old");
    withConnection(leaf);
  }
}
