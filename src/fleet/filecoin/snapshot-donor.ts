/** Answers the members that renew their chain store: with a file, an export, or a tipset. */
import { freemem } from 'node:os';
import { AgentError } from '#base/error.ts';
import { memoryLimitOf } from '#base/system/cgroup.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  blocksWantedSchema,
  type SnapshotOffer,
  snapshotNameSchema,
} from '#base/wire/fleet/snapshot-message.ts';
import { storeBytesOf } from '#daemons/lotus/chain-store.ts';
import { isServing } from '#daemons/readiness.ts';
import { pathOf, readSnapshotNote, sizeOfFile } from './kept-snapshot.ts';
import type { MembersDeps } from './members.ts';
import type { Renewals } from './renewal.ts';
import type { RenewalDeps } from './renewal-job.ts';
import { readBlocksAt } from './renewal-questions.ts';
import { type ExportFacts, exportObjection } from './rules/room.ts';
import { offerOf } from './rules/snapshot-copy.ts';
import { contentHostOf } from './snapshot-exchange.ts';

type DonorDeps = MembersDeps & Pick<RenewalDeps, 'daemon' | 'watch' | 'signal'>;

async function machineOf(repo: string): Promise<ExportFacts['machine']> {
  const limit = memoryLimitOf();
  const belowLimit = limit === null ? Number.NaN : limit.bytes - (await limit.usedBytes());
  const freeMemoryBytes = Number.isNaN(belowLimit) ? freemem() : Math.min(freemem(), belowLimit);
  return { storeBytes: await storeBytesOf(repo), freeMemoryBytes };
}

export function serveSnapshots(deps: DonorDeps, renewals: Pick<Renewals, 'release'>): void {
  const { daemon, watch, content, signal } = deps;
  const { peers } = deps.node;
  const { mode, folder } = daemon.view();
  const repo = mode === 'managed' ? folder : null;

  /** An operator may have deleted the file. */
  async function offered(): Promise<{ offer: SnapshotOffer; path: string } | null> {
    if (repo === null || content.provider() === null) return null;
    const { plan, copy } = readSnapshotNote(repo);
    // The server may have replaced a file that a failed renewal has left.
    const offer = plan !== null || copy?.status === 'spare' ? offerOf(copy) : null;
    const path = pathOf(repo, copy);
    return offer !== null && (await sizeOfFile(path)) === offer.bytesTotal ? { offer, path } : null;
  }

  peers.serve('snapshot-offer', 'member', async () =>
    encode({ offer: (await offered())?.offer ?? null }),
  );

  peers.serve('snapshot-file', 'member', async (from, body) => {
    const { key, version } = decodeNodeMessage('request', snapshotNameSchema, body);
    const found = await offered();
    if (found?.offer.key !== key || found.offer.version !== version)
      throw new AgentError('not-found', 'it no longer has that file');
    await content.ready();
    const host = await contentHostOf(deps, from);
    return encode({ token: await content.engine.offerSnapshot({ file: found.path }, host) });
  });

  peers.serve('snapshot-release', 'member', async (_, body) => {
    if (repo !== null)
      await renewals.release(decodeNodeMessage('request', snapshotNameSchema, body));
    return encode(0);
  });

  peers.serve('chain-blocks', 'member', async (_, body) => {
    const { height } = decodeNodeMessage('request', blocksWantedSchema, body);
    const isSynced = watch.report()?.state === 'synced';
    return encode({ cids: isSynced ? await readBlocksAt(daemon, height, signal) : null });
  });

  peers.serve('chain-export', 'member', async (from) => {
    const lotus = daemon.endpoint();
    if (lotus === null || !isServing(daemon.view()))
      throw new AgentError('unavailable', 'its Lotus is not synced');
    const machine = repo === null ? null : await machineOf(repo);
    const objection = exportObjection({ genesis: watch.genesis(), machine });
    if (objection !== null) throw new AgentError('conflict', objection);
    await content.ready();
    const host = await contentHostOf(deps, from);
    return encode({ token: await content.engine.offerSnapshot({ lotus }, host) });
  });
}
