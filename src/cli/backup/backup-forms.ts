/**
 * The forms of the `backup` command. They are not subcommands of the argument parser, because
 * `backup FILE` has a free word in that place, and `--to` and `--from` tell some forms apart.
 */
import type { CommandOutcome } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { makeBackup, verify } from './file-backup.ts';
import { type BackupOptions, takesOnly } from './options.ts';

type Flag = keyof BackupOptions;

interface Form {
  /** How an error names the form. */
  readonly usage: string;
  readonly subcommand?: string;
  /** Whether a file, a snapshot or a name follows. */
  readonly hasOperand?: true;
  /** The flag that selects this form. */
  readonly needs?: Flag;
  /** Its other flags. */
  readonly takes: readonly Flag[];
  readonly run: (options: BackupOptions, io: Io, operand: string) => Promise<CommandOutcome>;
}

const forms: readonly Form[] = [
  {
    usage: '--to',
    needs: 'to',
    takes: ['only', 'limitRate', 'newGeneration', 'existing', 'yes'],
    run: async (options, io) => (await import('./to-target.ts')).backUpToTarget(options, io),
  },
  {
    usage: 'FILE',
    hasOperand: true,
    takes: ['catalogOnly', 'withBlocks'],
    run: (options, io, file) => makeBackup(file, options, io),
  },
  {
    usage: 'verify FILE',
    subcommand: 'verify',
    hasOperand: true,
    takes: ['withBlocks'],
    run: (options, io, file) => verify(file, options, io),
  },
  {
    usage: 'verify',
    subcommand: 'verify',
    needs: 'from',
    takes: [],
    run: async (options, io) =>
      (await import('./inspect-target.ts')).inspections.verify(options, io),
  },
  {
    usage: 'ls',
    subcommand: 'ls',
    needs: 'from',
    takes: [],
    run: async (options, io) => (await import('./inspect-target.ts')).inspections.ls(options, io),
  },
  {
    usage: 'ls',
    subcommand: 'ls',
    hasOperand: true,
    needs: 'from',
    takes: [],
    run: async (options, io, what) =>
      (await import('./list-contents.ts')).listContents(what, options, io),
  },
  {
    usage: 'prune',
    subcommand: 'prune',
    needs: 'from',
    takes: ['keepFor', 'dryRun', 'yes'],
    run: async (options, io) => (await import('./prune-target.ts')).pruneTarget(options, io),
  },
  {
    usage: 'schedule --remove',
    subcommand: 'schedule',
    needs: 'remove',
    takes: [],
    run: async (options, io) => (await import('./schedule.ts')).removeSchedule(options, io),
  },
  {
    usage: 'schedule',
    subcommand: 'schedule',
    needs: 'to',
    takes: ['only', 'limitRate', 'at', 'keepFor', 'yes'],
    run: async (options, io) => (await import('./schedule.ts')).installSchedule(options, io),
  },
];

const flagsOf = ({ needs, takes }: Form): readonly Flag[] =>
  needs === undefined ? takes : [needs, ...takes];

export async function runBackup(
  words: readonly string[],
  options: BackupOptions,
  io: Io,
): Promise<CommandOutcome> {
  const subcommand = forms.some((form) => form.subcommand === words[0]) ? words[0] : undefined;
  const operands = words.slice(subcommand === undefined ? 0 : 1);
  const chosen = forms.find(
    (form) =>
      form.subcommand === subcommand &&
      operands.length === (form.hasOperand ? 1 : 0) &&
      (form.needs === undefined || options[form.needs] !== undefined),
  );
  if (chosen === undefined)
    throw new ExitError(
      'usage',
      `backup: got '${words.join(' ')}'. It takes FILE to make a backup, or verify FILE to read ` +
        'one back (./verify is a file of that name). For a target it takes --to TARGET, ' +
        'schedule --to TARGET, or ls, verify or prune with --from TARGET',
    );
  takesOnly(`backup ${chosen.usage}`, flagsOf(chosen), forms.flatMap(flagsOf), options);
  return chosen.run(options, io, operands[0] ?? '');
}
