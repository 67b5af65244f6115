/** The node that took new content over a thin link is killed at the moment of its answer. */
import { deepEqual } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { doors, type Entrance, inPause } from '../e2e/doors.ts';
import { withSites } from './sites.ts';
import { holdersOf, start } from './users.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const adder = 'master-2';
const [clusterApiPort, kuboPort] = [9094, 9095];

interface Terms {
  /** How often each door is tried. */
  readonly rounds: number;
  readonly megabytes: number;
  readonly kilobits: number;
  readonly isPaused: boolean;
}

export function lostAdder({ rounds, megabytes, kilobits, isPaused }: Terms): Promise<void> {
  const configOf = () => ({ clusterApi: { port: clusterApiPort, proxyPort: kuboPort } });
  return withSites({ names, configOf, preset: 'lan' }, async (sites) => {
    const { cluster, wire, ask } = sites;
    await start(sites);
    await cluster.voters(names.length);
    wire.uplink(sites.numberOf(adder), kilobits, 50);
    const at: Entrance = { cluster, name: adder, clusterApiPort, kuboPort };
    const lost: string[] = [];

    async function tryEachDoor(): Promise<void> {
      for (const [what, door] of Object.entries(doors)) {
        const cid = await door(at, randomBytes(megabytes * 1_000_000));
        await cluster.signal(adder, 'SIGKILL');
        if (holdersOf(sites, cid).every((name) => name === adder)) lost.push(`${what}: ${cid}`);
        // The disk of the test would fill. A name keeps its content.
        await ask('master-1', `/v1/pins/${cid}?confirmMany=true`, { method: 'DELETE' });
        cluster.start(adder);
        await cluster.leader();
        await cluster.voters(names.length);
      }
    }

    for (let round = 0; round < rounds; round++)
      await (isPaused ? inPause(at, tryEachDoor) : tryEachDoor());
    deepEqual(lost, []);
    console.log(`${rounds * Object.keys(doors).length} answers, and no file was lost`);
  });
}
