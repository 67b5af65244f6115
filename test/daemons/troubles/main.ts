/** Runs rows of the table on one cluster, and prints their times. Takes FOLDER SETUP ROW... */
import { makeExternal } from './external.ts';
import { createMachines, type Target } from './machines.ts';
import { incidentsAfter, type Row, rows, spare } from './rows.ts';
import { allWork, leader } from './verdicts.ts';

export type Setup = 'managed' | 'external' | 'one-kubo';

const [dir = '', setup = '', ...chosen] = process.argv.slice(2);
const all: Target[] = [
  { name: 'worker-1', type: 'ipfs' },
  { name: 'worker-2', type: 'ipfs_cluster_service' },
  { name: 'leecher-1', type: 'ipfs_cluster_follow' },
];
const targets = setup === 'one-kubo' ? all.slice(0, 1) : all;
const names = [leader, ...targets.map(({ name }) => name)];
const report = (what: string): void => console.log(`${Math.round(process.uptime())} s: ${what}`);

const machines = await createMachines(dir, [...names, spare]);
for (const name of names) machines.start(name);
await machines.leads(leader);
await allWork(machines);
const operator = setup === 'external' ? await makeExternal(machines) : null;
if (operator !== null) await allWork(machines);
report('all work');
for (const row of chosen as Row[]) {
  await rows[row]({ machines, operator, targets });
  report(`${row} is over`);
  await allWork(machines, incidentsAfter[row]);
  report('all work');
}
process.exit(0);
