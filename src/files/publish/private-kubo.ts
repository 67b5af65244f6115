/** Finds what needs the public IPFS network through this node's kubo, although that is private. */
import type { Ms } from '#base/brand.ts';
import { listOf, plural } from '#base/words.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { localRead, type PinDeps } from '../pins/api.ts';
import type { Round } from '../pins/rounds.ts';

const everyMs: Ms = 5000;

export interface OtherWays {
  /** Whether the node can fetch from that network without kubo, and announce to it. */
  readonly fetches: boolean;
  readonly announces: boolean;
  /** Whether kubo did both, until it became private by default. */
  readonly kuboWasPublic: boolean;
}

/** The leader reports it for the cluster. */
export function watchPrivateKubo(deps: PinDeps, { fetches, announces, kuboWasPublic }: OtherWays) {
  let findings: Finding[] = [];

  async function needs(): Promise<string[]> {
    const { value: names } = await deps.query('names.withIpns', {}, localRead);
    const following = names.filter(({ settings }) => settings.follow?.error).length;
    const { withoutCopy = 0 } = deps.replication() ?? {};
    const hasPublic = async (): Promise<boolean> => {
      const { value: roots } = await deps.query('public.list', {}, localRead);
      return roots.names.length + roots.pins.length > 0;
    };
    return [
      !fetches &&
        following > 0 &&
        `resolve what ${plural(following, 'name follows', 'names follow')}`,
      kuboWasPublic && !fetches && withoutCopy > 0 && `fetch ${plural(withoutCopy, 'pin')}`,
      kuboWasPublic && !announces && (await hasPublic()) && 'announce what is public',
    ].filter((need) => need !== false);
  }

  async function run(): Promise<void> {
    const isPrivate = deps.daemons.one('ipfs').view().finding?.facts.network === 'private';
    const unmet = isPrivate && deps.leader().acting ? await needs() : [];
    const detail = `kubo is private, so it can't use the public IPFS network to ${listOf(unmet)}`;
    findings = unmet.length === 0 ? [] : [{ code: 'kubo-private', detail }];
  }

  const round: Round = { name: 'watch-private-kubo', run, everyMs, needsLead: true };
  return { round, findings: (): Finding[] => (deps.leader().acting ? findings : []) };
}
