/** Leechers read from holders that they can't dial. */
import { ok } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { contentPort } from '../chaos/network.ts';
import { line } from '../chaos/shell.ts';
import { until } from '../e2e/ask.ts';
import { withSites } from './sites.ts';
import { patience, read, upload } from './users.ts';

/**
 * Nobody can dial the worker or leecher-2, so these two need a circuit through the master.
 * leecher-1 can dial no content port at all, so the holders must dial it.
 */
export function leecherReads(): Promise<void> {
  const holders = ['master-1', 'worker-1'];
  const leechers = ['leecher-1', 'leecher-2'];
  const names = [...holders, ...leechers];
  const configOf = () => ({ content: { port: contentPort }, index: { enabled: false } });
  return withSites({ names, configOf }, async (sites) => {
    const { cluster, network, numberOf } = sites;
    for (const name of ['worker-1', ...leechers.slice(1)]) await network.hide(numberOf(name));
    const dials = `-s ${network.address(numberOf('leecher-1'))} -p tcp --syn --dport ${contentPort}`;
    await line(`iptables -w -A FORWARD ${dials} -j DROP`);
    sites.wire.distance(40);
    cluster.startAll();
    const areReady = async () => {
      const pages = await Promise.all(names.map(cluster.status));
      const seen = pages.flatMap((page) => page?.members ?? []);
      const hosts = seen.filter((one) => one.state === 'alive' && one.capabilities.length > 0);
      return hosts.length === names.length ** 2 || null;
    };
    await until('all know all content hosts', areReady, patience);

    for (const holder of holders.toReversed()) {
      const bytes = randomBytes(2_000_000);
      const request = `POST /v1/content?name=file&min=1&max=1&on=${holder}&wait=true`;
      const cid = await upload(sites, holder, request, bytes);
      for (const leecher of leechers) {
        const knows = async () => (await sites.ask(leecher, `/v1/pins/${cid}`)).ok || null;
        await until(`${leecher} knows the pin`, knows, patience);
        const beganMs = performance.now();
        ok(bytes.equals(await read(sites, leecher, cid)));
        console.log(
          `${leecher} read from ${holder} in ${Math.round(performance.now() - beganMs)} ms`,
        );
      }
    }
  });
}
