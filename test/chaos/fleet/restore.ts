/** Backs the fleet up, and gets the whole cluster back on empty machines, as the manual says. */
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../e2e/ask.ts';
import type { Ended } from '../../e2e/command.ts';
import type { ChaosNode } from '../cluster.ts';
import type { Fleet } from './machines.ts';

const keyOf = ({ dir }: Fleet): string => join(dir, 'backup.key');
const targetOf = ({ dir }: Fleet): string => join(dir, 'backups');

async function outputOf(what: string, running: Promise<Ended>): Promise<string> {
  const { exit, out, err } = await running;
  if (exit !== 0) throw new Error(`${what} exited with ${exit}: ${JSON.stringify(out + err)}`);
  return out.trim();
}

export async function backUp(fleet: Fleet): Promise<void> {
  writeFileSync(keyOf(fleet), randomBytes(32).toString('base64'), { mode: 0o600 });
  const words = ['backup', '--to', targetOf(fleet), '--key-file', keyOf(fleet)];
  await outputOf('backup', fleet.runOn(fleet.first, ...words));
}

async function admit(fleet: Fleet, node: ChaosNode): Promise<void> {
  const role = node.name.replace(/-\d+$/, '');
  const creating = fleet.runOn(fleet.first, 'token', 'create', '--role', role, '--name', node.name);
  const token = await outputOf('token create', creating);
  await outputOf('join', fleet.run('join', token, '--data', node.data, '--no-start'));
  fleet.cluster.start(node);
}

export async function restore(fleet: Fleet): Promise<void> {
  const { cluster, first, nodes } = fleet;
  await fleet.cutPower(nodes);
  for (const { data } of nodes) rmSync(data, { recursive: true });
  nodes.forEach(fleet.logs.rewind);
  const source = ['--from', targetOf(fleet), '--key-file', keyOf(fleet)];
  await outputOf('restore', fleet.run('restore', ...source, '--data', first.data));
  cluster.start(first);
  const leads = async () => (await cluster.page(first))?.election.acting || null;
  await until('the restored master leads', leads, { deadlineMs: 60_000, everyMs: 200 });
  for (const node of nodes.filter((other) => other !== first)) await admit(fleet, node);
}
