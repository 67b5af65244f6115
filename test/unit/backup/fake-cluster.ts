/** A catalog and blocks in memory as the source of backups, and a target in a scratch folder. */
import { hash } from 'node:crypto';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode } from '@ipld/dag-cbor';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { onTestFinished } from 'vitest';
import { type BackupSource, makeSnapshot } from '../../../src/backup/make-snapshot.ts';
import { claimRepository, openRepository } from '../../../src/backup/repository.ts';
import { readList, snapshotsIn } from '../../../src/backup/snapshots.ts';
import { withStoredDags } from '../../../src/backup/stored-dags.ts';
import type { Target } from '../../../src/backup/targets/api.ts';
import { openTarget } from '../../../src/backup/targets/open-target.ts';
import { withWorkspace } from '../../../src/backup/workspace.ts';
import { present } from '../../../src/base/assert.ts';
import { carHeader, readCar, sectionHead } from '../../../src/content/formats/car-file.ts';
import { dagCborCode, rawCode } from '../../../src/content/formats/cid-text.ts';
import { encodeBackup } from '../../../src/store/backup-file.ts';
import { writeSnapshot } from '../../../src/store/snapshot-file.ts';
import { bytesOf } from '../../conformance/content.ts';
import { clusterId, configurationOf, epoch } from '../../formats/samples.ts';
import { createBench, pin } from '../catalog/log-writer.ts';

export const passphrase = Buffer.from('correct horse battery');
/** A cheap key, so that a test can open its target many times. */
export const owner = { passphrase, clusterId, workFactor: 2 };

export async function fakeCluster() {
  const scratch = mkdtempSync(join(tmpdir(), 'bellwether-backups-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  const folder = join(scratch, 'target');
  const target = await openTarget(folder, {});
  const bench = createBench();
  const blocks = new Map<string, Uint8Array>();
  const asked: string[] = [];
  let nights = 0;

  function put(code: number, bytes: Uint8Array): CID {
    const cid = CID.createV1(code, create(0x12, hash('sha256', bytes, 'buffer')));
    blocks.set(`${cid}`, bytes);
    return cid;
  }

  const source: BackupSource = {
    hold: async () => undefined,
    mayPass: () => false,
    async backupFile() {
      const index = bench.catalog.appliedIndex();
      const { path } = writeSnapshot(join(scratch, 'catalog'), index, bench.catalog.dump());
      const peerId = 'peer-1';
      const position = { index, term: 1, hash: present(bench.entries.at(-1), 'an entry').hash };
      const meta = {
        clusterId,
        epoch,
        ...position,
        configuration: configurationOf(peerId),
        configurationIndex: 1,
      };
      nights += 1;
      const header = {
        format: 'bellwether-backup',
        version: 1,
        createdAt: new Date(Date.UTC(2030, 0, nights)).toISOString(),
        software: '0',
        clusterId,
        epoch,
        epochNumber: 1,
        parentEpoch: null,
        meta,
        node: { name: 'a', peerId },
        linearizable: true,
        withBlocks: false,
      } as const;
      return encodeBackup({ header, catalog: createReadStream(path), blocks: null });
    },
    async *readBlocks(wanted) {
      yield carHeader([]);
      for (const { cid } of wanted) {
        asked.push(cid);
        const bytes = blocks.get(cid);
        if (bytes) yield* [sectionHead(CID.parse(cid).bytes, bytes.length), bytes];
      }
    },
  };

  const open = () => openRepository(target, passphrase);

  return {
    scratch,
    folder,
    target,
    blocks,
    asked,
    bench,
    source,
    open,
    leaf: (seed: number, length = 30_000): CID => put(rawCode, bytesOf(seed, length)),
    node: (...links: CID[]): CID => put(dagCborCode, encode(links)),
    pin: (...roots: CID[]): void => {
      for (const root of roots) bench.run(pin(`${root}`));
    },
    unpin: (root: CID) => bench.run({ type: 'pin.rm', cid: `${root}`, expectedVersion: null }),
    /** A pack takes four leaves of the usual size. */
    backUp: (
      how: { to?: Target; from?: BackupSource; isNewGeneration?: boolean; packBytes?: number } = {},
    ) =>
      withWorkspace(join(scratch, 'cache'), async (workspace) =>
        makeSnapshot(() => claimRepository(how.to ?? target, owner), how.from ?? source, {
          only: null,
          isNewGeneration: how.isNewGeneration ?? false,
          workspace,
          onBegin: () => () => undefined,
          packBytes: how.packBytes ?? 100_000,
        }),
      ),
    /** Reads the newest snapshot without a cache. `readCar` checks every block's hash and links. */
    restore: (from = target) =>
      withWorkspace(null, async (workspace) => {
        const repository = await openRepository(from, passphrase);
        const [newest] = await Array.fromAsync(
          snapshotsIn(repository, repository.generations, () => undefined),
        );
        const snapshot = present(newest, 'a snapshot');
        const listed = await Array.fromAsync(readList(repository, snapshot));
        return withStoredDags(repository, snapshot, workspace, async (dags) => {
          const wanted = listed.map(({ cid }) => CID.parse(cid));
          const selected = (await dags.select(wanted)).blocks(() => undefined);
          const { roots } = await readCar(
            { roots: wanted, blocks: selected },
            async () => undefined,
          );
          return { roots: [...roots].sort(), problems: dags.problems() };
        });
      }),
  };
}

export const textsOf = (...cids: CID[]): string[] => cids.map(String).sort();

export type Fake = Awaited<ReturnType<typeof fakeCluster>>;

/** Six leaves below two nodes and a root. */
export const treeOf = ({ node, leaf }: Fake, seed: number) =>
  node(...[0, 10].map((at) => node(...[1, 2, 3].map((one) => leaf(seed + at + one)))));

export const verifyOptionsOf = ({ scratch }: Fake) => ({
  passphrase,
  folder: scratch,
  onProgress: () => undefined,
});
