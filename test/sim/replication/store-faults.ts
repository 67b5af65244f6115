/** Injects faults into the model stores, as episodes that end by themselves. */
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { SimNode } from '../sim-node-api.ts';
import { journal } from './edit-checks.ts';
import type { Fleet } from './fleet.ts';
import { type ModelDisk, usualCallMs } from './model-disk.ts';

const storeFaultKinds = [
  'damaged-store',
  'rotten-store',
  'slow-store',
  'stuck-store',
  'full-store',
  'store-down',
  'wiped-store',
  'long-outage',
] as const;
type StoreFaultKind = (typeof storeFaultKinds)[number];

/** The journal takes no edit after its newest holders are lost, so that is rare. */
const lossChance = 0.1;

export interface StoreFaults {
  strike(): void;
  /** Ends all episodes. Damage stays. */
  stopAll(): void;
}

type Episode = (node: SimNode, disk: ModelDisk, lastsMs: Ms) => void;

export function createStoreFaults(fleet: Fleet, prng: Prng): StoreFaults {
  const { world } = fleet;
  const { queue } = world;
  let isOver = false;

  function damage(disk: ModelDisk): void {
    if (isOver || disk.blocks.size === 0) return;
    const block = prng.pick([...disk.blocks.keys()]);
    world.trace.line(queue.nowMs(), () => `--- block ${block} goes bad`);
    disk.spoil(queue.nowMs(), () => {
      if (prng.chance(0.5)) disk.blocks.delete(block);
      else disk.blocks.set(block, 'corrupt');
    });
  }

  const flag =
    (name: 'isStuck' | 'isFull' | 'isDown'): Episode =>
    (_, disk, lastsMs) => {
      disk[name] = true;
      queue.in(lastsMs, () => {
        if (!isOver) disk[name] = false;
      });
    };

  const episodes: Record<StoreFaultKind, Episode> = {
    'damaged-store': (_, disk) => damage(disk),
    // A user's read finds each bad block, some of them during the pass that an earlier one began.
    'rotten-store': (node, disk) => {
      disk.callMs = 10;
      for (let i = 0; i < 4; i++)
        queue.in(prng.range(0, 300), () => {
          damage(disk);
          for (const block of disk.blocks.keys()) fleet.processOf(node.id)?.store.serve(block);
        });
      queue.in(1000, () => {
        disk.callMs = usualCallMs;
      });
    },
    'slow-store': (_, disk, lastsMs) => {
      disk.callMs = prng.range(5, 100);
      queue.in(lastsMs, () => {
        disk.callMs = usualCallMs;
      });
    },
    'stuck-store': flag('isStuck'),
    'full-store': flag('isFull'),
    'store-down': flag('isDown'),
    // The store notices only after a while, and its table is there until then.
    'wiped-store': (node, disk) => {
      disk.spoil(queue.nowMs(), () => disk.blocks.clear());
      queue.in(prng.range(0, 500), () => {
        for (const [cid, { state }] of disk.rows)
          if (state === 'pinned') disk.heldMs.set(cid, queue.nowMs());
        disk.spoil(queue.nowMs(), () => {
          disk.rows.clear();
          disk.leases.clear();
          disk.blocks.clear();
        });
        disk.scrub = null;
        fleet.processOf(node.id)?.store.reopen();
      });
    },
    'long-outage': (node, _, lastsMs) => {
      if (node.state() === 'absent') return;
      world.end(node.number, 'power');
      queue.in(3000 + lastsMs, () => {
        if (world.nodes[node.number] === node) world.start(node.number);
      });
    },
  };

  const holdersOfJournal = (): SimNode[] => {
    const cid = fleet.edits.record(journal)?.versions[0].cid;
    return world.nodes.filter((node) => cid !== undefined && fleet.diskOf(node).rows.has(cid));
  };

  /** One holder misses some edits, and returns when all that have them are wiped. */
  function loseNewestHolders(survivor: SimNode): void {
    world.trace.line(queue.nowMs(), () => `--- only ${survivor.id} is to keep the ${journal}`);
    world.end(survivor.number, 'power');
    queue.in(prng.range(500, 3000), () => {
      for (const node of isOver ? [] : holdersOfJournal())
        if (node !== survivor) episodes['wiped-store'](node, fleet.diskOf(node), 0);
      if (world.nodes[survivor.number] === survivor) world.start(survivor.number);
    });
  }

  return {
    strike: () => {
      const holders = holdersOfJournal().filter((node) => node.state() !== 'absent');
      if (holders.length > 1 && prng.chance(lossChance))
        return loseNewestHolders(prng.pick(holders));
      const node = prng.pick(world.nodes.filter(({ admitted }) => admitted));
      const kind = prng.chance(0.3) ? 'damaged-store' : prng.pick(storeFaultKinds);
      const lastsMs = prng.chance(0.5) ? prng.range(50, 1500) : prng.range(1000, 8000);
      world.trace.line(queue.nowMs(), () => `--- ${kind} on ${node.id}, ${lastsMs.toFixed(0)} ms`);
      episodes[kind](node, fleet.diskOf(node), lastsMs);
    },
    stopAll: () => {
      isOver = true;
      const calm = { isStuck: false, isFull: false, isDown: false, callMs: usualCallMs };
      for (const node of world.nodes) Object.assign(fleet.diskOf(node), calm);
    },
  };
}
