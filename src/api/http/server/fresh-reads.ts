/** Has the leader confirm this node's copy before a route reads it, and tells the copy's age. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Ms } from '#base/brand.ts';
import { stalePreference } from '#base/stale-reads.ts';
import type { Consistency } from '#cluster/replica/confirmations.ts';
import { isNameReference } from '#content/ipld/name-reference.ts';
import type { CatalogReader, Freshness } from '#files/pins/api.ts';
import type { Exchange, Route } from './route.ts';

const confirmed = new WeakSet<FastifyRequest>();

/** Returns what the headers say. */
function setFreshnessHeaders(reply: FastifyReply, fresh: Freshness): Freshness {
  const staleMs = confirmed.has(reply.request) ? 0 : fresh.staleMs;
  reply.header('bellwether-applied-index', String(fresh.appliedIndex));
  if (staleMs !== null) reply.header('bellwether-stale-ms', String(Math.round(staleMs)));
  return { appliedIndex: fresh.appliedIndex, staleMs };
}

/** `body` with its freshness, in the JSON and in the headers. */
export const withFreshness = <T extends object>(
  reply: FastifyReply,
  fresh: Freshness,
  body: T,
): T & { appliedIndex: number; staleMs: number | null } => ({
  ...body,
  ...setFreshnessHeaders(reply, fresh),
});

/** Runs before the handler of a route that `confirms`. */
export async function confirmRead(
  agent: Pick<CatalogReader, 'confirm' | 'freshness'>,
  { confirms }: Route,
  setting: Consistency,
  { request, reply }: Exchange,
): Promise<void> {
  const { cid = '' } = request.params as { cid?: string };
  if (confirms === 'names' && !isNameReference(cid)) return;
  const asked = request.query as { consistency?: Consistency; timeoutMs?: Ms };
  const takesStale =
    confirms === 'if-possible' ||
    setting === 'local' ||
    request.headers.prefer?.includes(stalePreference) === true;
  const isConfirmed = await agent.confirm(takesStale ? 'if-possible' : 'required', asked);
  // Such a route may read more than the catalog, and so tells its own age.
  if (isConfirmed && confirms !== 'if-possible') confirmed.add(request);
  setFreshnessHeaders(reply, agent.freshness());
}
