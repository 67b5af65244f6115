/**
 * The backend and daemon names of the compatibility API, and what its routes need from the agent.
 */

import { z } from 'zod';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import type { Agent } from '../../agent.ts';

export const backendNames = [
  'embedded',
  'ipfs',
  'ipfs_cluster',
  'ipfs_cluster_follow',
  'lotus',
  'libp2p',
] as const;
export type BackendName = (typeof backendNames)[number];

/** `ipfs_cluster_service` is another spelling of the backend `ipfs_cluster`, and the other way. */
export const backendName = z
  .enum([...backendNames, 'ipfs_cluster_service'])
  .transform((name): BackendName => (name === 'ipfs_cluster_service' ? 'ipfs_cluster' : name));
export const daemonName = z
  .enum([...daemonTypes, 'ipfs_cluster'])
  .transform((name): DaemonType => (name === 'ipfs_cluster' ? 'ipfs_cluster_service' : name));

export const daemonOf: Readonly<Record<BackendName, DaemonType | null>> = {
  embedded: null,
  ipfs: 'ipfs',
  ipfs_cluster: 'ipfs_cluster_service',
  ipfs_cluster_follow: 'ipfs_cluster_follow',
  lotus: 'lotus',
  libp2p: null,
};

export type CompatDeps = Pick<
  Agent,
  'role' | 'status' | 'search' | 'resources' | 'mesh' | 'healMesh' | 'daemons' | 'events'
>;

export const nowText = (): string => new Date().toISOString();

/** The envelope of an answer that says whether it succeeded. */
export const enveloped = <Data extends { readonly success: boolean }>(data: Data) => ({
  success: data.success,
  data,
});
