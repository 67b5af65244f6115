/** Names the paths of a pin that no running node can give, and says how to go on. */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { LostPaths } from '#base/wire/replication/upkeep-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { versionReferenceOf } from '#content/ipld/name-reference.ts';
import { localRead, type PinDeps } from './api.ts';
import { damageAdvice } from './damage-text.ts';
import { existingPinRecord } from './listing.ts';

export type DamageDeps = Pick<PinDeps, 'query' | 'stores'>;
export type Damage = NonNullable<Answer<'VerifiedCopies'>['damage']>;

const verifyMs: Ms = 20_000;
/** For the answer of a holder that has used all of its time. */
const marginMs: Ms = 1000;

/** Takes the first answer that has a path or is complete. Returns null if it finds no path. */
async function askHolders(
  deps: DamageDeps,
  { cid, allocation }: PinRecord,
  withinMs: Ms,
): Promise<LostPaths | null> {
  const answers = allocation.peers.map(async (peer) => {
    const answer = await deps.stores().upkeep(peer, { type: 'lost-paths', cid, withinMs });
    if (answer.isComplete || answer.paths.length > 0) return answer;
    // A new holder does not know where the damage is, and runs out of time as the others do.
    throw new AgentError('timeout', `${peer} has not reached the damage`);
  });
  const first = within(withinMs + marginMs, 'the search for damage', Promise.any(answers));
  const lost = await first.catch(() => null);
  return lost?.paths.length ? lost : null;
}

export async function lostPathsOf(
  deps: DamageDeps,
  cid: CidText,
  withinMs: Ms,
): Promise<LostPaths | null> {
  const { value: pin } = await deps.query('pins.get', { cid }, localRead);
  return pin && askHolders(deps, pin, withinMs);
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

/** For a CID or `@NAME` of which no holder has a whole copy. Edits may move the name meanwhile. */
export async function damageOf(deps: PinDeps, text: string): Promise<Damage | null> {
  const pin = await existingPinRecord(deps, text);
  const lost = await askHolders(deps, pin, verifyMs);
  if (lost === null) return null;
  const { paths, isComplete } = lost;
  const reference = versionReferenceOf(text);
  const isCurrent = reference?.path === '' && reference.version === undefined;
  const name = isCurrent ? reference.name : await nameAt(deps, pin.cid);
  return { paths, isComplete, advice: damageAdvice(lost, name) };
}
