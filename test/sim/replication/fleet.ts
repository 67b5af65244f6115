/** Keeps a replication process on every running node of a world, each on its node's model disk. */
import { present } from '#base/assert.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Tags } from '#base/wire/files/pin-rule.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { QueryArgs, QueryName, QueryResult } from '#cluster/catalog/queries.ts';
import type { Limits } from '#replication/machine/limits.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import { openCatalogView } from './catalog-view.ts';
import { type CommittedPins, followCommittedPins } from './committed-pins.ts';
import { type CopyChecks, createCopyChecks, type Leading } from './copy-checks.ts';
import { createEditChecks, type EditChecks } from './edit-checks.ts';
import { createModelDisk, type ModelDisk } from './model-disk.ts';
import { createModelFolders, type ModelFolders } from './model-folders.ts';
import { createNameCopyChecks, type NameCopyChecks } from './name-copy-checks.ts';
import { type CallName, type ReplicaProcess, startReplicaProcess } from './replica-process.ts';

const syncMs: Ms = 30;

export interface Fleet {
  readonly world: World;
  readonly pins: CommittedPins;
  readonly checks: CopyChecks;
  readonly edits: EditChecks;
  readonly nameCopies: NameCopyChecks;
  readonly folders: ModelFolders;
  /** The copies that a new name gets. */
  copiesDefault: Copies;
  /** The blocks of all content that users have made. */
  readonly contents: Map<CidText, readonly CidText[]>;
  /** As of the newest committed entry. */
  tagsOf(peer: PeerId): Tags;
  query<Name extends QueryName>(name: Name, args: QueryArgs<Name>): QueryResult<Name>;
  diskOf(node: SimNode): ModelDisk;
  processOf(peer: PeerId): ReplicaProcess | null;
  /** Holds back the node's calls of this name, until `resume`. */
  delay(node: SimNode, name: CallName): { isCalled(): boolean; resume(): void };
  /** The machines of all nodes that believe that they lead. */
  leaders(): Leading[];
  acting(): Leading | null;
  close(): void;
}

export function startFleet(world: World, prng: Prng, limits: Limits): Fleet {
  const { queue } = world;
  const contents: Fleet['contents'] = new Map();
  const blocksOf = (cid: CidText): readonly CidText[] => contents.get(cid) ?? [cid];
  const disks = new Map<PeerId, ModelDisk>();
  const catalog = openCatalogView(world.log);
  const processes = new Map<PeerId, ReplicaProcess>();
  const delayed = new Map<string, (() => void)[]>();
  const pins = followCommittedPins(world, catalog);
  const checks = createCopyChecks({ world, pins, disks, blocksOf, limits });
  const folders = createModelFolders(contents);
  const edits = createEditChecks({ world, catalog, folders, disks });
  const nameCopies = createNameCopyChecks({ world, catalog, folders, disks });

  function diskOf({ id }: SimNode): ModelDisk {
    if (!disks.has(id)) disks.set(id, createModelDisk(blocksOf));
    return present(disks.get(id), 'a disk');
  }

  function processOf(peer: PeerId): ReplicaProcess | null {
    const found = processes.get(peer);
    return found === undefined || found.isEnded() ? null : found;
  }

  function start(node: SimNode): ReplicaProcess {
    const own = { node, catalog, disk: diskOf(node) };
    const shared = {
      world,
      blocksOf,
      limits,
      checks,
      edits,
      nameCopies,
      folders,
      processOf,
      copiesDefault: () => fleet.copiesDefault,
    };
    const onCall = (name: CallName, begin: () => void): void => {
      const waiting = delayed.get(`${node.id} ${name}`);
      if (waiting === undefined) begin();
      else waiting.push(begin);
    };
    const started = startReplicaProcess({ ...shared, ...own, onCall, prng: prng.fork() });
    processes.set(node.id, started);
    return started;
  }

  function sync(node: SimNode): void {
    if (node.state() === 'running') (processOf(node.id) ?? start(node)).sync();
  }

  function syncAll(): void {
    pins.all();
    edits.check();
    for (const node of world.nodes) sync(node);
    queue.in(syncMs, syncAll);
  }

  const leaders = (): Leading[] =>
    world.nodes.flatMap(
      (node) => (node.state() === 'running' && processOf(node.id)?.leading()) || [],
    );

  world.observer.listen((node, { type }) => {
    if (type === 'applied') queue.in(0.01, () => sync(node));
  });
  queue.in(0, syncAll);
  const fleet: Fleet = {
    world,
    pins,
    checks,
    edits,
    nameCopies,
    folders,
    copiesDefault: { min: 2, max: 2 },
    query: (name, args) => catalog.query(world.log.history().length, name, args),
    contents,
    tagsOf: (peer) => catalog.query(world.log.history().length, 'nodes.tags', {})[peer] ?? {},
    diskOf,
    processOf,
    delay: ({ id }, name) => {
      const waiting: (() => void)[] = [];
      delayed.set(`${id} ${name}`, waiting);
      return {
        isCalled: () => waiting.length > 0,
        resume: () => {
          delayed.delete(`${id} ${name}`);
          for (const begin of waiting) begin();
        },
      };
    },
    leaders,
    acting: () => leaders().find(({ mayAct }) => mayAct()) ?? null,
    close: catalog.close,
  };
  return fleet;
}
