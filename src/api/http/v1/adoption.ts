/** The routes behind `adopt ipfs-cluster`. */
import { z } from 'zod';
import { cid, peerId } from '#base/wire/fields.ts';
import { theirPeerSchema } from '#base/wire/replication/adoption-rows.ts';
import { allocationSchema } from '#daemons/cluster/rest.ts';
import type { Pinset } from '../agent.ts';
import { after, limit } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const pinsMax = 300;
const peersMax = 1000;

const dryRun = z.boolean().default(false);
const pinsBody = z.strictObject({
  /** Our node for each of their peers. */
  nodes: z.record(peerId, peerId),
  pins: z.array(allocationSchema).max(pinsMax),
  dryRun,
});
const removalsBody = z.strictObject({
  cids: z.array(cid).max(pinsMax),
  /** Forgets that the pins were adopted, and leaves them. */
  keep: z.boolean().default(false),
  confirmMany: z.boolean().default(false),
  dryRun,
});

const shown = { 200: { description: 'Their peers and our nodes', schema: 'Adoption' } } as const;

export const createAdoptionRoutes = ({ adoption }: Pick<Pinset, 'adoption'>): Route[] => [
  route({
    operationId: 'getAdoption',
    method: 'GET',
    url: '/v1/adoption',
    summary: 'The ipfs-cluster that is being adopted',
    access: 'read',
    confirms: 'if-possible',
    answers: { ...shown, 404: { description: 'There is none' } },
    handle: () => adoption.current(),
  }),
  route({
    operationId: 'adoptPeers',
    method: 'POST',
    url: '/v1/adoption/peers',
    summary: 'Records the peers of an ipfs-cluster, each with the member that uses its kubo',
    access: 'write',
    body: z.strictObject({ peers: z.array(theirPeerSchema).min(1).max(peersMax), dryRun }),
    answers: { ...shown, 409: { description: 'Another one is being adopted' } },
    handle: ({ body }) => adoption.matchPeers(body.peers, body.dryRun),
  }),
  route({
    operationId: 'adoptPins',
    method: 'POST',
    url: '/v1/adoption/pins',
    summary: "Takes a page of ipfs-cluster's pins with their allocations, or their changes",
    access: 'write',
    body: pinsBody,
    answers: { 200: { description: 'One result for each pin here', schema: 'AdoptedPins' } },
    handle: ({ body }) => adoption.takePins(body),
  }),
  route({
    operationId: 'listAdoptedPins',
    method: 'GET',
    url: '/v1/adoption/pins',
    summary: 'The CIDs that ipfs-cluster listed when it was last read',
    access: 'read',
    confirms: 'if-possible',
    query: z.strictObject({ after, limit }),
    answers: { 200: { description: 'A page, in order', schema: 'AdoptedCids' } },
    handle: ({ query }) => adoption.listedCids(query.after ?? null, query.limit),
  }),
  route({
    operationId: 'adoptRemovals',
    method: 'POST',
    url: '/v1/adoption/removals',
    summary: 'Removes adopted pins that ipfs-cluster no longer lists',
    access: 'write',
    body: removalsBody,
    answers: {
      200: { description: 'The counts', schema: 'AdoptedRemovals' },
      409: { description: '`needs-confirmation`: too many removals' },
    },
    handle: ({ body }) => adoption.followRemovals(body),
  }),
  route({
    operationId: 'finishAdoption',
    method: 'POST',
    url: '/v1/adoption/finish',
    summary: "Has each node take over its stopped peer's kubo pins",
    access: 'write',
    answers: { ...shown, 409: { description: 'A peer still runs' } },
    handle: () => adoption.finish(),
  }),
  route({
    operationId: 'listKuboLeftovers',
    method: 'GET',
    url: '/v1/adoption/leftovers/{name}',
    summary: "The pins in a member's kubo that no agent made",
    access: 'local-write',
    params: z.strictObject({ name: z.string().min(1).max(256) }),
    answers: {
      200: { description: 'Their numbers, and those without a name', schema: 'KuboLeftovers' },
      404: { description: 'There is no such member' },
    },
    handle: ({ params }) => adoption.leftovers(params.name),
  }),
];
