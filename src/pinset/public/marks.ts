/** Marks what is public in the lists of the HTTP API. */

import type { CidText } from '../../base/brand.ts';
import type { Agent } from '../../http/agent.ts';
import { localRead } from '../names/resolve.ts';

/** Tells for each of the items' CIDs whether it is a public pin or a public name's version. */
export async function publicAmong(
  agent: Pick<Agent, 'query'>,
  items: readonly { readonly cid: CidText }[],
): Promise<(cid: CidText) => boolean> {
  const cids = items.map(({ cid }) => cid);
  const found = new Set((await agent.query('public.among', { cids }, localRead)).value);
  return (cid) => found.has(cid);
}

export const isPublicRoot = async (agent: Pick<Agent, 'query'>, cid: CidText): Promise<boolean> =>
  (await agent.query('public.has', { cid }, localRead)).value;

export async function withPublicMarks<T extends { readonly cid: CidText }>(
  agent: Pick<Agent, 'query'>,
  items: readonly T[],
): Promise<(T & { readonly public: boolean })[]> {
  const isPublic = await publicAmong(agent, items);
  return items.map((item) => ({ ...item, public: isPublic(item.cid) }));
}
