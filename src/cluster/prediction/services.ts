/** Reads from a member's health record which of its daemons serve clients of the whole fleet. */
import type { PeerId } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Service } from './facts.ts';

export interface ServiceEvidence {
  readonly peer: PeerId;
  /** The member runs, and its record is recent. */
  readonly isCurrent: boolean;
  readonly record: Pick<HealthGossip, 'daemons' | 'chain' | 'reasons'> | null;
}

/** kubo is none of them, because its copies are counted as those of pins. */
const sharedTypes = ['ipfs_cluster_service', 'lotus'] as const;

function lotusStateOf(chain: HealthGossip['chain']): Service['state'] {
  if (chain?.state === 'synced') return 'serves';
  return chain === undefined || chain.state === 'behind' ? 'returns' : 'down';
}

export function servicesOf({ peer, isCurrent, record }: ServiceEvidence): Service[] {
  // A daemon answers its probes for a while although its disk hangs.
  const works = isCurrent && !record?.reasons.some(({ code }) => code === 'disk-stalled');
  return sharedTypes.flatMap((type): Service[] => {
    const daemon = record?.daemons.find((one) => one.type === type && one.mode !== 'off');
    if (record === null || daemon === undefined) return [];
    const network = type === 'lotus' ? (record.chain?.genesis ?? null) : null;
    const base = { peer, type, network };
    if (works && daemon.state === 'starting') return [{ ...base, state: 'returns' }];
    if (!works || daemon.state !== 'running') return [{ ...base, state: 'down' }];
    return [{ ...base, state: type === 'lotus' ? lotusStateOf(record.chain) : 'serves' }];
  });
}
