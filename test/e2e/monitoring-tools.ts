/** Starts Debian's Prometheus or Alertmanager for the rest of a test. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { onTestFinished } from 'vitest';
import { debianProgram } from '../debian-programs.ts';
import { withMounts } from '../machine.ts';

export async function startServer(name: string, args: readonly string[]): Promise<void> {
  const program = await debianProgram(name);
  // Debian's Alertmanager reads its templates from a fixed path, so it gets its package's folder.
  const [unshare = '', ...how] = withMounts;
  const script = ['sh', '-c', 'mount --bind "$0" /usr/share && exec "$@"'];
  const words = [...how, ...script, join(program, '../../share'), program, ...args];
  const server = execa(unshare, words, { reject: false, stdio: 'ignore' });
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await server;
  });
}

export async function startAlertmanager(dir: string, address: string): Promise<void> {
  const config = join(dir, 'alertmanager.yml');
  const routing = { route: { receiver: 'none' }, receivers: [{ name: 'none' }] };
  writeFileSync(config, JSON.stringify(routing));
  await startServer('prometheus-alertmanager', [
    `--config.file=${config}`,
    `--storage.path=${join(dir, 'alertmanager')}`,
    `--web.listen-address=${address}`,
    '--cluster.listen-address=',
  ]);
}
