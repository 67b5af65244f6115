/**
 * The rules for `content.engine`. `--engine` is remembered in the data folder, so that a start
 * without it does not move the copies back. An engine runs the daemons that it needs, unless the
 * configuration gives them a mode.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { writeDurablySync } from '#base/system/durable-file.ts';
import { readStored } from '#base/system/stored-file.ts';
import { type EngineName, engines } from '#base/wire/enums.ts';
import type { DaemonsOptions } from '#daemons/options.ts';
import { kuboFolder } from '../datadir/file-names.ts';
import { isSection } from './as-typed.ts';

const engineFile = (data: string): string => join(data, 'engine');

export const rememberEngine = (data: string, engine: EngineName): void =>
  writeDurablySync(engineFile(data), `${engine}\n`);

function rememberedEngine(data: string): EngineName {
  const text = readStored(engineFile(data))?.trim() ?? 'embedded';
  const engine = engines.find((one) => one === text);
  if (engine === undefined) throw new AgentError('damaged', `${engineFile(data)} names no engine`);
  return engine;
}

/** Whether kubo stores this node's copies, or some that have not moved out yet. */
export const hasCopiesInKubo = (data: string): boolean =>
  existsSync(join(data, 'content', kuboFolder));

/** Whether copies are still in a kubo that the agent ran for an earlier engine. */
const leftInKubo = (data: string): boolean =>
  hasCopiesInKubo(data) && existsSync(join(data, 'daemons', 'ipfs', 'home'));

/** Returns the `content` and `daemons` sections with the engine and the modes that it implies. */
export function withEngine(values: Record<string, unknown>, data: string, flag: unknown) {
  const { content, daemons } = values;
  // The schema reports a section that is something else.
  if (!isSection(content) || !isSection(daemons)) return { content, daemons };
  const engine = flag ?? content.engine ?? rememberedEngine(data);
  const modes: Record<string, string> = {};
  if (engine !== 'embedded' || leftInKubo(data)) modes.ipfs = 'managed';
  const hasMode = (type: string): boolean => isSection(daemons[type]) && 'mode' in daemons[type];
  const peers = ['ipfs_cluster_service', 'ipfs_cluster_follow'];
  if (engine === 'ipfs-cluster' && !peers.some(hasMode))
    for (const type of peers) modes[type] = 'by-role';
  const implied = Object.entries(modes).flatMap(([type, mode]) => {
    const given = daemons[type] ?? {};
    return isSection(given) ? [[type, { mode, ...given }]] : [];
  });
  return {
    content: { ...content, engine },
    daemons: { ...daemons, ...Object.fromEntries(implied) },
  };
}

/** Whether this node runs a peer of the ipfs-cluster that mirrors the catalog's pins. */
export function runsFederation({ ipfs_cluster_service, ipfs_cluster_follow }: DaemonsOptions) {
  const runs = (mode: string | undefined): boolean => mode === 'managed' || mode === 'by-role';
  return (
    runs(ipfs_cluster_service?.mode) ||
    (runs(ipfs_cluster_follow?.mode) && ipfs_cluster_follow?.follow === undefined)
  );
}

/** Whether the node's kubo gets the cluster's content: as copies, or as mirrored pins. */
export const putsContentInKubo = (node: {
  readonly data: string;
  readonly content: { readonly engine: EngineName };
  readonly daemons: DaemonsOptions;
}): boolean =>
  node.content.engine !== 'embedded' || hasCopiesInKubo(node.data) || runsFederation(node.daemons);

/** One sentence for each daemon that does not fit the engine. */
export function engineIssues(engine: EngineName, daemons: DaemonsOptions): string[] {
  const at = `content.engine ${engine}`;
  const issues: string[] = [];
  if (engine !== 'embedded' && (daemons.ipfs?.mode ?? 'off') === 'off')
    issues.push(`${at}: it needs a kubo; set daemons.ipfs.mode to managed or external`);
  if (engine === 'kubo' && runsFederation(daemons))
    issues.push(
      `${at}: this node's ipfs-cluster daemon would remove the agent's pins; ` +
        'use the engine ipfs-cluster, or turn that daemon off',
    );
  const isExternal = daemons.ipfs_cluster_service?.mode === 'external';
  if (engine === 'ipfs-cluster' && !runsFederation(daemons) && !isExternal)
    issues.push(
      `${at}: it needs a peer; set daemons.ipfs_cluster_service.mode to by-role, managed or ` +
        'external',
    );
  return issues;
}
