/**
 * The leader's care for packs. A pin with a lost pack is indexed again if its own content is there.
 * Once in each term and hour, it also walks all packs: it removes the pins that interrupted jobs
 * left without a row, and gives each pack the numbers of copies that its source has now. It
 * also has the removed bases of layers drop the results that no version shows any more.
 */
import type { CidText, Ms, Term } from '#base/brand.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { packIn } from '../plan/packs.ts';
import { cidIn, putRow } from '../plan/rows.ts';
import { pinsShowing } from './layer-rows.ts';
import { packRequest, unpinPack } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';

/** What the leader knows of a pin's copies. */
export interface KnownCopies {
  readonly verified: number | null;
  readonly copies: readonly {
    readonly state?: string;
    readonly status: { readonly state: string } | null;
  }[];
}

export interface PackUpkeepDeps {
  readonly reader: RowReader;
  readonly copies: {
    /** A page of the pins with an allocated copy that does not count. */
    gaps(after: CidText | null): Promise<{
      readonly pins: readonly { readonly cid: CidText }[];
      readonly next: CidText | null;
    } | null>;
    pin(cid: CidText): Promise<KnownCopies>;
  };
  /** null unless this node leads, may act and is not paused. */
  readonly actingTerm: () => Term | null;
  /** False if the engine cannot search layers, so that they must be indexed whole. */
  readonly searchesLayers: boolean;
  readonly nowMs: () => Ms;
  readonly propose: (command: Command) => Promise<CommandResult>;
}

interface Page {
  readonly commands: SimpleCommand[];
  readonly next: string | null;
}

const limit = 400;
const walkEveryMs: Ms = 3_600_000;

/** A holder has failed to fetch it, and no node that may have it is still to be heard. */
const isLost = ({ verified, copies }: KnownCopies): boolean =>
  verified === 0 &&
  copies.some(({ status }) => status?.state === 'unavailable' || status?.state === 'failed') &&
  copies.every(({ state }) => state !== 'unknown');

/** Earlier releases let users choose names with the prefix of packs. Ours end with a CID. */
const namesSource = ({ name }: PinRecord): boolean => /^\$bw\/pack\/ba[a-z0-9]{16,}$/.test(name);

/** Returns the round. It resolves with true if another one should follow soon. */
export function createPackUpkeep(deps: PackUpkeepDeps): () => Promise<boolean> {
  const { reader, copies } = deps;
  let walk: { term: Term; dueMs: Ms; step: number; after: string | null } | null = null;
  let afterGap: CidText | null = null;

  /** Requests for those sources that can be read, and that no job is about to change. */
  async function rebuilds(all: readonly CidText[]): Promise<SimpleCommand[]> {
    const showing = await Promise.all([...new Set(all)].map((cid) => pinsShowing(reader, cid)));
    const sources = [...new Set(showing.flat().map(({ cid }) => cid))].slice(0, limit);
    const jobs = await reader.rows('job', sources);
    const queued = await reader.rows('queue', sources);
    const commands: SimpleCommand[] = [];
    for (const [at, cid] of sources.entries())
      if (!jobs[at] && !queued[at] && (await copies.pin(cid)).verified)
        commands.push(putRow('queue', cid, { rebuild: true }, 0));
    return commands;
  }

  const rowsOf = (packs: readonly PinRecord[]) =>
    reader.rows(
      'pack',
      packs.map(({ name, cid }) => `${cidIn(name)}/${cid}`),
    );

  async function lostPacks(after: string | null): Promise<Page> {
    const gaps = await copies.gaps(after);
    const pins = await reader.pins(gaps?.pins.map(({ cid }) => cid) ?? []);
    const packs = pins.flatMap((pin) => (pin !== null && isPackPin(pin) ? [pin] : []));
    const sources: CidText[] = [];
    for (const row of await rowsOf(packs))
      if (row && !sources.includes(cidIn(row.key)) && isLost(await copies.pin(packIn(row.key))))
        sources.push(cidIn(row.key));
    return { commands: await rebuilds(sources), next: gaps?.next ?? null };
  }

  async function unpinnedPacks(after: string | null): Promise<Page> {
    const { keys, next } = await reader.keys('pack', { after, limit });
    const pins = await reader.pins(keys.map(packIn));
    return { commands: await rebuilds(keys.filter((_, at) => !pins[at]).map(cidIn)), next };
  }

  async function packPins(after: string | null): Promise<Page> {
    const { pins, next } = await reader.query('pins.packs', { after, limit });
    const cids = pins.map(({ name }) => cidIn(name) || name);
    // In this order: a job that has ended by now has committed the row of each pack that it needs.
    const jobs = await reader.rows('job', cids);
    const rows = await rowsOf(pins);
    const sources = await reader.pins(cids.map((cid) => cid.slice(0, 128)));
    const hasLayers = (await reader.counts()).layer > 0;
    for (const [at, cid] of cids.entries())
      if (hasLayers && rows[at]) sources[at] ??= (await pinsShowing(reader, cid))[0] ?? null;
    const commands = pins.flatMap((pack, at) => {
      if (!rows[at]) return jobs[at] || !namesSource(pack) ? [] : [unpinPack(pack)];
      const { min, max } = sources[at] ?? pack;
      if (min === pack.min && max === pack.max) return [];
      return [pinPut(pack.cid, { min, max }, { expectedVersion: pack.version })];
    });
    return { commands, next };
  }

  async function layers(after: string | null): Promise<Page> {
    const { keys, next } = await reader.keys('base', { after, limit });
    if (!deps.searchesLayers)
      return { commands: await rebuilds(keys.map((key) => key.split('/')[3] ?? '')), next };
    const bases = [...new Set(keys.map(cidIn))];
    const pins = await reader.pins(bases);
    const jobs = await reader.rows('job', bases);
    const removed = bases.filter((_, at) => !pins[at] && !jobs[at]);
    const requests = await Promise.all(removed.map((cid) => packRequest(reader, cid)));
    return { commands: requests.flat(), next };
  }

  const steps = [packPins, unpinnedPacks, layers];

  /** False if the state has moved on. The page is then read again. */
  async function commit(term: Term, { commands }: Page): Promise<boolean> {
    if (commands.length === 0) return true;
    return deps.actingTerm() === term && (await deps.propose({ type: 'batch', commands })).ok;
  }

  return async () => {
    const term = deps.actingTerm();
    if (term === null) return false;
    const counts = await reader.counts();
    if (counts.pack + counts.packPins === 0) return false;
    if (walk?.term !== term || deps.nowMs() >= walk.dueMs)
      walk = { term, dueMs: deps.nowMs() + walkEveryMs, step: 0, after: null };
    const step = steps[walk.step];
    if (step === undefined) {
      const lost = await lostPacks(afterGap);
      if (await commit(term, lost)) afterGap = lost.next;
      return false;
    }
    const page = await step(walk.after);
    if (!(await commit(term, page))) return false;
    walk.after = page.next;
    if (page.next === null) walk.step += 1;
    return true;
  };
}
