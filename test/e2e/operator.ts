/** A running cluster and its operator's commands, for the tests of maintenance. */
import { onTestFinished } from 'vitest';
import { type Cluster, createCluster, until } from './cluster.ts';
import { type Ended, runCommand } from './command.ts';

/** A cluster whose members are all in. It stops with the test. */
export async function startCluster(names: readonly string[], voters: number): Promise<Cluster> {
  const made = await createCluster({ names, timing: { holdMs: 1500, takeoverCooldownMs: 2000 } });
  onTestFinished(made.stop);
  made.startAll();
  await made.leader();
  await until(
    'everybody is in',
    async () =>
      (await made.status(names[0] ?? ''))?.members.length === names.length ? true : null,
    { deadlineMs: 60_000 },
  );
  await made.voters(voters);
  return made;
}

/** A command against one node, as its operator gives it. */
export const command = (of: Cluster, name: string, ...args: string[]): Promise<Ended> => {
  const { url, data } = of.node(name);
  return runCommand(of.program, [...args, '--url', url, '--data', data, '--json']);
};
