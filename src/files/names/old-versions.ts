/**
 * Tells how much space the old versions of names take. Versions share most of their blocks, so the
 * catalog's sizes can't say, and a holder of each name measures it. Results are kept until the
 * versions change, so a survey that runs out of time gets further the next time.
 */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { UpkeepAnswers } from '#base/wire/replication/upkeep-message.ts';
import { type NameRecord, namesMax, shownVersions } from '#cluster/catalog/names/names.ts';
import { localRead, type PinDeps } from '../pins/api.ts';

/** No holder is asked after this time. */
const surveyMs: Ms = 3000;

type Measured = UpkeepAnswers['old-versions'];
type OldVersions = Answer<'OldVersions'>;

interface Survey {
  readonly endMs: Ms;
  /** The holders that have not answered. They are not asked again. */
  readonly silent: Set<PeerId>;
}

/** The function takes one name, or null for all. Calls that overlap share their result. */
export function createOldVersions(
  deps: Pick<PinDeps, 'query' | 'stores'>,
): (only: string | null) => Promise<OldVersions> {
  const known = new LRUCache<string, Measured>({ max: 2 * namesMax });
  const running = new Map<string | null, Promise<OldVersions>>();

  async function askHolders(cids: CidText[], { endMs, silent }: Survey): Promise<Measured> {
    const { value } = await deps.query('pins.getMany', { cids }, localRead);
    let bytes = 0;
    for (const peer of new Set(value.pins.flatMap((pin) => pin?.allocation.peers ?? []))) {
      if (silent.has(peer) || performance.now() > endMs) continue;
      const asking = deps.stores().upkeep(peer, { type: 'old-versions', cids });
      const answer = await asking.catch(() => void silent.add(peer));
      if (answer?.isComplete) return answer;
      bytes = Math.max(bytes, answer?.bytes ?? 0);
    }
    return { bytes, isComplete: false };
  }

  async function measure({ versions }: NameRecord, survey: Survey): Promise<Measured> {
    const cids = [...new Set(shownVersions(versions).map(({ cid }) => cid))];
    if (cids.length < 2) return { bytes: 0, isComplete: true };
    const key = hash('sha256', cids.join());
    if (!known.has(key) && performance.now() > survey.endMs) return { bytes: 0, isComplete: false };
    const measured = known.get(key) ?? (await askHolders(cids, survey));
    if (measured.isComplete) known.set(key, measured);
    return measured;
  }

  async function* namesWithVersions(): AsyncGenerator<string> {
    const pages = pagesOf(
      async (after) => (await deps.query('names.list', { after }, localRead)).value,
    );
    for await (const page of pages)
      for (const { name, versions } of page.names) if (versions.length > 1) yield name;
  }

  async function run(only: string | null): Promise<OldVersions> {
    const survey: Survey = { endMs: performance.now() + surveyMs, silent: new Set() };
    const names: OldVersions['names'][number][] = [];
    let isComplete = true;
    for await (const name of only === null ? namesWithVersions() : [only]) {
      // A name that is being edited has moved on since it was listed.
      const { value: record } = await deps.query('names.get', { name }, localRead);
      if (record === null) continue;
      const measured = await measure(record, survey);
      isComplete &&= measured.isComplete;
      const versions = shownVersions(record.versions).length - 1;
      if (measured.bytes > 0) names.push({ name, versions, bytes: measured.bytes });
    }
    names.sort((a, b) => b.bytes - a.bytes);
    return { bytes: names.reduce((sum, { bytes }) => sum + bytes, 0), isComplete, names };
  }

  return (only) => {
    const survey = running.get(only) ?? run(only).finally(() => running.delete(only));
    running.set(only, survey);
    return survey;
  };
}
