/** Entry of the bundled simulator: arguments in, lines and an exit code out. */
import { runSimulator } from './command.ts';

process.exitCode = runSimulator(process.argv.slice(2), {
  print: (line) => process.stdout.write(`${line}\n`),
  nowMs: () => Date.now(),
  workedMs: () => {
    const { user, system } = process.cpuUsage();
    // Helper threads work, too: never less than the time on the clock.
    return Math.min(performance.now(), (user + system) / 1000);
  },
});
