/** Runs this process's command line, unless an automatically installed release takes it over. */
import { launch } from './update/launcher.ts';

export async function run(): Promise<void> {
  // A failed write to stderr (a full disk, a closed pipe) must not stop an agent.
  process.stderr.on('error', () => undefined);
  const exitCode = await launch(process.argv.slice(2));
  if (exitCode !== null) process.exit(exitCode);
  const [{ processIo }, { runProgram }] = await Promise.all([
    import('./io.ts'),
    import('./program.ts'),
  ]);
  // A closed pipe (`bellwether members | head -1`) is not an error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    process.exit(0);
  });
  process.exitCode = await runProgram(process.argv.slice(2), processIo);
}
