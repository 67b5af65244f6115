/** The `sim` command. The simulator needs the sources, so it runs only from a checkout. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import type { Run } from '../command.ts';
import { exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';

/** The simulator's script beside this program, if this is a checkout. */
function scriptNear(file: string): string | null {
  for (let folder = dirname(file), up = 0; up < 4; folder = dirname(folder), up++) {
    const script = join(folder, 'scripts/sim.mjs');
    if (existsSync(script) && existsSync(join(folder, 'test/sim'))) return script;
  }
  return null;
}

export function addSimCommand(program: Command, io: Io, exit: Run): void {
  program
    .command('sim')
    .description('run the simulator of elections and faults (needs a checkout)')
    .argument('[options...]', 'simulator options, such as --seeds 100 or --list-bugs')
    .allowUnknownOption()
    .helpOption(false)
    .action(async (_: unknown, __: unknown, command: Command) => {
      const script = scriptNear(process.argv[1] ?? '');
      if (script === null) {
        io.err(
          'bellwether: the simulator runs from a checkout of the sources: ' +
            'npm run sim -- --seeds 100\n',
        );
        return exit(exitCodes['not built']);
      }
      const { execa } = await import('execa');
      const options = { stdio: 'inherit', reject: false } as const;
      const { exitCode } = await execa(process.execPath, [script, ...command.args], options);
      return exit(exitCode ?? exitCodes.failure);
    });
}
