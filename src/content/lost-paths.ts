/**
 * Finds the paths of a DAG that need a block which neither this node nor a provider has. It skips
 * what the table knows to be whole, so on a holder the cost follows the damage, not the size.
 */
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { type LostPaths, lostPathsMax } from '#base/wire/replication/upkeep-message.ts';
import { blockKey, cidText, inlineBytes, parseCid, rawCode } from './ipld/cid-text.ts';
import { linksOf } from './ipld/dag.ts';
import { createDagWalk } from './ipld/dag-walk.ts';
import { createPace } from './ipld/pace.ts';
import { createFolderBlocks, targetOfLink } from './ipld/tree-edit/folder-blocks.ts';
import { createLoader, type ReadDeps } from './reads.ts';
import type { BlockLinks } from './stores/block-links.ts';
import { brokenStamp } from './stores/stored-states.ts';

/** Keeps the answer small enough for one message. */
const charactersMax = 100_000;
/** The hex digits before each name in a shard. A link to an inner shard has nothing else. */
const bucketDigits = 2;

interface LostPathDeps extends ReadDeps {
  readonly links: Pick<BlockLinks, 'find' | 'isWhole'>;
  readonly signal: AbortSignal;
}

export async function findLostPaths(
  deps: LostPathDeps,
  rootText: CidText,
  withinMs: Ms,
): Promise<LostPaths> {
  const { store, links, verifiedBlocks } = deps;
  const root = parseCid(rootText, 'cid');
  const signal = AbortSignal.any([deps.signal, AbortSignal.timeout(withinMs)]);
  const pace = createPace(signal);
  const lost = new AgentError('unavailable', 'no running node has the block');
  const paths = new Set<string>();
  const holes = new Set<CidText>();
  let characters = 0;

  function isHere(cid: CID): boolean {
    const key = blockKey(cid);
    const node = links.find(cid, key);
    if (node !== null && links.isWhole(node)) return true;
    return cid.code === rawCode && store.has(key) && node?.stamp !== brokenStamp;
  }

  /** Throws `lost`. A store that is down, or a slow provider, gives another error. */
  async function load(cid: CID): Promise<Uint8Array> {
    const here = inlineBytes(cid) ?? (await verifiedBlocks.read(blockKey(cid)));
    const fetch = createLoader(deps, cid, { signal }, root);
    try {
      return here ?? (await fetch(cid));
    } catch (thrown) {
      throw !signal.aborted && asAgentError(thrown).code === 'unavailable' ? lost : thrown;
    }
  }

  async function readFile(top: CID): Promise<void> {
    const walk = createDagWalk(top);
    for await (const { cid } of walk.steps(signal))
      if (!isHere(cid)) walk.descend(linksOf(cid, await load(cid)));
  }

  async function readEntry(cid: CID, path: string): Promise<void> {
    await pace();
    if (isHere(cid)) return;
    // A decoded folder may come from a cache, which says nothing about its block.
    await load(cid);
    const folder = await createFolderBlocks(load).read(cid);
    if (folder === null) return readFile(cid);
    const children = folder.links.map((link) => {
      const name = link.name.slice(folder.isShard ? bucketDigits : 0).toWellFormed();
      const child = targetOfLink(link).cid.toV1();
      return { name, child, isBroken: links.find(child, blockKey(child))?.stamp === brokenStamp };
    });
    // The time may not suffice for a large DAG, so known damage comes first.
    children.sort((a, b) => Number(b.isBroken) - Number(a.isBroken));
    for (const { name, child } of children) await visit(child, name ? `${path}/${name}` : path);
  }

  /** A folder with a lost shard stands for everything in it. */
  function note(cid: CID, path: string): void {
    const isCovered = [...paths].some((folder) => path.startsWith(`${folder}/`));
    for (const below of paths) if (below.startsWith(`${path}/`)) paths.delete(below);
    if (!isCovered) characters += path.length;
    if (Math.max(paths.size, holes.size) === lostPathsMax || characters > charactersMax)
      throw new AgentError('too-large', 'too many paths are damaged');
    if (!isCovered) paths.add(path);
    holes.add(cidText(cid));
  }

  async function visit(cid: CID, path: string): Promise<void> {
    try {
      await readEntry(cid, path);
    } catch (thrown) {
      if (thrown !== lost) throw thrown;
      note(cid, path);
    }
  }

  const isComplete = await visit(root, '').then(
    () => true,
    (thrown: unknown) => {
      if (signal.aborted || asAgentError(thrown).code === 'too-large') return false;
      throw thrown;
    },
  );
  return {
    paths: [...paths].map((path) => path || '/').sort(),
    holes: [...holes].sort(),
    isComplete,
  };
}
