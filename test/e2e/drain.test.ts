/** A drain moves a node's copies and its leadership away, and an undrain lets it lead again. */
import { expect, test } from 'vitest';
import { until } from './cluster.ts';
import { jsonOf } from './command.ts';
import { command, startCluster } from './operator.ts';
import { addFile, copiesWhere } from './pins.ts';

test('drain and switchover move the copies and the lead, and why explains the election', async () => {
  const it = await startCluster(['master-1', 'worker-1', 'worker-2', 'worker-3'], 3);
  const cid = await addFile(it, 'master-1', 2, 2);
  const placed = await copiesWhere(it, cid, 'two', (on) => on.length === 2);
  await it.leads('master-1');
  const dry = await command(it, 'worker-1', 'switchover', '--dry-run');
  expect(dry.exit, dry.err).toBe(0);
  expect(jsonOf(dry)).toMatchObject({ moved: false, from: 'master-1' });

  const [holder = ''] = placed.filter((name) => name !== 'master-1');
  const drained = await command(it, 'worker-2', 'drain', holder, '--wait', '2m');
  expect(drained.exit, drained.err).toBe(0);
  expect(jsonOf(drained)).toMatchObject({ drained: true, pinsAtRisk: 0, leads: false });
  const others = (on: readonly string[]) => on.filter((name) => name !== holder);
  await copiesWhere(it, cid, `two beside ${holder}`, (on) => others(on).length === 2);
  const refused = await command(it, 'worker-1', 'switchover', '--to', holder);
  expect([refused.exit, refused.err]).toEqual([
    4,
    expect.stringMatching(/it is draining|has no vote/),
  ]);

  const self = await command(it, 'master-1', 'drain', '--wait', '2m');
  expect(self.exit, self.err).toBe(0);
  const leader = await it.leader();
  expect(leader).not.toBe('master-1');
  const whyNot = await command(it, 'worker-1', 'why-not', 'master-1');
  // Its own word arrives with its vote, or the majority was there before it.
  expect(jsonOf<{ code: string }>(whyNot).code).toMatch(/^(draining|handed-over)$/);
  const why = await command(it, 'worker-1', 'why', 'leader');
  expect(jsonOf(why)).toMatchObject({ election: { agrees: true, recount: 'won' } });
  for (const name of [holder, 'master-1'])
    expect((await command(it, 'worker-1', 'undrain', name)).exit).toBe(0);
  await until(
    'the master is electable again',
    async () => {
      const back = await command(it, 'worker-1', 'switchover', '--to', 'master-1');
      return back.exit === 0 || (await it.leader()) === 'master-1' ? true : null;
    },
    { deadlineMs: 60_000, everyMs: 300 },
  );
  expect(await it.leader()).toBe('master-1');
});
