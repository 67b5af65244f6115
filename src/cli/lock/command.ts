/** The `lock` command, which runs a job on one machine at a time. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Ms } from '#base/brand.ts';
import { readProcFile } from '#base/system/process-identity.ts';
import {
  lockHoldMsMax,
  lockNamePattern,
  lockTtlMsDefault,
  lockTtlMsMax,
  lockTtlMsMin,
  takesLockName,
} from '#base/wire/fleet/lock.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';
import { clean } from '../table.ts';
import { acquire } from './acquire.ts';
import { runUnderLock } from './hold.ts';
import { release } from './release.ts';
import { exitCodeAfter, watchSignals } from './signals.ts';

const lingerMsDefault: Ms = 60_000;

interface Options {
  readonly linger: Ms;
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

/** Node reads other bytes as U+FFFD, and may have started this process anew since then. */
function requireUtf8(words: readonly string[], env: NodeJS.ProcessEnv): void {
  const isChanged = (text: string): boolean => text.includes('\uFFFD');
  const refusal = (what: string, remedy: string): ExitError =>
    new ExitError('usage', `${what} is not UTF-8, so the job would get other bytes; ${remedy}`);
  const word = words.find(isChanged);
  if (word !== undefined) throw refusal(`the argument '${clean(word)}'`, 'put it into a script');
  // `process.env` hides a variable whose name is not UTF-8.
  const variables = [
    ...Object.entries(env).map((pair) => pair.join('=')),
    ...(readProcFile('/proc/self/environ') ?? '').split('\0'),
  ];
  const [name] = variables.find(isChanged)?.split('=') ?? [];
  if (name !== undefined)
    throw refusal(`the variable ${clean(name)}`, 'unset it, or set it in a script');
}

async function lock({ client, io, args, options, exit }: Context): Promise<void> {
  const [name = '', ...words] = args as string[];
  const {
    ttl,
    hold = 0,
    linger: lingerMs,
    wait,
    leader,
    url = io.env.BELLWETHER_URL,
  } = options as unknown as Options;
  if (words[0] === '') throw new ExitError('usage', 'the command to run is empty');
  requireUtf8(words, io.env);
  if (leader && url?.includes(','))
    throw new ExitError('usage', "--leader takes one URL: that of this machine's agent");
  const wanted = { name, ttlMs: ttl, holdMs: hold, waits: wait, needsLead: leader === true };
  const signals = watchSignals();
  const { stopped } = signals;
  try {
    const grant = await acquire(client, io, wanted, stopped);
    if (grant !== null && !stopped.aborted)
      return exit(
        await runUnderLock({ ...wanted, ...grant, client, io, words, lingerMs, signals }),
      );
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
    .addOption(
      new Option(
        '--linger <duration>',
        'how long to wait for the processes that the command leaves running, before they are ended',
      )
        .argParser(durationWithin(0, lockHoldMsMax, 'up to 7d'))
        .default(lingerMsDefault, '1m'),
    )
    .hook('preAction', requireSeparator)
    .action(act(lock));
}
