/** The simulator finds each bug that is planted in the holders and the leader. */
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { replicationBugs } from '../../src/sim/bugs/replication.ts';

test('every planted bug is caught', { timeout: 300_000 }, async () => {
  const args = ['scripts/sim.mjs', '--check-bugs', '--replication', '--json'];
  const { stdout } = await execa(process.execPath, args, { reject: false });
  const { bugs } = JSON.parse(stdout) as { bugs: { name: string; caught: boolean }[] };
  expect(bugs.filter(({ caught }) => !caught)).toEqual([]);
  expect(bugs).toHaveLength(replicationBugs.length);
});
