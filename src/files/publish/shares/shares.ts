/** Makes, lists and removes shares: secret links to a file or folder as it was at that moment. */
import { hash, randomBytes } from 'node:crypto';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import {
  type ShareRow,
  shareRows,
  shareSecretBytes,
  shareSecretPrefix,
} from '#base/wire/files/share.ts';
import type { Row } from '#base/wire/row.ts';
import type { Rights } from '#cluster/access/api.ts';
import { limitFenceAt, passLimitFence } from '#cluster/catalog/index/limit-fences.ts';
import type { Holds } from '#cluster/catalog/pins/holds.ts';
import { commit } from '#cluster/replica/commit.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';
import { exactReferenceOf } from '#content/ipld/cid-reference.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { versionReferenceOf } from '#content/ipld/name-reference.ts';
import { pathInside } from '#content/ipld/tar-folder.ts';
import { latestRead, localRead, plainWrite, type Reading } from '../../pins/api.ts';
import { holdsOf, proposerOf } from '../../pins/changes.ts';
import { blockLoader, followingName, pinTargetOf, resolveName } from '../../pins/references.ts';
import { rowPages } from '../../pins/requests/rows.ts';
import { checkUnlimited } from '../../pins/rights.ts';
import type { PublishDeps } from '../api.ts';
import { type Allowed, guardStored } from '../secret-guard.ts';
import { checkNewShare, hasEnded, shareCommands, sharesMax, sourcePinOf } from './rules.ts';

export interface ShareRequest {
  /** A pin's CID or `@NAME`, with or without a path. */
  readonly path: string;
  readonly ttlMs: Ms;
  readonly timeoutMs: Ms;
  readonly allowSecret?: Allowed;
}

/** The time by which shares end. One wrong clock, even this node's, does not change it. */
export function shareClockMs(deps: Pick<PublishDeps, 'reachedWallMs' | 'clusterWallMs'>): Ms {
  const reachedMs = deps.reachedWallMs();
  return Number.isFinite(reachedMs) ? Math.floor(reachedMs) : deps.clusterWallMs();
}

/** Includes the shares that have ended, but still hold their content. */
export async function allShares(deps: PublishDeps, how: Reading): Promise<Row<ShareRow>[]> {
  return (await Array.fromAsync(rowPages(deps, shareRows, how))).flat();
}

/** Newest first. */
export async function listShares(deps: PublishDeps, how: Reading): Promise<ShareRow[]> {
  const rows = (await allShares(deps, how)).map(({ value }) => value);
  const active = rows.filter((row) => !hasEnded(row, shareClockMs(deps)));
  return active.sort((a, b) => b.createdAtMs - a.createdAtMs);
}

/** Below the limit, it also counts the ended shares, which saves reading the rows. */
async function countShares(deps: PublishDeps): Promise<number> {
  const range = { ...shareRows.range, limit: sharesMax };
  const { keys } = (await deps.query('index.keys', range, localRead)).value;
  return keys.length < sharesMax ? keys.length : (await listShares(deps, localRead)).length;
}

/** The holds of the pin that a path starts at. Follows a name whose edits replace that pin. */
async function sourceOf(deps: PublishDeps, path: string, root: CidText): Promise<Holds> {
  const read = (cid: CidText): Promise<Holds> => holdsOf(deps, cid, localRead);
  const reference = versionReferenceOf(path);
  if (reference === null || reference.version !== undefined) return read(root);
  const hasMissed = ({ pin }: Holds): boolean => pin === null;
  return (await followingName(deps, `@${reference.name}`, read, { hasMissed })).result;
}

/** What lies at a path, and the pin that the path starts at. */
async function locate(deps: PublishDeps, path: string, how: Reading) {
  const { cid: first, names: given } = exactReferenceOf(await resolveName(deps, path, how));
  const names = pathInside(given.join('/'), 'path')?.split('/') ?? [];
  const pin = sourcePinOf(await sourceOf(deps, path, first));
  const root = pin.cid;
  const { loadEntry, readError, resolvePath } = await import('#content/ipld/resolve-path.ts');
  const start = parseCid(root, 'cid');
  const load = blockLoader(deps, start);
  const target = await resolvePath(start, names, load);
  const { type } = await loadEntry(target, load).catch((thrown: unknown) => {
    throw readError(thrown, path);
  });
  const cid: CidText = pinTargetOf(`${target}`).cid;
  const name = names.at(-1) ?? versionReferenceOf(path)?.name ?? pin.name.split('/').at(-1) ?? '';
  const inner = names.join('/') || name;
  return { root, pin, cid, name, inner, isFolder: type === 'directory' || type === 'object' };
}

/** The secret is returned here and stored nowhere. */
export async function createShare(
  deps: PublishDeps,
  caller: Rights,
  { path, ttlMs, timeoutMs, allowSecret }: ShareRequest,
): Promise<{ share: ShareRow; secret: string; warnings: string[] }> {
  checkUnlimited(caller, 'write');
  const how = latestRead(timeoutMs);
  const secret = shareSecretPrefix + randomBytes(shareSecretBytes).toString('hex');
  const { root, pin, inner, ...found } = await locate(deps, path, how);
  const warnings = await guardStored(deps, { cid: found.cid, path: inner }, allowSecret);
  const change = { node: deps, subject: 'the shares', timeoutMs };
  return commitInOrder(change, proposerOf(deps, { ...plainWrite, timeoutMs }), async () => {
    const { value: fence } = await deps.query('index.get', limitFenceAt('shares'), how);
    const shares = await countShares(deps);
    checkNewShare(shares);
    const createdAtMs = shareClockMs(deps);
    const share: ShareRow = {
      ...found,
      sha256: hash('sha256', secret, 'hex'),
      sourceCid: found.cid === root ? null : root,
      path,
      createdAtMs,
      createdBy: caller.id,
      expiresAtMs: Math.round(createdAtMs + ttlMs),
      isRemoved: false,
    };
    const own = await holdsOf(deps, found.cid, localRead);
    const source = await holdsOf(deps, root, localRead);
    const commands = [
      ...shareCommands(share, own, source, pin),
      ...passLimitFence('shares', fence, sharesMax - shares),
    ];
    return { commands, result: () => ({ share, secret, warnings }) };
  });
}

/** Only marks the row, so that neither a pause nor the guard against mass removals can delay it. */
export function removeShare(deps: PublishDeps, id: string, timeoutMs: Ms): Promise<ShareRow> {
  return commit(proposerOf(deps, { ...plainWrite, timeoutMs }), async () => {
    const { value } = await deps.query('index.get', shareRows.at(id), latestRead(timeoutMs));
    const row = shareRows.read(value);
    if (row === null || row.value.isRemoved)
      throw new AgentError('not-found', `no share ${id}; 'bellwether share ls' lists them`);
    const removed = { ...row.value, isRemoved: true };
    return { commands: [shareRows.put(id, removed, row.version)], result: () => removed };
  });
}
