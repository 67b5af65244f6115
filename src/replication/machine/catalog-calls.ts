/** The catalog queries that the step machines use, with their arguments and results. */
import type { CidText, LogIndex, Ms, PeerId } from '../../base/brand.ts';
import type { Holder } from '../../catalog/placements.ts';
import type { PinChange, PinRecord, Tombstone } from '../../catalog/query-pins.ts';
import type { CidPage, Survey } from '../../catalog/query-placements.ts';
import type { CatalogStats } from '../../catalog/query-records.ts';
import type { ArgsOf, ResultOf } from './api.ts';
import type { Procedure, Runtime } from './runtime.ts';

interface Page {
  readonly after: string | null;
  readonly limit: number;
}

interface Count {
  readonly count: number;
}

interface Queries {
  'pins.getMany'(args: { cids: readonly CidText[] }): { pins: (PinRecord | null)[] };
  'pins.expired'(args: { atMs: Ms; limit: number }): { pins: PinRecord[] };
  'pins.changed'(args: Page & { above: LogIndex }): { changes: PinChange[]; next: string | null };
  'pins.changedCount'(args: { above: LogIndex }): Count;
  'tombstones.get'(args: { cid: CidText }): Tombstone | null;
  'allocations.count'(args: { peer: PeerId }): Count;
  'allocations.forPeer'(args: Page & { peer: PeerId }): CidPage;
  'allocations.pick'(args: { peer: PeerId; after: string; skip: number }): PinRecord | null;
  'placements.survey'(args: { holders: readonly Holder[] }): Survey;
  'placements.unsettled'(
    args: Page & { holders: readonly Holder[] | null; standingMax: number | null },
  ): CidPage;
  'placements.atRisk'(args: {
    peer: PeerId;
    others: readonly PeerId[];
    neededMax: number;
    except: readonly CidText[];
  }): Count;
  stats(args: Record<string, never>): CatalogStats;
}

export interface CatalogCalls {
  /** Asks the local catalog. The answer includes every entry that was applied before the call. */
  query(args: { name: string; args: unknown }): unknown;
}

export type Query = <Name extends keyof Queries>(
  name: Name,
  args: ArgsOf<Queries[Name]>,
) => Procedure<ResultOf<Queries[Name]>>;

export const queryOf =
  (runtime: Pick<Runtime<CatalogCalls>, 'call'>): Query =>
  (name, args) =>
    runtime.call('query', { name, args }) as Procedure<never>;
