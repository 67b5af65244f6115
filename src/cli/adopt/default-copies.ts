/** Finds the default factors of an ipfs-cluster, and makes them the copies of new pins here. */
import { join } from 'node:path';
import type { Client } from '#api/client/index.ts';
import { homeFolder } from '#base/system/home.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { identityIn, readServiceFile } from '#daemons/cluster/home.ts';
import { everywhere, isPart } from '#replication/adoption/their-pins.ts';
import type { Io } from '../io.ts';
import type { TheirCluster } from './their-cluster.ts';

interface Copies {
  readonly min: number;
  readonly max: number;
}

export interface DefaultCopies {
  /** As ipfs-cluster has them. */
  readonly factors: Copies;
  readonly source: 'service.json' | 'most pins';
  readonly copies: Copies;
  /** The default here until now. */
  readonly before: Copies;
  /** Why they are not set; null if they are. */
  readonly obstacle: string | null;
}

/** The REST API does not show the configuration, but a peer on this machine has it in a file. */
function configuredFactors({ peers }: TheirCluster, env: Io['env']): Copies | null {
  const home = homeFolder(env);
  const folder = env.IPFS_CLUSTER_PATH || (home && join(home, '.ipfs-cluster'));
  if (!folder) return null;
  try {
    const id = identityIn(folder);
    return peers.some((peer) => peer.id === id) ? (readServiceFile(folder)?.factors ?? null) : null;
  } catch {
    return null; // the folder may be another user's
  }
}

/** The factors that more than half of the pins have. */
function commonFactors({ pins }: TheirCluster): Copies | null {
  const whole = [...pins.values()].flat().filter((pin) => !isPart(pin));
  const groups = Map.groupBy(
    whole,
    (pin) => `${pin.replication_factor_min} ${pin.replication_factor_max}`,
  );
  const [pin] = [...groups.values()].find(({ length }) => 2 * length > whole.length) ?? [];
  return pin ? { min: pin.replication_factor_min, max: pin.replication_factor_max } : null;
}

/** Null if the factors are unknown, or are the default here already. */
export async function planDefaultCopies(
  client: Client,
  theirs: TheirCluster,
  env: Io['env'],
): Promise<DefaultCopies | null> {
  const configured = configuredFactors(theirs, env);
  const factors = configured ?? commonFactors(theirs);
  if (factors === null) return null;
  const { settings } = await client.listSettings();
  const settingOf = (bound: keyof Copies) =>
    settings.find(({ key }) => key === `replication.${bound}`);
  const before = { min: Number(settingOf('min')?.value), max: Number(settingOf('max')?.value) };
  const copies =
    factors.max === everywhere
      ? { min: before.min, max: copiesMax }
      : { min: Math.min(factors.min, copiesMax), max: Math.min(factors.max, copiesMax) };
  const changed = (['min', 'max'] as const).filter((bound) => copies[bound] !== before[bound]);
  if (changed.length === 0 || copies.min < 1 || copies.min > copies.max) return null;
  const chosen = changed.find((bound) => settingOf(bound)?.source !== 'default');
  const isUnsafe = configured === null && copies.min < before.min;
  const fewer = isUnsafe ? 'a guess must not lower the minimum' : null;
  const obstacle = chosen === undefined ? fewer : `replication.${chosen} is set already`;
  return { factors, source: configured ? 'service.json' : 'most pins', copies, before, obstacle };
}

/** The minimum may at no time be above the maximum. */
export async function setDefaultCopies(client: Client, { copies, before }: DefaultCopies) {
  const order = copies.max < before.min ? (['min', 'max'] as const) : (['max', 'min'] as const);
  for (const bound of order)
    if (copies[bound] !== before[bound])
      await client.setSetting({ key: `replication.${bound}`, body: { value: copies[bound] } });
}

export function defaultCopiesText({ factors, source, copies, obstacle }: DefaultCopies): string {
  const theirs = `By ${source}, the default factors are ${factors.min} and ${factors.max}.`;
  const settings = `replication.min ${copies.min} and replication.max ${copies.max}`;
  return obstacle === null
    ? `${theirs} New pins get ${settings}.\n`
    : `${theirs} They do not move, because ${obstacle}. To have them, config set ${settings}.\n`;
}
