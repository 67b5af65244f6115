/** A cluster whose log has gone back goes on with its target, and a restore takes its own history. */
import { cpSync, existsSync, globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, until } from './cluster.ts';
import { send } from './requests.ts';
import { commandsOn, type Made } from './shared/backup-target.ts';

const [a, b, fresh] = ['master-1', 'master-2', 'master-9'];

async function started(voters: string[]) {
  const cluster = await createCluster({
    names: [...voters, fresh],
    bare: [fresh],
    configOf: () => ({ index: { enabled: false }, replication: { min: 1 } }),
  });
  onTestFinished(cluster.stop);
  for (const node of voters) cluster.start(node);
  await cluster.leader();
  await cluster.voters(voters.length);
  const commands = commandsOn(cluster);
  const target = await commands.beginTarget(a);
  const agentOf = (node: string) => ({ url: cluster.node(node).url, token: cluster.token(node) });

  async function write(node: string, name: string, body: string): Promise<void> {
    const { ok, text } = await send(agentOf(node), `PUT /v1/names/${name}/files/x`, { body });
    expect(ok, text).toBe(true);
  }

  return {
    ...commands,
    cluster,
    target,
    from: ['--from', target],
    write,
    read: async (node: string, name: string) =>
      (await send(agentOf(node), `GET /v1/content/@${name}/x`)).text,
    backUp: (node: string) =>
      commands.json<Made & { warnings: string[] }>(node, 'backup', '--to', target),
  };
}

test('a forced epoch that is given up hides no later backup', async () => {
  const voters = [a, b, 'worker-1'];
  const { cluster, cli, run, json, from, target, write, read, backUp } = await started(voters);
  // The two will have to find each other without their configured peer.
  const knowsAll = (node: string) => {
    const file = join(cluster.node(node).data, 'addresses.json');
    return existsSync(file) && Object.keys(JSON.parse(readFileSync(file, 'utf8'))).length === 3;
  };
  const areSaved = () => voters.slice(1).every(knowsAll) || null;
  await until("the voters' addresses are saved", areSaved, { deadlineMs: 60_000 });
  await Promise.all(voters.slice(1).map((node) => cluster.signal(node, 'SIGKILL')));
  const recovers = async () =>
    (await run(a, 'recover', '--force-new-epoch', '--yes-old-epoch', '1')).exit === 0 || null;
  await until('the epoch is forced', recovers, { deadlineMs: 60_000 });
  await cluster.leader();
  await write(a, 'ledger', 'january');
  const stale = await backUp(a);
  await cluster.signal(a, 'SIGKILL');
  for (const node of voters.slice(1)) cluster.start(node);
  await cluster.leader();
  await write(b, 'ledger', 'december');
  const live = await backUp(b);

  await cli(b, 'restore', ...from, '--only', '@ledger/x');
  expect(await read(b, 'ledger')).toBe('december');
  expect(live.warnings).toEqual([expect.stringContaining(stale.snapshot)]);
  // Release 0.6 leaves no mark.
  for (const mark of globSync(join(target, 'g1/snapshots/*.abandoned.age'))) rmSync(mark);
  expect(await json(fresh, 'restore', ...from)).toMatchObject({ snapshot: live.snapshot });
});

test('a folder that is set back to an image hides no later backup', async () => {
  const { cluster, from, write, read, backUp, ...commands } = await started([a]);
  const { cli, run, json, newFolder, startAlone } = commands;
  const { data } = cluster.node(a);
  const image = newFolder();
  await write(a, 'ledger', 'first');
  await cluster.signal(a, 'SIGTERM');
  cpSync(data, image, { recursive: true });
  await startAlone(a);
  for (let count = 0; count < 40; count++) await write(a, `lost-${count}`, `${count}`);
  await write(a, 'ledger', 'january');
  const stale = await backUp(a);
  await cluster.signal(a, 'SIGKILL');
  rmSync(data, { recursive: true });
  cpSync(image, data, { recursive: true });
  await startAlone(a);
  await write(a, 'ledger', 'december');

  const disputed = expect.stringContaining(`${stale.snapshot} counts as the newest`);
  const only = ['restore', ...from, '--only'];
  expect(await run(a, ...only, '@ledger/x')).toMatchObject({ exit: 4, err: disputed });
  expect(await run(a, 'backup', 'verify', ...from)).toMatchObject({ exit: 9, err: disputed });
  const changes = await run(a, 'backup', 'ls', '@ledger/x', ...from);
  expect(changes).toMatchObject({ exit: 9, err: disputed });
  const pruned = await run(a, 'backup', 'prune', '--keep-for', '1s', ...from);
  expect(pruned).toMatchObject({ exit: 4, err: disputed });

  const live = await backUp(a);
  await cli(a, ...only, '@ledger/x');
  expect(await read(a, 'ledger')).toBe('december');
  expect((await cli(a, 'backup', 'verify', ...from)).out).toContain(`${stale.snapshot} is of an`);
  expect((await run(a, ...only, '@lost-7')).err).toContain('no snapshot');
  await cli(a, ...only, '@lost-7', '--snapshot', stale.snapshot);
  expect(await read(a, 'lost-7')).toBe('7');
  const restored = await json(fresh, 'restore', ...from, '--name', fresh);
  expect(restored).toMatchObject({ snapshot: live.snapshot });
});
