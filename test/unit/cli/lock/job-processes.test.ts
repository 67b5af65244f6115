/** Which processes belong to a locked job. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { processesOf } from '#cli/lock/job-processes.ts';
import { type ListedProcess, listedByPs, processTable } from '#cli/lock/process-table.ts';
import { leaveOut } from '../../../machine.ts';

const job = { guard: 10, started: 100, mark: 'MARK' };

function listed(pid: number, fields: Partial<ListedProcess> = {}, mark = ''): ListedProcess {
  const own = { pid, parent: 1, group: pid, session: pid, started: 200, name: 'job' };
  return { ...own, hasVariable: (name) => name === mark, handles: () => false, ...fields };
}

const pidsIn = (...table: ListedProcess[]) => [...processesOf(job, table)].map(({ pid }) => pid);

test('a job is the session, the marked processes and their descendants, without the guard', () => {
  expect(
    pidsIn(
      listed(10, { started: 100 }),
      listed(11, { parent: 10 }),
      listed(12, { session: 10 }),
      listed(13, { parent: 12 }, 'MARK'),
      listed(14, {}, 'MARK'),
      listed(15, { parent: 14 }),
      listed(16, {}, 'OTHER'),
    ),
  ).toEqual([12, 13, 14, 15]);
});

test("the session of a later process with the guard's pid is not the job", () => {
  expect(pidsIn(listed(10), listed(11, { session: 10 }), listed(12, {}, 'MARK'))).toEqual([12]);
});

test.for([
  ['the usual list', processTable],
  ['ps', listedByPs],
] as const)('%s shows a process with its variables', async ([, list], context) => {
  if (list === listedByPs && !existsSync('/bin/ps')) leaveOut('this machine lacks ps', context);
  const child = spawn('/bin/sleep', ['600'], { detached: true, env: { MARK: '1' } });
  onTestFinished(() => void child.kill());
  await once(child, 'spawn');
  const found = () => list().find(({ pid }) => pid === child.pid);
  await expect.poll(() => found()?.hasVariable('MARK')).toBe(true);
  expect(found()).toMatchObject({ parent: process.pid, session: child.pid, name: 'sleep' });
  expect(found()?.hasVariable('ARK')).toBe(false);
});
