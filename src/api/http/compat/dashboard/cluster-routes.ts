/**
 * Compatibility routes for the ipfs-cluster daemons. Status, peers and pins come from the daemon's
 * API; settings come from its files, without secrets.
 */
import { z } from 'zod';
import { type Route, route } from '../../server/route.ts';
import { createConfig, readConfig, updateConfig } from './cluster-config.ts';
import {
  anything,
  type ClusterReads,
  daemonTypeOf,
  pinsPageMax,
  type Which,
  which,
} from './cluster-reads.ts';
import { type CompatDeps, enveloped } from './names.ts';

const params = z.object({ which });
const fresh = 'What the daemon answers within a moment, else its last answer and the time of it';

function createReadRoutes(reads: ClusterReads): Route[] {
  return [
    route({
      operationId: 'compatGetClusterStatus',
      method: 'GET',
      url: '/api/dashboard/cluster/{which}/status',
      summary: "The daemon's own /id",
      access: 'read',
      params,
      answers: {
        200: { description: fresh, schema: 'CompatClusterStatus' },
      },
      handle: ({ params: { which: name } }) => reads.id(name).then(enveloped),
    }),
    route({
      operationId: 'compatListClusterPeers',
      method: 'GET',
      url: '/api/dashboard/cluster/{which}/peers',
      summary: 'The peers as the daemon itself lists them',
      access: 'read',
      params,
      answers: { 200: { description: fresh, schema: 'CompatClusterPeers' } },
      handle: ({ params: { which: name } }) => reads.peers(name).then(enveloped),
    }),
    route({
      operationId: 'compatListClusterPins',
      method: 'GET',
      url: '/api/dashboard/cluster/{which}/pins',
      summary: 'The pins as the daemon itself lists them',
      access: 'read',
      confirms: 'if-possible',
      params,
      query: z.object({
        offset: z.coerce.number().int().min(0).default(0),
        limit: z.coerce.number().int().min(1).max(pinsPageMax).default(pinsPageMax),
      }),
      answers: { 200: { description: fresh, schema: 'CompatClusterPins' } },
      handle: ({ params: { which: name }, query }) => reads.pins(name, query).then(enveloped),
    }),
  ];
}

function createSettings(deps: CompatDeps): Route[] {
  const viewOf = (name: Which) => deps.daemons.one(daemonTypeOf(name)).view();
  return [
    route({
      operationId: 'compatGetClusterConfig',
      method: 'GET',
      url: '/api/dashboard/cluster/config/{which}',
      summary: 'The settings of a cluster daemon, without its secrets',
      access: 'read',
      params,
      answers: {
        200: { description: 'Settings', schema: 'CompatClusterConfig' },
      },
      handle: ({ params: { which: name } }) =>
        readConfig(viewOf(name), deps.daemons.follows()).then(enveloped),
    }),
    route({
      operationId: 'compatUpdateClusterConfig',
      method: 'PUT',
      url: '/api/dashboard/cluster/config/{which}',
      summary: 'Merges a part of the settings in; a copy of the old ones is kept',
      access: 'local-write',
      params,
      body: anything,
      answers: {
        200: {
          description: 'Changed; they count from the next start',
          schema: 'CompatClusterConfigUpdate',
        },
      },
      handle: ({ params: { which: name }, body }) =>
        updateConfig(viewOf(name), deps.daemons.follows(), body).then(enveloped),
    }),
    route({
      operationId: 'compatCreateClusterConfig',
      method: 'POST',
      url: '/api/dashboard/cluster/config/create',
      summary: 'Makes the settings of a cluster daemon by its own init',
      access: 'local-write',
      body: z.strictObject({
        service_type: which,
        cluster_name: z.string().max(63).nullish(),
        bootstrap_peer: z.string().max(512).nullish(),
        overwrite: z.boolean().default(false),
      }),
      answers: {
        200: { description: 'Made', schema: 'CompatClusterConfigCreation' },
      },
      handle: ({ body }) =>
        createConfig(viewOf(body.service_type), deps.daemons.follows(), {
          overwrite: body.overwrite,
          clusterName: body.cluster_name ?? undefined,
          bootstrapPeer: body.bootstrap_peer ?? undefined,
        }).then(enveloped),
    }),
  ];
}

export function createClusterRoutes(deps: CompatDeps, reads: ClusterReads): Route[] {
  return [...createReadRoutes(reads), ...createSettings(deps)];
}
