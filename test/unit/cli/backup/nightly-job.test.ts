/** The files of the nightly backup, on a machine whose folders are temporary. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  crontabAdvice,
  installJob,
  type NightlyJob,
  removeJob,
} from '../../../../src/cli/backup/nightly-job.ts';
import { scratchHome } from '../command-line.ts';

const secret = 'very "$ecret`\\';
const name = 'bellwether-nightly-backup';
const job: NightlyJob = {
  command: ['/opt/my node', 'backup', '--to', '/mnt/100%'],
  variables: { AWS_SECRET_ACCESS_KEY: secret },
  user: null,
  hour: 2,
  minute: 5,
};

function machineWith(hasSystemd: boolean) {
  const { home } = scratchHome();
  const calls: string[] = [];
  async function systemctl(args: readonly string[]) {
    calls.push(args.join(' '));
    return { status: 0, stderr: '' };
  }
  return { hasSystemd, units: home, etc: home, systemctl, calls };
}

test('with systemd it is a timer, and only a closed file has the credentials', async () => {
  const machine = machineWith(true);
  await installJob({ ...job, user: 'ann' }, machine);
  const service = readFileSync(join(machine.units, `${name}.service`), 'utf8');
  expect(service).toContain('ExecStart="/opt/my node" backup --to /mnt/100%%\n');
  expect(service).toContain('User=ann\n');
  expect(service).not.toContain('ecret');
  expect(readFileSync(join(machine.units, `${name}.timer`), 'utf8')).toContain('*-*-* 02:05:00');
  expect(statSync(join(machine.etc, `${name}.env`)).mode & 0o777).toBe(0o600);
  expect(machine.calls).toEqual(['daemon-reload', `enable --now ${name}.timer`]);

  expect([await removeJob(machine), await removeJob(machine)]).toEqual([true, false]);
  expect(readdirSync(machine.etc)).toEqual([]);
});

test("without it, cron's line gives the command its arguments and variables", async () => {
  const machine = machineWith(false);
  await expect(installJob(job, machine)).rejects.toThrow('neither systemd nor cron');
  mkdirSync(join(machine.etc, 'cron.d'));
  const command = [
    'sh',
    '-c',
    'echo "$AWS_SECRET_ACCESS_KEY $1" > "$0"',
    join(machine.etc, 'out'),
    '100%',
  ];
  await installJob({ ...job, command }, machine);
  const [, line = ''] =
    /^5 2 \* \* \* root (.*)$/m.exec(readFileSync(join(machine.etc, 'cron.d', name), 'utf8')) ?? [];
  execFileSync('sh', ['-c', line.replaceAll('\\%', '%')]);
  expect(readFileSync(join(machine.etc, 'out'), 'utf8')).toBe(`${secret} 100%\n`);
});

test("a user's crontab line names the variables, and shows no secret", () => {
  expect(crontabAdvice(job, '/home/ann/key')).toBe(
    'Add this line with crontab -e, and set AWS_SECRET_ACCESS_KEY above it:\n' +
      "5 2 * * * flock -n /home/ann/key nice '/opt/my node' backup --to /mnt/100\\% >/dev/null\n",
  );
});
