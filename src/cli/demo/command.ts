/** The `demo` command. It runs five agents on this machine, until Ctrl-C or through a script. */

import type { Command } from 'commander';
import { type EngineName, engines } from '#base/wire/enums.ts';
import { findBinary, shippedFile } from '#daemons/binaries.ts';
import type { Run } from '../command.ts';
import { reportError } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import type { DemoOptions } from './harness.ts';

function engineOf(given: Readonly<Record<string, unknown>>): EngineName {
  const engine = engines.find((name) => name === (given.engine ?? 'embedded'));
  if (engine === undefined)
    throw new ExitError(
      'usage',
      `--engine: got '${given.engine}'. It takes: ${engines.join(', ')}`,
    );
  if (engine === 'kubo' && (given.daemons === true || given.script === 'daemons'))
    throw new ExitError(
      'usage',
      'with ipfs-cluster daemons, --engine takes embedded, ipfs-cluster',
    );
  // Say now what is missing, not after the agents have waited for it.
  if (engine !== 'embedded') findBinary(['ipfs'], undefined, process.env);
  return engine;
}

export function addDemoCommand(program: Command, io: Io, exit: Run): void {
  program
    .command('demo')
    .description('run five agents on this machine: two masters, two workers, one leecher')
    .option('--files <path>', 'file or folder to replicate (default: the manual)')
    .option('--daemons', 'run real kubo and ipfs-cluster on every node')
    .option('--engine <name>', 'where copies are stored: embedded, kubo or ipfs-cluster')
    .option('--keep <folder>', 'keep the data there for the next start')
    .option('--script <name>', "run the 'failover' or 'daemons' script, then exit")
    .option('--json', 'print one JSON object as the last line of standard output')
    .action(async (given: Record<string, string | boolean | undefined>) => {
      try {
        const options: DemoOptions = {
          files: String(given.files ?? shippedFile('docs') ?? 'docs'),
          keep: typeof given.keep === 'string' ? given.keep : null,
          json: given.json === true,
          daemons: given.daemons === true,
          engine: engineOf(given),
        };
        const known = given.script === 'failover' || given.script === 'daemons';
        if (given.script !== undefined && !known)
          throw new ExitError(
            'usage',
            `--script: got '${given.script}'. It takes: failover, daemons`,
          );
        if (given.script === 'daemons') {
          const { runDaemonsScript } = await import('./daemons-script.ts');
          return exit(await runDaemonsScript(options, io));
        }
        if (given.script === undefined) {
          const { runDemo } = await import('./demo.ts');
          return exit(await runDemo(options, io));
        }
        const { runFailoverScript } = await import('./failover-script.ts');
        return exit(await runFailoverScript(options, io));
      } catch (thrown) {
        return exit(reportError(thrown, io, given.json === true));
      }
    });
}
