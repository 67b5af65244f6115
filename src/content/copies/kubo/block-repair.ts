/**
 * Replaces a corrupt block in kubo. In a repo that the agent has created and manages, it replaces
 * the block's file, which needs none of kubo's locks. Elsewhere it uses the API. kubo never
 * overwrites a block, so it is deleted first, and only when the right bytes are at hand.
 *
 * `block rm` walks every pin while it blocks all pinning. It fails on a pin with a corrupt inner
 * block, and waits for the network if one is missing. So the pins are checked offline first. Our
 * broken pins give way to holds until they are complete again. Anyone else's ends the repair.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { isHold, rootOfKuboPin } from '#daemons/kubo/agent-pins.ts';
import { type BlockKey, blockKey, cidOfKey, cidText, matchesKey } from '../../ipld/cid-text.ts';
import type { BrokenPin, KuboApi } from '../../stores/kubo/kubo-api.ts';
import type { KuboHolds } from '../../stores/kubo/kubo-holds.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { TableQueries } from '../../stores/kubo/table-queries.ts';
import { PostponedWrite } from '../../stores/write-watch.ts';
import type { PinRow, PinTable } from '../pin-table.ts';

/** kubo refuses to delete a block under a CID that a pin links to. No pin uses the CAR codec. */
const unusedCode = 0x0202;
/** Our own pinning ends sooner than this, unless it is large. */
const longCommandMs: Ms = 2000;

export interface RepairDeps {
  readonly kubo: KuboApi;
  readonly keeper: PinKeeper;
  readonly pinName: string;
  readonly holds: Pick<KuboHolds, 'during'>;
  readonly table: Pick<PinTable, 'find'>;
  readonly queries: Pick<TableQueries, 'keysOf'>;
  readonly requeue: (row: PinRow, why: string) => void;
}

export function createBlockRepair(deps: RepairDeps) {
  const { kubo, keeper, pinName } = deps;
  const oneAtATime = createMutex();
  /** The pin that ended the last repair. Checking it again is cheaper than checking all pins. */
  let obstacle: BrokenPin | null = null;
  /** The repairs that were waiting when the pins were last found intact share that check. */
  let intactAtMs = -Infinity;

  const inTheWay = ({ pin, block }: BrokenPin): Error =>
    new PostponedWrite(
      'damaged',
      `kubo deletes no block while its pin ${pin} has the corrupt or missing block ${block}; ` +
        `run \`ipfs pin rm ${pin}\`, and pin it again after the repair`,
    );

  async function isStillBroken({ pin, block }: BrokenPin): Promise<boolean> {
    if ((await kubo.findPin(pin)) === null) return false;
    const bytes = await kubo.block(block);
    return bytes === null || !(await matchesKey(blockKey(block), bytes));
  }

  /** The copy that this pin protects; null if the pin is someone else's. */
  async function copyOf(pin: CID): Promise<PinRow | null> {
    const name = (await kubo.findPin(pin))?.name ?? '';
    return keeper.counts(pin, name) ? deps.table.find(cidText(rootOfKuboPin(pin))) : null;
  }

  async function removeBrokenPins(): Promise<void> {
    if (obstacle !== null && (await isStillBroken(obstacle))) throw inTheWay(obstacle);
    obstacle = null;
    const broken = await kubo.brokenPins();
    const copies: (BrokenPin & { readonly row: PinRow })[] = [];
    for (const one of broken.filter(({ pin }) => !isHold(pin, pinName))) {
      const row = await copyOf(one.pin);
      if (row === null) {
        obstacle = one;
        throw inTheWay(one);
      }
      copies.push({ ...one, row });
    }
    for (const { pin } of broken) if (isHold(pin, pinName)) await kubo.removePin(pin);
    for (const { pin, block, row } of copies)
      await deps.holds.during(deps.queries.keysOf(row.id), async () => {
        deps.requeue(row, `damaged: block ${block} is corrupt or missing in kubo`);
        await kubo.removePin(pin);
      });
  }

  async function replace(key: BlockKey, bytes: Uint8Array, askedMs: Ms): Promise<void> {
    const cid = cidOfKey(key);
    const isStored = async (): Promise<boolean> => {
      const stored = await kubo.block(cid);
      return stored !== null && Buffer.compare(stored, bytes) === 0;
    };
    if (await isStored()) return;
    const link = kubo.link();
    if (link.state === 'up' && link.ownsRepo && link.folder !== undefined) {
      await (await kubo.files())?.replace(key, bytes);
      if (await isStored()) return;
    }
    if (intactAtMs < askedMs) {
      await removeBrokenPins();
      intactAtMs = performance.now();
    }
    const command = await kubo.pinningCommand(longCommandMs);
    if (command !== null)
      throw new PostponedWrite(
        'damaged',
        `kubo deletes no block while \`ipfs ${command}\` runs; it is tried again`,
      );
    await kubo.removeBlock(cidOfKey(key, unusedCode));
    await kubo.putBlocks([{ cid, bytes }]);
    if (!(await isStored()))
      throw new Error('it is corrupt again after it was written anew; check the disk of kubo');
  }

  /** Resolves once kubo returns these bytes. Throws `damaged` with the cause and the remedy. */
  return (key: BlockKey, bytes: Uint8Array): Promise<void> => {
    const askedMs = performance.now();
    return oneAtATime(() => replace(key, bytes, askedMs)).catch((cause: unknown) => {
      const why = `block ${key} is corrupt in kubo and was not replaced`;
      const Failure = cause instanceof PostponedWrite ? PostponedWrite : AgentError;
      throw new Failure('damaged', `${why}: ${asAgentError(cause).message}`, { cause });
    });
  };
}
