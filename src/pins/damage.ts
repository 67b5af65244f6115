/** Names the paths of a pin that no running node can give, and says how to go on. */
import type { CidText, Ms } from '../base/brand.ts';
import { within } from '../system/deadline.ts';
import type { Answer } from '../wire/answers/answer.ts';
import type { LostPaths } from '../wire/upkeep-message.ts';
import { localRead, type PinDeps } from './api.ts';
import { damageAdvice } from './damage-text.ts';

export type DamageDeps = Pick<PinDeps, 'query' | 'stores'>;
export type Damage = NonNullable<Answer<'VerifiedCopies'>['damage']>;

const verifyMs: Ms = 20_000;
/** For the answer of a holder that has used all of its time. */
const marginMs: Ms = 1000;

/** Takes the first holder's answer. Returns null if that has no path, or none answers in time. */
export async function lostPathsOf(
  deps: DamageDeps,
  cid: CidText,
  withinMs: Ms,
): Promise<LostPaths | null> {
  const { value: pin } = await deps.query('pins.get', { cid }, localRead);
  const answers = (pin?.allocation.peers ?? []).map((peer) =>
    deps.stores().upkeep(peer, { type: 'lost-paths', cid, withinMs }),
  );
  const first = within(withinMs + marginMs, 'the search for damage', Promise.any(answers));
  const lost = await first.catch(() => null);
  return lost?.paths.length ? lost : null;
}

/** A name that has the CID as its current version. */
async function nameAt(deps: DamageDeps, cid: CidText): Promise<string | null> {
  const { value: holds } = await deps.query('holds.get', { cids: [cid] }, localRead);
  for (const name of holds.flatMap(({ names }) => names)) {
    const { value: record } = await deps.query('names.get', { name }, localRead);
    if (record?.versions[0].cid === cid) return name;
  }
  return null;
}

/** For a pin of which no holder has a whole copy. */
export async function damageOf(deps: DamageDeps, cid: CidText): Promise<Damage | null> {
  const lost = await lostPathsOf(deps, cid, verifyMs);
  if (lost === null) return null;
  const { paths, isComplete } = lost;
  return { paths, isComplete, advice: damageAdvice(lost, await nameAt(deps, cid)) };
}
