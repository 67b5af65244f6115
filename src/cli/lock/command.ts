/** The `lock` command, which runs a job on one machine at a time. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Ms } from '../../base/brand.ts';
import {
  lockHoldMsMax,
  lockNamePattern,
  lockTtlMsDefault,
  lockTtlMsMax,
  lockTtlMsMin,
  takesLockName,
} from '../../wire/lock.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';
import { acquire } from './acquire.ts';
import { runUnderLock } from './hold.ts';
import { release } from './release.ts';
import { exitCodeAfter, watchSignals } from './signals.ts';

interface Options {
  readonly ttl: Ms;
  readonly hold?: Ms;
  readonly wait: boolean;
  readonly leader?: true;
  readonly url?: string;
}

function lockNameOf(text: string): string {
  if (lockNamePattern.test(text)) return text;
  throw new InvalidArgumentError(`${takesLockName}.`);
}

const durationWithin =
  (minMs: Ms, maxMs: Ms, range: string) =>
  (text: string): Ms => {
    const ms = Math.round(durationMs(text));
    if (ms >= minMs && ms <= maxMs) return ms;
    throw new InvalidArgumentError(`It takes ${range}.`);
  };

async function lock({ client, io, args, options, exit }: Context): Promise<void> {
  const [name = '', ...words] = args as string[];
  const {
    ttl,
    hold = 0,
    wait,
    leader,
    url = io.env.BELLWETHER_URL,
  } = options as unknown as Options;
  if (words[0] === '') throw new ExitError('usage', 'the command to run is empty');
  if (leader && url?.includes(','))
    throw new ExitError('usage', "--leader takes one URL: that of this machine's agent");
  const wanted = { name, ttlMs: ttl, holdMs: hold, waits: wait, needsLead: leader === true };
  const signals = watchSignals();
  const { stopped } = signals;
  try {
    const grant = await acquire(client, io, wanted, stopped);
    if (grant !== null && !stopped.aborted)
      return exit(await runUnderLock({ ...wanted, ...grant, client, io, words, signals }));
    if (grant !== null) await release({ ...wanted, ...grant, client, io, hasStarted: false });
    io.err(
      `bellwether: ${stopped.reason} ended the wait for the lock ${name}; no job was started\n`,
    );
    exit(exitCodeAfter(stopped));
  } finally {
    signals.close();
  }
}

/** Otherwise an option of the job could be taken for one of this command. */
function requireSeparator(command: Command): void {
  // Commander drops the `--` everywhere but here.
  const { rawArgs } = command.parent as Command & { readonly rawArgs: readonly string[] };
  const [, words] = command.processedArgs as [string, string[]];
  if (rawArgs.indexOf('--') !== rawArgs.length - words.length - 1)
    command.error("error: put -- between the lock's name and the job: lock NAME -- COMMAND");
}

export function addLockCommand(program: Command, act: Act): void {
  program
    .command('lock')
    .description("run a command on one machine at a time; exits with the command's code")
    .usage('[options] <name> -- <command...>')
    .argument('<name>', 'the name of the lock', lockNameOf)
    .argument('<command...>', 'the program and its arguments; it gets $BELLWETHER_FENCE')
    .addOption(
      new Option('--ttl <duration>', 'how long the lock outlasts a dead holder, 5s to 5m')
        .argParser(durationWithin(lockTtlMsMin, lockTtlMsMax, '5s to 5m'))
        .default(lockTtlMsDefault, '15s'),
    )
    .option('--leader', 'run it only while this node leads; it gets SIGTERM when the lead moves')
    .option('--no-wait', 'exit with 9 at once if the lock is taken')
    .option(
      '--hold <duration>',
      'keep the lock until this long after the start, however the command ends',
      durationWithin(0, lockHoldMsMax, 'up to 7d'),
    )
    .hook('preAction', requireSeparator)
    .action(act(lock));
}
