/**
 * Gives this node's evidence of unpins: which recorded entries the present process of its service
 * has listed. A pass compares the rows that are newer than the node's mark with the service, and
 * moves the mark. So a resting pinset costs no request, and the evidence outlasts the agent.
 */
import type { CidText, LogIndex } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { PinsetHasAnswer, RecordedPin } from '#base/wire/fleet/federation-message.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import { pageLimitMax } from '#cluster/catalog/query.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { ClusterAllocation } from '#daemons/cluster/rest.ts';
import {
  covers,
  type ListedMark,
  markOf,
  needsEvidence,
  recordedPinOf,
} from '#replication/adoption/removal-rules.ts';
import type { MarkFile } from './mark-file.ts';
import type { Sightings } from './sightings.ts';

/** Beyond this many requests for single entries, a pass lists the whole pinset. */
const lookupsMax = 500;
/** A service that lacks more entries is still catching up, and its mark waits. */
const exceptionsMax = 10_000;

export interface OwnService {
  find(cid: string): Promise<ClusterAllocation | null>;
  each(visit: (entry: ClusterAllocation) => void): Promise<void>;
}

export interface WitnessDeps {
  readonly sightings: Sightings;
  readonly file: MarkFile;
  readonly epoch: () => string;
  readonly appliedIndex: () => LogIndex;
  readonly query: CatalogQuery;
}

/** What a pass has cost. */
export interface PassEffort {
  /** The rows whose version it has read. */
  readonly examined: number;
  /** The examined rows that the service does not list. */
  readonly unlisted: number;
}

export interface Witness {
  pass(service: OwnService): Promise<PassEffort>;
  /**
   * Call it after the service has answered that it lacks some entries. Its result says whether the
   * process that gave those answers has listed a pin's entry.
   */
  confirm(): Promise<(pin: RecordedPin) => boolean>;
  answer(
    service: OwnService,
    cids: readonly string[],
    pins: readonly RecordedPin[],
  ): Promise<PinsetHasAnswer>;
}

export function createWitness(deps: WitnessDeps): Witness {
  const { sightings, query } = deps;
  let stored: ListedMark | null = null;

  function markFor(process: string): ListedMark {
    stored = markOf(stored ?? deps.file.read(), { process, epoch: deps.epoch() });
    return stored;
  }

  const isSighted = ({ spellings, writtenAtMs }: RecordedPin): boolean =>
    spellings.some((cid) => sightings.has(cid, writtenAtMs));

  /** The function asks the service for a pin's entry, unless that was sighted. */
  function lookupIn(service: OwnService): (pin: RecordedPin) => Promise<boolean> {
    const record = sightings.recorder();
    let lookups = 0;
    return async (pin) => {
      if (isSighted(pin)) return true;
      lookups += 1;
      if (lookups === lookupsMax + 1) await service.each(record);
      for (const cid of lookups <= lookupsMax ? pin.spellings : []) {
        const entry = await service.find(cid);
        if (entry !== null) record(entry);
      }
      return isSighted(pin);
    };
  }

  /** The rows that the mark does not cover, in pages. */
  async function* uncovered(
    mark: ListedMark,
  ): AsyncGenerator<{ rows: SharedPin[]; examined: number }> {
    const rowsOf = async (cids: CidText[]) =>
      cids.length === 0 ? [] : query('clusterPins.get', { cids });
    const exceptions = [...mark.exceptions];
    for (let at = 0; at < exceptions.length; at += pageLimitMax)
      yield { rows: await rowsOf(exceptions.slice(at, at + pageLimitMax)), examined: 0 };
    if (deps.appliedIndex() <= mark.index) return;
    const read = (after: string | null) =>
      query('clusterPins.changed', { above: mark.index, after });
    for await (const { cids, examined } of pagesOf(read))
      yield { rows: await rowsOf(cids), examined };
  }

  async function pass(service: OwnService): Promise<PassEffort> {
    const process = await sightings.checkProcess();
    if (process === null) return { examined: 0, unlisted: 0 };
    const mark = markFor(process);
    // A row that changes during the pass gets a later version, which the new mark does not cover.
    const index = Math.max(mark.index, deps.appliedIndex());
    const isListed = lookupIn(service);
    const exceptions = new Set<CidText>();
    let examined = 0;
    let compared = 0;
    for await (const page of uncovered(mark)) {
      examined += page.examined;
      compared += page.rows.length;
      for (const known of page.rows.filter(needsEvidence))
        if (!(await isListed(recordedPinOf(known)))) exceptions.add(known.cid);
      if (exceptions.size > exceptionsMax) return { examined, unlisted: exceptions.size };
    }
    if ((await sightings.checkProcess()) === process) {
      stored = { ...mark, index, exceptions };
      if (compared > exceptions.size) await deps.file.write(stored);
    }
    return { examined, unlisted: exceptions.size };
  }

  async function confirm(): Promise<(pin: RecordedPin) => boolean> {
    const process = await sightings.checkProcess();
    const mark = process === null ? null : markFor(process);
    return (pin) => mark !== null && (isSighted(pin) || covers(mark, pin));
  }

  return {
    pass,
    confirm,
    answer: async (service, cids, pins) => {
      const listed: string[] = [];
      for (const cid of cids) if ((await service.find(cid)) !== null) listed.push(cid);
      const wasListed = await confirm();
      return { cids: listed, listedBefore: pins.filter(wasListed).map(({ cid }) => cid) };
    },
  };
}
