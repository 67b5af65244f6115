/** The files of the nightly backup, on a machine whose folders are temporary. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { installJob, removeJob } from '#cli/backup/nightly-job.ts';
import {
  inUtc,
  type NightlyJob,
  scriptText,
  timeOf,
  timerText,
} from '#cli/backup/nightly-texts.ts';
import { leaveOut } from '../../../machine.ts';
import { scratchHome } from '../command-line.ts';

const secret = 'very "$ecret`\\';
const name = 'bellwether-nightly-backup';
const job: NightlyJob = {
  command: ['/opt/my node', 'backup', '--to', '/mnt/100%'],
  variables: { AWS_SECRET_ACCESS_KEY: secret },
  probe: ['/opt/my node', 'leader'],
  prune: null,
  needs: [],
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
  const script = join(machine.etc, `${name}.sh`);
  expect(service).toContain(`ExecStart=/bin/sh ${script}\n`);
  expect(service).toMatch(/^ExecStartPre=-.* sh "\/opt\/my node" leader$/m);
  expect(readFileSync(script, 'utf8')).toContain("'/opt/my node' backup --to /mnt/100%;");
  expect(service).toContain('User=ann\n');
  expect(service + readFileSync(script)).not.toContain('ecret');
  expect(readFileSync(join(machine.units, `${name}.timer`), 'utf8')).toContain(
    `*-*-* ${timeOf(inUtc(job, new Date()))}:00 UTC`,
  );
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

/** A user whose crontab has this text, or whose `crontab -l` fails with `error`. */
function userWith(text: string, error: string | null = null) {
  const table = { text };
  async function crontab(argument: string) {
    if (argument !== '-l') table.text = readFileSync(argument, 'utf8');
    const failure = argument === '-l' ? error : null;
    return {
      status: failure ? 1 : 0,
      stdout: table.text,
      stderr: failure ?? '',
      failure,
      code: null,
    };
  }
  return { ...machineWith(false), withoutRoot: { crontab, hasRootJob: false }, table };
}

test("a user's crontab gets one line without a secret, and keeps its others", async () => {
  const own = '# mine\n\n0 0 * * * true\n';
  const machine = userWith(own);
  await installJob({ ...job, hour: 9 }, machine);
  await installJob(job, machine);
  expect(machine.table.text.replace(own, '')).toMatch(/^5 2 \* \* \* set -a; .*\n$/);
  expect(machine.table.text).not.toContain('ecret');
  expect(await removeJob(machine)).toBe(true);
  expect([machine.table.text, readdirSync(machine.etc)]).toEqual([own, []]);
});

test("a user's timer and crontab line replace each other", async () => {
  const machine = userWith('', 'no crontab for ann');
  await installJob(job, machine);
  expect(machine.table.text).toContain(name);
  expect(await installJob(job, { ...machine, hasSystemd: true })).toContain('systemctl --user');
  expect(machine.table.text).toBe('');
  await installJob(job, machine);
  expect(readdirSync(machine.etc).sort()).toEqual([`${name}.env`, `${name}.sh`]);
});

test("a crontab that can't be read is not overwritten", async () => {
  const machine = userWith('mine\n', 'Permission denied');
  await expect(installJob(job, machine)).rejects.toThrow(/Permission denied.*enable-linger/);
  expect(machine.table.text).toBe('mine\n');
});

test.each([
  { night: 'a good one', exits: '0', steps: 'backup prune', status: 0 },
  {
    night: 'a late agent and disk',
    exits: '8 9 0',
    steps: 'backup 60 backup 600 backup prune',
    status: 0,
  },
  { night: 'a full target', exits: '1 0', steps: 'backup prune 60 backup prune', status: 0 },
  {
    night: 'incomplete',
    exits: '9 9 9 9',
    steps: 'backup 60 backup 600 backup 3600 backup prune',
    status: 9,
  },
  {
    night: 'no agent',
    exits: '8 8 8 8',
    steps: 'backup 60 backup 600 backup 3600 backup',
    status: 8,
  },
  { night: 'a failed prune', exits: '0', prune: ['false'], steps: 'backup', status: 1 },
  { night: 'no --keep-for', exits: '1 0', prune: null, steps: 'backup 60 backup', status: 0 },
])('a night: $night', ({ exits, prune = ['echo', 'prune'], steps, status }) => {
  const script = scriptText({ ...job, command: ['next'], prune });
  const standIns = 'sleep() { echo $1; }; next() { echo backup; read code; return $code; }\n';
  const ended = spawnSync('sh', ['-c', standIns + script], { input: exits.replaceAll(' ', '\n') });
  expect([String(ended.stdout).trim().split('\n'), ended.status]).toEqual([
    steps.split(' '),
    status,
  ]);
});

test.each([
  [-60, '01:05'],
  [300, '07:05'],
  [-345, '20:20'],
])('02:05 at an offset of %i minutes is %s UTC', (offset, time) => {
  const now = Object.assign(new Date(), { getTimezoneOffset: () => offset });
  expect(timeOf(inUtc(job, now))).toBe(time);
});

describe('systemd', () => {
  beforeEach((context) => {
    if (!existsSync('/usr/bin/systemd-analyze'))
      leaveOut('systemd-analyze is not installed', context);
  });

  test.each(['Europe/Berlin', 'America/New_York'])('skips no night of a year in %s', (TZ) => {
    const [, calendar = ''] = /OnCalendar=(.*)/.exec(timerText(job)) ?? [];
    const words = ['calendar', '--iterations=366', calendar];
    const out = String(execFileSync('systemd-analyze', words, { env: { TZ } }));
    const times = [...out.matchAll(/\(in UTC\): \w+ (.*)/g)].map(([, at = '']) => Date.parse(at));
    const gaps = times.slice(1).map((at, i) => at - Number(times[i]));
    expect(gaps).toEqual(Array(365).fill(86_400_000));
  });

  test('accepts the units, which wait for each disk that may hold the target', async () => {
    const machine = machineWith(true);
    const mount = '/.mnt/grüne disk-100%';
    await installJob({ ...job, needs: [`${mount}/cluster`] }, machine);
    const service = join(machine.units, `${name}.service`);
    const unit = String(execFileSync('systemd-escape', ['-p', '--suffix=mount', mount])).trim();
    expect(/^After=(.*)/m.exec(readFileSync(service, 'utf8'))?.[1]?.split(' ')).toContain(unit);
    const { status, stderr } = spawnSync('systemd-analyze', [
      'verify',
      service,
      join(machine.units, `${name}.timer`),
    ]);
    expect([status, String(stderr)]).toEqual([0, expect.not.stringContaining(name)]);
  });
});
