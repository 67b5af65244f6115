/** A catalog and blocks in memory as the source of backups, and a target in a scratch folder. */

import { hash } from 'node:crypto';
import { createReadStream, globSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode } from '@ipld/dag-cbor';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { decodeEnvelope } from '#base/wire/cluster/command.ts';
import { namesGet, settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { encodeBackup } from '#cluster/log/backup-file.ts';
import { writeSnapshot } from '#cluster/log/snapshot-file.ts';
import { carHeader, readCar, sectionHead } from '#content/ipld/car-file.ts';
import { dagCborCode, rawCode } from '#content/ipld/cid-text.ts';
import { cidOfWalkKey } from '#content/ipld/dag-walk.ts';
import { createFolderBlocks, type Linked } from '#content/ipld/tree-edit/folder-blocks.ts';
import { emptyFolder, replaceEntries } from '#content/ipld/tree-edit/folders.ts';
import { faultsOf } from '#files/backup/damage.ts';
import { readHistory } from '#files/backup/history.ts';
import { type BackupSource, makeSnapshot } from '#files/backup/make-snapshot.ts';
import { openOrInitRepository, openRepository } from '#files/backup/repository.ts';
import { readList } from '#files/backup/snapshot-files.ts';
import { withContents } from '#files/backup/stored-dags.ts';
import type { Target } from '#files/backup/targets/api.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { withWorkspace } from '#files/backup/workspace.ts';
import { bytesOf } from '../../../conformance/content.ts';
import { filesBelow } from '../../../e2e/shared/backup-target.ts';
import { clusterId, configurationOf, epoch } from '../../../formats/samples.ts';
import { scratchHome } from '../../cli/command-line.ts';
import { createBench, pin, put as putRow } from '../../cluster/catalog/log-writer.ts';

export const passphrase = Buffer.from('correct horse battery');
/** A cheap key, so that a test can open its target many times. */
export const owner = { passphrase, clusterId, workFactor: 2 };

export const dayMs = 86_400_000;

/** The CIDs of files by their paths. */
export type Files = Readonly<Record<string, string>>;

export async function fakeCluster() {
  const scratch = mkdtempSync(join(tmpdir(), 'bellwether-backups-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  const folder = join(scratch, 'target');
  const target = await openTarget(folder, {});
  let bench = createBench();
  const blocks = new Map<string, Uint8Array>();
  const asked: string[] = [];
  /** Each run adds a day. */
  const clock = { wallMs: Date.UTC(2020, 0, 0) };
  /** What the next catalogs say of their history. */
  const line = { epochNumber: 1, epoch, linearizable: true, pinsetLack: '' };
  const { write, run } = scratchHome();
  const keyFile = write('key', passphrase);

  function put(code: number, bytes: Uint8Array): CID {
    const cid = CID.createV1(code, create(0x12, hash('sha256', bytes, 'buffer')));
    blocks.set(`${cid}`, bytes);
    return cid;
  }

  const source: BackupSource = {
    hold: async () => void bench.run(putRow('hold', {})),
    isTransient: () => false,
    async backupFile() {
      const index = bench.catalog.appliedIndex();
      const { path } = writeSnapshot(join(scratch, 'catalog'), index, bench.catalog.dump());
      const peerId = 'peer-1';
      const position = { index, term: 1, hash: present(bench.entries.at(-1), 'an entry').hash };
      const meta = {
        clusterId,
        epoch: line.epoch,
        ...position,
        configuration: configurationOf(peerId),
        configurationIndex: 1,
      };
      clock.wallMs += dayMs;
      const header = {
        format: 'bellwether-backup',
        version: 1,
        createdAt: new Date(clock.wallMs).toISOString(),
        software: '0',
        clusterId,
        epoch: line.epoch,
        epochNumber: line.epochNumber,
        parentEpoch: line.epochNumber === 1 ? null : epoch,
        meta,
        node: { name: 'a', peerId },
        linearizable: line.linearizable,
        ...(line.pinsetLack !== '' && { pinsetLack: line.pinsetLack }),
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

  const load = async (cid: CID) => present(blocks.get(`${cid}`), 'a block');
  const unpin = (root: CID | string) =>
    bench.run({ type: 'pin.rm', cid: `${root}`, expectedVersion: null });

  async function folderOf(files: Files): Promise<Linked> {
    const entries = new Map<string, Linked>();
    for (const [name, below] of Map.groupBy(Object.entries(files), ([path]) =>
      path.replace(/\/.*/, ''),
    )) {
      const file = files[name];
      const inner = Object.fromEntries(
        below.map(([path, cid]) => [path.slice(name.length + 1), cid]),
      );
      entries.set(name, file ? { cid: CID.parse(file), size: 1 } : await folderOf(inner));
    }
    const folders = createFolderBlocks(load);
    const made = await replaceEntries(folders, emptyFolder, entries);
    for (const [key, bytes] of folders.written) blocks.set(`${cidOfWalkKey(key)}`, bytes);
    return made;
  }

  /** The name keeps only the `earlier` versions, and null removes it. Resolves with its CID. */
  async function setName(
    name: string,
    files: Files | null,
    earlier: string[] = [],
  ): Promise<string> {
    const old = namesGet(bench.db, { name });
    const cid = files ? `${(await folderOf(files)).cid}` : '';
    for (const one of old?.versions ?? []) if (!earlier.includes(one.cid)) unpin(one.cid);
    if (files) bench.run(pin(cid));
    for (const command of writeName(
      name,
      old,
      files && {
        versions: [cid, ...earlier].map((one) => ({ cid: one })),
        settings: settingsDefault,
      },
    ))
      bench.run(command);
    return cid;
  }

  /** Returns a function that sets the catalog back to now, as an image of a data folder does. */
  function takeImage(): () => void {
    const [, ...entries] = bench.entries;
    return () => {
      bench = createBench();
      for (const { data } of entries) bench.run(decodeEnvelope(data).command);
    };
  }

  const cli = (...words: string[]) =>
    run([...words, '--from', folder, '--key-file', keyFile], {
      XDG_CACHE_HOME: mkdtempSync(join(scratch, 'cold-')),
    });

  return {
    clock,
    line,
    setName,
    takeImage,
    /** Runs a command on the target, without a cache. */
    cli,
    async json(...words: string[]) {
      const { code, out, err } = await cli(...words, '--json');
      return { ...JSON.parse(out), exit: code, err };
    },
    file: (seed: number, length = 30_000): string => `${put(rawCode, bytesOf(seed, length))}`,
    scratch,
    folder,
    target,
    blocks,
    asked,
    get bench() {
      return bench;
    },
    source,
    open,
    leaf: (seed: number, length = 30_000): CID => put(rawCode, bytesOf(seed, length)),
    node: (...links: CID[]): CID => put(dagCborCode, encode(links)),
    pin: (...roots: CID[]): void => {
      for (const root of roots) bench.run(pin(`${root}`));
    },
    unpin,
    /** A pack takes four leaves of the usual size. */
    backUp: (
      how: {
        to?: Target;
        from?: BackupSource;
        isNewGeneration?: boolean;
        packBytes?: number;
        only?: string[] | null;
      } = {},
    ) =>
      withWorkspace(join(scratch, 'cache'), async (workspace) =>
        makeSnapshot(() => openOrInitRepository(how.to ?? target, owner), how.from ?? source, {
          only: how.only ?? null,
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
        const history = await readHistory(repository, workspace.folder);
        const snapshot = present(history.snapshots[0], 'a snapshot');
        const listed = await Array.fromAsync(readList(history, snapshot));
        return withContents(history, workspace, async ({ dags }) => {
          const wanted = listed.map(({ cid }) => CID.parse(cid));
          const selected = (await dags.select(wanted)).blocks(() => undefined);
          const { roots } = await readCar(
            { roots: wanted, blocks: selected },
            async () => undefined,
          );
          return { roots: [...roots].sort(), problems: faultsOf(repository) };
        });
      }),
  };
}

export const textsOf = (...cids: CID[]): string[] => cids.map(String).sort();

export type Fake = Awaited<ReturnType<typeof fakeCluster>>;

/** Six leaves below two nodes and a root. */
export const treeOf = ({ node, leaf }: Fake, seed: number) =>
  node(...[0, 10].map((at) => node(...[1, 2, 3].map((one) => leaf(seed + at + one)))));

/** The paths of a generation's packs, the largest first. Those of spares are small. */
export const packsOf = ({ folder }: Pick<Fake, 'folder'>, generation = 1): string[] =>
  globSync(join(folder, `g${generation}/packs/*`)).sort(
    (a, b) => statSync(b).size - statSync(a).size,
  );

export const bytesIn = (folder: string): number =>
  filesBelow(folder).reduce((sum, path) => sum + statSync(join(folder, path)).size, 0);

/** The target on a disk of this size. */
export function onDiskOf({ target, folder }: Fake, capacity: number): Target {
  const freeBytes = async () => capacity - bytesIn(folder);
  const inTurn = createMutex();
  const put: Target['put'] = (path, open) =>
    inTurn(async () => {
      const bytes = Buffer.concat(await Array.fromAsync(open()));
      if (bytes.length > (await freeBytes())) throw new AgentError('disk-full', 'it is full');
      await target.put(path, () => [bytes]);
    });
  return { ...target, freeBytes, put };
}
