/** Makes pins public or private, and tells what is public. */

import type { CidText, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import { limitFenceAt, passLimitFence } from '#cluster/catalog/index/limit-fences.ts';
import { type PublicRoots, publicPinsMax } from '#cluster/catalog/pins/public.ts';
import { commit, type Plan } from '#cluster/replica/commit.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { latestRead, localRead, type Reading } from '../pins/api.ts';
import { blockLoader, resolveCid } from '../pins/references.ts';
import type { PublishDeps } from './api.ts';
import { publishCommands, unpublishCommands } from './rules.ts';
import { type Allowed, guardStored } from './secret-guard.ts';

/** Content that no node has yet must not hold up the answer to a change. */
const checkMsMax: Ms = 2000;

/** Whether the CID is a public pin or a public name's current version. */
export const isPublicRoot = async (
  deps: PublishDeps,
  cid: CidText,
  how: Reading = localRead,
): Promise<boolean> => (await deps.query('public.has', { cid }, how)).value;

export async function withPublicMarks<T extends { readonly cid: CidText }>(
  deps: PublishDeps,
  items: readonly T[],
): Promise<(T & { readonly public: boolean })[]> {
  const cids = items.map(({ cid }) => cid);
  const found = new Set((await deps.query('public.among', { cids }, localRead)).value);
  return items.map((item) => ({ ...item, public: found.has(item.cid) }));
}

export const publicRoots = async (deps: PublishDeps): Promise<PublicRoots> =>
  (await deps.query('public.list', {}, localRead)).value;

/** Names the lines of a site's `_redirects` and `_headers` that the gateway does not honour. */
export async function siteWarnings(deps: PublishDeps, cid: CidText): Promise<string[]> {
  const { readSiteRules } = await import('#content/ipld/site/site-rules.ts');
  const root = parseCid(cid, 'cid');
  const reading = readSiteRules(root, blockLoader(deps, root));
  try {
    return [...(await within(checkMsMax, 'reading them', reading)).warnings];
  } catch (thrown) {
    return [`_redirects and _headers are not checked: ${asAgentError(thrown).message}`];
  }
}

export interface Marking {
  readonly isPublic: boolean;
  readonly timeoutMs: Ms;
  readonly allowSecret?: Allowed;
}

/** A public name's current version stays public in any case, and the answer says so. */
export async function setPublic(
  deps: PublishDeps,
  text: string,
  { isPublic, timeoutMs, allowSecret }: Marking,
): Promise<{ cid: CidText; public: boolean; notes: string[] }> {
  const how = latestRead(timeoutMs);
  const cid = await resolveCid(deps, text, how);
  const { value: known } = await deps.query('pins.get', { cid }, how);
  const opens = isPublic && known !== null && !(await isPublicRoot(deps, cid));
  const notes = opens ? await guardStored(deps, { cid, path: known.name }, allowSecret) : [];
  async function propose(command: Command): Promise<CommandResult> {
    const result = await deps.propose(command, { idempotency: null, timeoutMs });
    // Another request has removed a row that this one read.
    const isOutdated = !result.ok && result.code === 'not-found';
    return isOutdated ? { ...result, code: 'conflict', version: 0 } : result;
  }
  async function plan(): Promise<Plan<null>> {
    const { value: pin } = await deps.query('pins.get', { cid }, how);
    const { value: fence } = await deps.query('index.get', limitFenceAt('public-pins'), localRead);
    const roots = await publicRoots(deps);
    const commands = isPublic ? publishCommands(cid, pin, roots) : unpublishCommands(cid, roots);
    if (isPublic && commands.length > 0)
      commands.push(...passLimitFence('public-pins', fence, publicPinsMax - roots.pins.length));
    return { commands, result: () => null };
  }
  // Making a pin private waits for no other change.
  const change = { node: deps, subject: 'the public pins', timeoutMs };
  await (isPublic ? commitInOrder(change, propose, plan) : commit(propose, plan));
  return { cid, public: await isPublicRoot(deps, cid, how), notes };
}
