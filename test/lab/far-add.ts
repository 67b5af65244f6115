/** Small adds at a site far from the leader. It prints their times, which no test judges. */
import { equal } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { withSites } from './sites.ts';
import { holdersOf, start, upload } from './users.ts';

export function farAdd({ adds }: { adds: number }): Promise<void> {
  return withSites({ names: ['master-1', 'worker-1', 'worker-2'] }, async (sites) => {
    const { wire, ask } = sites;
    wire.between(0, 1, 150);
    wire.between(0, 2, 80);
    wire.between(1, 2, 120);
    await start(sites);
    const times: number[] = [];
    for (let count = 0; count < adds; count++) {
      // Longer than a near node keeps the leader's list of takers.
      await wait(1500);
      const beganMs = performance.now();
      const request = 'POST /v1/content?name=small&min=2&max=2';
      const cid = await upload(sites, 'worker-1', request, randomBytes(1000));
      times.push(Math.round(performance.now() - beganMs));
      equal(holdersOf(sites, cid).length, 2);
      const pin = await (await ask('worker-1', `/v1/pins/${cid}`)).json();
      equal((pin as { allocations: string[] }).allocations.length, 2);
    }
    console.log(`adds: ${times.join(', ')} ms`);
  });
}
