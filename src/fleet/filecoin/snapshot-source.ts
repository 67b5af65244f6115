/** Gets a verified snapshot onto this machine, while Lotus keeps running on its old chain store. */
import { existsSync } from 'node:fs';
import { mkdir, rm, stat } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { AgentError, asAgentError } from '../../base/error.ts';
import { sizeOf } from '../../base/words.ts';
import { blocksFolder, type RenewalNote, storeBytesOf } from '../../daemons/lotus/chain-store.ts';
import { freeBytesOf } from '../../system/disk-space.ts';
import { syncPath } from '../../system/durable-file.ts';
import type { RenewalOrder } from '../../wire/daemon-message.ts';
import type { ChainMember } from './members.ts';
import type { RenewalJob } from './renewal-job.ts';
import { commonGenesis } from './rules/comparison.ts';
import { inSnapshotProcess, type OnAmount } from './snapshot-work.ts';

/** An estimate of what Lotus's database adds to the blocks. */
const storeFactor = 1.25;
const donorsMax = 3;

export const downloadPath = (repo: string): string => join(repo, 'bellwether-snapshot');

/** The folder whose disk holds the blocks. */
export const blocksPath = (repo: string): string =>
  existsSync(join(repo, blocksFolder)) ? join(repo, blocksFolder) : repo;

const urlOf = (from: string): URL | null => (/^https?:\/\//.test(from) ? URL.parse(from) : null);

/** A node that has never answered is taken to belong to the fleet's network. */
const genesisOf = ({ watch, members }: RenewalJob): string | null =>
  watch.genesis() ?? commonGenesis(members.all());

function donorsOf(job: RenewalJob): ChainMember[] {
  const genesis = genesisOf(job);
  return job.members
    .all()
    .filter((one) => one.canExport && one.state === 'synced' && one.genesis === genesis)
    .slice(0, donorsMax);
}

/** Refuses a source that can't work, or returns its name. That leaves out a URL's secrets. */
export async function checkSource(job: RenewalJob, from: string | null): Promise<string> {
  if (from === null) {
    const [donor] = donorsOf(job);
    if (donor !== undefined) return donor.name;
    throw new AgentError(
      'conflict',
      'no other member reports a synced Lotus with an undisputed chain; use --from',
    );
  }
  const url = urlOf(from);
  if (url !== null) return `${url.origin}${url.pathname}`;
  if (!isAbsolute(from))
    throw new AgentError('bad-request', 'from: it takes an absolute path, or an http(s) URL');
  if ((await stat(from).catch(() => null))?.isFile()) return from;
  throw new AgentError('not-found', `the agent finds no file ${from} on its machine`);
}

const whileFetching =
  (job: RenewalJob): OnAmount =>
  async (amount) => {
    job.checkWanted();
    job.show('fetching', amount);
    const freeBytes = await freeBytesOf(job.repo);
    const dueBytes = (amount.bytesTotal ?? amount.bytes) - amount.bytes;
    if (freeBytes - dueBytes >= job.reserveBytes) return;
    throw new AgentError(
      'disk-full',
      `the disk of ${job.repo} has no room for the snapshot: ${sizeOf(freeBytes)} are free, and ` +
        `${sizeOf(job.reserveBytes)} must stay so. Put one on another disk, and use --from`,
    );
  };

/** Returns the name of the donor. */
async function fetchFromMembers(job: RenewalJob, file: string): Promise<string> {
  const failures: string[] = [];
  for (const { peer, name } of donorsOf(job)) {
    job.checkWanted();
    job.show('fetching', { source: name });
    await rm(file, { force: true });
    try {
      await job.members.fetchSnapshot(peer, file, whileFetching(job));
      return name;
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code === 'disk-full' || code === 'stopped') throw thrown;
      failures.push(`; ${name}: ${message}`);
    }
  }
  throw new AgentError('unavailable', `no member sent a snapshot${failures.join('')}`);
}

/** Whether the old store has to go first. Throws if the new one does not fit as ordered. */
async function mustDiscard(job: RenewalJob, order: RenewalOrder, bytes: number): Promise<boolean> {
  const neededBytes = bytes * storeFactor + job.reserveBytes;
  const freeBytes = await freeBytesOf(blocksPath(job.repo));
  if (freeBytes >= neededBytes) return false;
  const oldBytes = await storeBytesOf(job.repo);
  const lack =
    `the new store needs ${sizeOf(bytes * storeFactor)} beside the reserve of ` +
    `${sizeOf(job.reserveBytes)}, and ${sizeOf(freeBytes)} are free`;
  if (freeBytes + oldBytes < neededBytes)
    throw new AgentError('disk-full', `${lack}; the old one has only ${sizeOf(oldBytes)}`);
  if (!order.discardOld)
    throw new AgentError(
      'disk-full',
      `${lack}; --discard-old first deletes the old one (${sizeOf(oldBytes)}), with no way back`,
    );
  if (genesisOf(job) !== null || order.force) return true;
  throw new AgentError(
    'conflict',
    "no node has answered to confirm the snapshot's network; --force discards the old store anyway",
  );
}

export async function getSnapshot(
  job: RenewalJob,
  order: RenewalOrder,
): Promise<Omit<RenewalNote, 'stage' | 'startedAt'>> {
  const { from } = order;
  const snapshot = from === null || urlOf(from) ? downloadPath(job.repo) : from;
  await mkdir(job.repo, { recursive: true, mode: 0o700 });
  const source = await (from === null ? fetchFromMembers(job, snapshot) : checkSource(job, from));
  if (from !== null && urlOf(from))
    await inSnapshotProcess((child) => child.call('download', from, snapshot), whileFetching(job));
  await syncPath(job.repo);
  // The file's own size is a lower bound, and spares the wait for a verification.
  await mustDiscard(job, order, (await stat(snapshot)).size);
  job.show('verifying');
  const { genesis, height, bytes } = await inSnapshotProcess(
    (child) => child.call('verify', snapshot),
    (amount) => {
      job.checkWanted();
      job.show('verifying', amount);
    },
  );
  const expected = genesisOf(job) ?? genesis;
  if (genesis !== expected)
    throw new AgentError(
      'conflict',
      `the snapshot is of another network: its genesis is ${genesis}, and not ${expected}`,
    );
  return { source, snapshot, height, discardsOld: await mustDiscard(job, order, bytes) };
}
