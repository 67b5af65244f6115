/** The suites in `backups/`, on one master. Each restore makes a cluster on a node of its own. */
import { afterAll, beforeAll, describe } from 'vitest';
import { badDaySuite } from './backups/bad-day.ts';
import { namesSuite } from './backups/names.ts';
import { targetSuite } from './backups/target.ts';
import { createCluster, freePorts } from './cluster.ts';
import { commandsOn } from './shared/backup-target.ts';

const names = ['master-1', 'master-6', 'master-7', 'master-8', 'master-9'];
const [s3Port = 0, ...gatewayPorts] = await freePorts(1 + names.length);
const gatewayPortOf = (node: string): number => gatewayPorts[names.indexOf(node)] ?? 0;
const cluster = await createCluster({
  // No line of the log may show a key.
  logLevel: 'debug',
  names,
  bare: names.slice(1),
  configOf: (node) => ({
    index: { enabled: false },
    replication: { min: 1 },
    gateway: { port: gatewayPortOf(node), host: '127.0.0.1' },
    // The second takes the place of the first.
    ...(['master-1', 'master-6'].includes(node) && { s3: { port: s3Port } }),
  }),
});

beforeAll(() => commandsOn(cluster).startAlone('master-1'));
afterAll(cluster.stop);

// The first needs a cluster without other content, and the last kills the master.
describe('a bad day', () => badDaySuite(cluster, 'master-7'));
describe('names in a backup file', () => namesSuite(cluster, gatewayPortOf));
describe('a target', () => targetSuite(cluster, s3Port, 'master-6'));
