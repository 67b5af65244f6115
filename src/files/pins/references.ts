/** Finds what a user's text stands for: a CID in any spelling, or `@NAME`, each with a path. */
import type { CID } from 'multiformats/cid';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { noName, versionOf } from '#cluster/catalog/names/name-versions.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { derivedPut } from '#cluster/catalog/pins/pin-sizes.ts';
import { cidOf, cidReferenceOf, exactReferenceOf } from '#content/ipld/cid-reference.ts';
import { cidText, inlineBytes, parseCid, pinnableCid } from '#content/ipld/cid-text.ts';
import {
  asVersionReference,
  isNameReference,
  type VersionReference,
  versionReferenceOf,
} from '#content/ipld/name-reference.ts';
import type { PutCondition } from '#content/ipld/tree-edit/changes.ts';
import { latestRead, localRead, type PinDeps, type Reading } from './api.ts';
import type { PinTarget } from './rules.ts';

type Deps = Pick<PinDeps, 'query' | 'reads'>;

/** Throws `not-found`. */
export async function existingName(
  deps: Pick<Deps, 'query'>,
  name: string,
  how: Reading,
): Promise<NameRecord> {
  const { value } = await deps.query('names.get', { name }, how);
  if (value === null) throw noName(name);
  return value;
}

/** The CID of a version or a stranded state; by default that of the previous version. */
export async function cidOfVersion(
  deps: Pick<Deps, 'query'>,
  record: NameRecord,
  version: LogIndex | undefined,
): Promise<CidText> {
  const { value: all } = await deps.query('names.stranded', { name: record.name }, localRead);
  const found = all.find(({ state, origin }) => state.version === version && origin === 'own');
  return found?.holds.pin?.cid ?? versionOf(record, version).cid;
}

/** Throws `not-found` if the name does not keep the version. */
async function placeIn(
  deps: Pick<Deps, 'query'>,
  record: NameRecord,
  { version, path }: VersionReference,
): Promise<string> {
  if (version === undefined) return record.versions[0].cid + path;
  return (await cidOfVersion(deps, record, version)) + path;
}

/** Replaces `@NAME[:VERSION]` with its CID, and keeps the path. Other text passes unchanged. */
export async function resolveName(
  deps: Pick<Deps, 'query'>,
  text: string,
  how: Reading = localRead,
): Promise<string> {
  const reference = versionReferenceOf(text);
  if (reference === null) return text;
  return placeIn(deps, await existingName(deps, reference.name, how), reference);
}

/** Like `resolveName`, but with the version that search has, which may be behind a run of edits. */
export async function resolveSearched(deps: Deps, text: string): Promise<string> {
  const reference = versionReferenceOf(text);
  if (reference === null) return text;
  if (reference.version !== undefined) return resolveName(deps, text);
  const { value: cid } = await deps.query('names.searched', { name: reference.name }, localRead);
  if (cid === null) throw noName(reference.name);
  return cid + reference.path;
}

/** The CID at a path below a root. Throws `not-found`. */
export async function resolveBelow(deps: Deps, root: string, path: string): Promise<CidText> {
  const { resolvePath } = await import('#content/ipld/resolve-path.ts');
  const start = parseCid(root, 'cid');
  const names = path.split('/').filter(Boolean);
  return cidText(await resolvePath(start, names, blockLoader(deps, start)));
}

/**
 * Throws `conflict` if the name's current version fails the condition of a put. It lets an API
 * refuse an upload before its body. The edit checks the condition again in its turn.
 */
export async function checkPutCondition(
  deps: Deps,
  name: string,
  put: PutCondition,
  timeoutMs: Ms,
): Promise<void> {
  const { checkCondition } = await import('#content/ipld/tree-edit/changes.ts');
  const { value: record } = await deps.query('names.get', { name }, latestRead(timeoutMs));
  const root = record && parseCid(record.versions[0].cid, 'cid');
  await checkCondition(root, put, (cid) => blockLoader(deps, root ?? cid)(cid));
}

/** The CID that the path had in a version of the name. null if the name does not keep that one. */
export async function resolveInVersion(
  deps: Deps,
  { name, root, path }: { readonly name: string; readonly root: string; readonly path: string },
): Promise<CidText | null> {
  const { versions } = await existingName(deps, name, localRead);
  const isKept = versions.some(({ cid }) => cid === root);
  return isKept ? resolveBelow(deps, root, path) : null;
}

/** Loads blocks at and below `root`, from other nodes if need be. */
export const blockLoader =
  (deps: Pick<Deps, 'reads'>, root: CID) =>
  async (cid: CID): Promise<Uint8Array> =>
    inlineBytes(cid) ?? deps.reads.block({ cid: cidText(cid), root: cidText(root) });

