/** A batch of 0.9 MB between distant voters is acknowledged, and costs no election. */
import { equal, ok } from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { type Sites, withSites } from './sites.ts';

export interface Link {
  readonly roundTripMs: number;
  readonly kilobits?: number;
  readonly loss?: number;
  readonly preset?: 'lan' | 'wan';
}

const names = ['master-1', 'worker-1', 'worker-2'];
const leader = 'master-1';

async function writeBatch({ ask }: Sites, name: string): Promise<void> {
  const operations = Array.from({ length: 1000 }, (_, row) => ({
    op: 'put',
    key: `${name}-${row}`,
    value: { text: 'x'.repeat(800) },
  }));
  const beganMs = performance.now();
  const answer = await ask(name, '/v1/index/content_metadata', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ operations }),
  });
  const text = await answer.text();
  console.log(
    `the batch at ${name}: ${answer.status}, ${Math.round(performance.now() - beganMs)} ms`,
  );
  equal(answer.status, 200, text);
}

/** The share of the time until `work` ends in which the leader acts. */
async function actingShare({ ask }: Sites, work: Promise<unknown>): Promise<number> {
  const samples: boolean[] = [];
  const isOver = work.then(() => true);
  while (!(await Promise.race([isOver, wait(50, false)]))) {
    const answer = await ask(leader, '/leader');
    await answer.arrayBuffer();
    samples.push(answer.ok);
  }
  return samples.filter((acts) => acts).length / samples.length;
}

export function largeWrite(link: Link): Promise<void> {
  return withSites({ names, preset: link.preset }, async (sites) => {
    const { cluster, wire } = sites;
    // The agents remember a link's shortest round trip, so it must be long from the start.
    wire.distance(link.roundTripMs);
    cluster.startAll();
    await cluster.leads(leader, 90_000);
    await cluster.voters(3);
    const terms = () =>
      Promise.all(names.map(async (name) => (await cluster.status(name))?.election.term));
    const before = await terms();
    wire.distance(link.roundTripMs, link.loss);
    for (const node of names.keys()) wire.uplink(node, link.kilobits ?? 0);
    for (const name of ['worker-1', leader]) {
      const share = await actingShare(sites, writeBatch(sites, name));
      console.log(`the leader acted for ${Math.round(share * 100)}% of it`);
      ok(share >= 0.95, `the leader acted for only ${share} of the write at ${name}`);
    }
    equal(`${await terms()}`, `${before}`, 'there was an election');
  });
}
