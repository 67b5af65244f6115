/**
 * Reads a user's CARs as one import, so a DAG may be spread over several files. The roots are those
 * that the caller names, or else those of the headers, or else the one block that nothing links to.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { unpacked } from '#base/system/byte-streams.ts';
import type { CarSource } from '../api.ts';
import { createCarScan, type KeepBlock, missingBelow, type Supply } from './car-file.ts';
import { isPlaceholder } from './car-sections.ts';
import { type BlockKey, blockKey, cidText, pinnableCid } from './cid-text.ts';
import { linksOf } from './dag.ts';
import { cidOfWalkKey, type DagLink, type WalkKey, walkKey } from './dag-walk.ts';

const rootsMax = 100;
const blocksMax = 2_000_000;
/** As large as the blocks that a pin can fetch, so that every export and backup comes back. */
const sectionBytesMax = 4 * 1024 * 1024;
const candidatesShownMax = 3;

function refusal(file: string, why: string, cause?: unknown): AgentError {
  const hint = cause === undefined ? '' : 'it is cut off or is no CAR file: ';
  const what = file === '' ? 'the CAR' : `the CAR ${file}`;
  return new AgentError('bad-request', `${what} is refused: ${hint}${why}`, { cause });
}

/** Keeps track of the blocks that no other block links to. */
function createRootSearch() {
  /** Maps each to the version of its CID. */
  const unlinked = new Map<WalkKey, CID['version']>();
  const linked = new Set<WalkKey>();

  function add(cid: CID, links: readonly DagLink[]): void {
    if (!linked.has(walkKey(cid))) unlinked.set(walkKey(cid), cid.version);
    for (const link of links) {
      unlinked.delete(walkKey(link.cid));
      linked.add(walkKey(link.cid));
    }
    if (linked.size > blocksMax) throw refusal('', `it links to more than ${blocksMax} blocks`);
  }

  function root(): CID {
    const found: CID[] = [];
    for (const [key, version] of unlinked) {
      found.push(version === 0 ? cidOfWalkKey(key).toV0() : cidOfWalkKey(key));
      if (found.length === candidatesShownMax) break;
    }
    const [first] = found;
    if (first === undefined) throw refusal('', 'it has no root and no blocks');
    if (unlinked.size === 1) return first;
    throw refusal(
      '',
      `it names no root, and nothing links to ${unlinked.size} of its blocks, such as ` +
        `${found.join(', ')}; add its other parts too, or name the root with --root`,
    );
  }

  return { add, root };
}

/**
 * Returns the distinct roots. Throws `bad-request` unless every block matches its CID and the DAG
 * of every root is complete. `kept` reads a block back. If there is a `supply`, it stores each
 * block that the CAR lacks, or throws.
 */
export async function readWholeCar(
  source: CarSource,
  keep: KeepBlock,
  kept: (key: BlockKey) => Promise<Uint8Array>,
  supply?: Supply,
): Promise<CID[]> {
  const { files, roots: asked = [] } =
    'files' in source ? source : { files: [{ path: '', content: source }] };
  const roots = new Map<string, CID>();
  const search = createRootSearch();

  function addRoot(root: CID): void {
    pinnableCid(cidText(root), 'the root of the CAR');
    if (roots.set(cidText(root), root).size > rootsMax)
      throw refusal('', `it names more than ${rootsMax} roots`);
  }

  for (const text of asked) {
    const root = pinnableCid(text, 'root');
    addRoot(text.startsWith('Qm') ? root.toV0() : root);
  }
  const scan = createCarScan(keep, {
    sectionBytesMax,
    blocksMax,
    onRoot: (root) => {
      if (asked.length === 0 && !isPlaceholder(root)) addRoot(root);
    },
    onBlock: (cid, links) => {
      if (roots.size === 0) search.add(cid, links);
    },
  });
  for await (const { path, content } of files)
    if (content !== null)
      await scan.read(swept(unpacked(content)), (why, cause) => refusal(path, why, cause));
  if (roots.size === 0) addRoot(search.root());
  await scan.takeInline(roots.values(), (why) => refusal('', why));

  const linksIn = async (cid: CID): Promise<DagLink[]> => linksOf(cid, await kept(blockKey(cid)));
  const whole = new Set<WalkKey>();
  for (const root of roots.values()) {
    const missing = await missingBelow(root, scan.received, linksIn, whole, supply);
    if (missing === blockKey(root)) throw refusal('', `it lacks its root block ${root}`);
    if (missing !== null)
      throw refusal(
        '',
        `it is cut off or partial: ${root} needs the block with multihash ${missing}; ` +
          'if the DAG has several files, add them with one command',
      );
  }
  return [...roots.values()];
}