/** Returns the CID at the path, or a text without a path as it is. The root need not be pinned. */
async function followPath(deps: Deps, text: string): Promise<string> {
  const { cid: root, names } = exactReferenceOf(text);
  if (names.length === 0) return text;
  const { resolvePath } = await import('#content/ipld/resolve-path.ts');
  const start = parseCid(root, 'cid');
  return String(await resolvePath(start, names, blockLoader(deps, start)));
}

/** White space at the end of a pasted path belongs to it only if such a file exists. */
const followPasted = (deps: Deps, text: string): Promise<string> =>
  followPath(deps, text).catch((thrown: unknown) => {
    if (text === text.trimEnd() || asAgentError(thrown).code !== 'not-found') throw thrown;
    return followPath(deps, text.trimEnd());
  });

/** Replaces `@NAME[/path]` with the CID that lies there. Other text passes unchanged. */
export async function resolveToText(deps: Deps, text: string, how: Reading): Promise<string> {
  const resolved = await resolveName(deps, text, how);
  return resolved === text ? text : cidOf(await followPasted(deps, resolved));
}

/** The CID of a pin that is meant by a CID without a path, or by `@NAME[/path]`. */
export const resolveCid = async (deps: Deps, text: string, how = localRead): Promise<CidText> =>
  cidOf(await resolveToText(deps, text, how));

const followsMax = 20;

/**
 * Runs `use` on the CID that the text stands for. An edit may release the state of `@NAME` at any
 * moment, so a result that has missed it is tried again with the name's next state.
 */
export async function followingName<T>(
  deps: Deps,
  text: string,
  use: (cid: CidText) => Promise<T>,
  { hasMissed, how }: { readonly hasMissed: (result: T) => boolean; readonly how?: Reading },
): Promise<{ cid: CidText; result: T }> {
  let cid = await resolveCid(deps, text, how);
  for (let tries = 1; ; tries++) {
    const result = await use(cid);
    const next = hasMissed(result) && tries < followsMax ? await resolveCid(deps, text) : cid;
    if (next === cid) return { cid, result };
    cid = next;
  }
}

/** Like `resolveCid`, but a CID may have a path too. */
export const resolvePathCid = async (deps: Deps, text: string, how = localRead): Promise<CidText> =>
  cidOf(await followPasted(deps, await resolveToText(deps, text, how)));

/** The CID of a text without a path, if the nodes can hold its content. Throws `bad-request`. */
export function pinTargetOf(text: string): PinTarget {
  const cid = cidOf(text);
  try {
    pinnableCid(cid, 'It');
  } catch (thrown) {
    throw wrongField('cid', text, errorText(thrown).replace(/ ".*?"/, ''));
  }
  return { cid, spelling: cidReferenceOf(text).spelling };
}

/** What is to be pinned for a CID or `@NAME`, with or without a path. */
export async function resolveTarget(deps: Deps, text: string, how: Reading): Promise<PinTarget> {
  const given = await resolveToText(deps, text, how);
  const found = await followPasted(deps, given).catch((cause: unknown) => {
    if (asAgentError(cause).code !== 'unavailable') throw cause;
    const advice = 'nothing is pinned. A path is not sought on the IPFS network, so pin its root';
    throw new AgentError('unavailable', `${errorText(cause)}; ${advice}`, { cause });
  });
  return pinTargetOf(found);
}

/** Whether the text leaves it to the cluster to find the CID. */
export const isDerived = (text: string): boolean =>
  isNameReference(text) || exactReferenceOf(text).names.length > 0;

/**
 * The commands that keep a derived CID off the IPFS network, since it may be private. A search that
 * somebody has asked for by that very CID goes on.
 */
export async function markDerived(deps: Deps, cid: CidText): Promise<SimpleCommand[]> {
  const { value: permit } = await deps.query('pins.fetchPermit', { cid }, localRead);
  return permit === null ? [derivedPut(cid)] : [];
}

/** Users' own graph nodes may begin with `@` too, so only an existing name is replaced. */
export async function resolveGraphNode(deps: Deps, node: string): Promise<string> {
  const reference = asVersionReference(node);
  if (reference === null) return node;
  const { value: record } = await deps.query('names.get', { name: reference.name }, localRead);
  return record === null ? node : placeIn(deps, record, reference);
}

/** The path that the text gives below its CID or name. */
export const pathIn = (text: string): string =>
  versionReferenceOf(text)?.path.slice(1) ?? exactReferenceOf(text).names.join('/');
