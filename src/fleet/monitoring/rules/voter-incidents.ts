/** The incidents of voters that run, but can't store or receive entries. */

import type { Answer } from '#base/wire/answers/answer.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import { isTooOld } from '#base/wire/releases.ts';
import { listOf } from '#base/words.ts';

type Incident = Answer<'Incident'>;
type Pair = readonly string[];

export interface VoterSituation {
  readonly failureTolerance: number;
  readonly members: readonly {
    readonly name: string;
    readonly state: string;
    readonly isVoter: boolean;
    readonly version: string | null;
    readonly record: Pick<HealthGossip, 'reasons'> | null;
  }[];
  /** The names of each two running voters without a link that carries entries. */
  readonly cuts?: readonly Pair[];
  /** The names of each two members between which full-sized packets are lost. */
  readonly narrowLinks?: readonly Pair[];
  /** The running voters that have long stored nothing of what the leader sends. */
  readonly stalledVoters?: readonly string[];
}

const lastVoterText = 'If one more voter fails, there may be no leader.';

function incidentOf(
  { failureTolerance, members }: VoterSituation,
  { code, nodes }: Pick<Incident, 'code' | 'nodes'>,
  [fault, remedy]: readonly [string, string],
): Incident {
  const isOfVoter = members.some(({ name, isVoter }) => isVoter && nodes.includes(name));
  const isLast = failureTolerance === 0 && isOfVoter;
  const text = [fault, ...(isLast ? [lastVoterText] : []), remedy].join(' ');
  return { code, severity: isLast ? 'critical' : 'warning', nodes, forMs: null, text };
}

const isSamePair = (a: Pair, b: Pair): boolean => a.every((name) => b.includes(name));

const reasonOf = ({ record }: VoterSituation['members'][number], code: string) =>
  record?.reasons.find((reason) => reason.code === code);

/** A narrow link or a hanging disk passes no entries either, and has an incident of its own. */
function linksCut(situation: VoterSituation): Incident[] {
  const { cuts: all = [], narrowLinks = [], members } = situation;
  const hanging = members.filter((member) => reasonOf(member, 'disk-stalled'));
  const cuts = all
    .filter((cut) => !narrowLinks.some((pair) => isSamePair(cut, pair)))
    .filter((cut) => !hanging.some(({ name }) => cut.includes(name)));
  if (cuts.length === 0) return [];
  const fault = cuts.map((names) => `${listOf(names)} run, but have no link to each other.`);
  const remedy =
    'Check the route and the firewalls between them, for the mesh port in both directions.';
  const nodes = [...new Set(cuts.flat())];
  return [incidentOf(situation, { code: 'link-cut', nodes }, [fault.join(' '), remedy])];
}

/** If several links share one end, that member's network is the likely cause. */
function linksNarrow(situation: VoterSituation): Incident[] {
  const { narrowLinks: pairs = [] } = situation;
  if (pairs.length === 0) return [];
  const ends = [...new Set(pairs.flat())];
  const common = ends.filter((name) => pairs.every((pair) => pair.includes(name)));
  const others = ends.filter((name) => !common.includes(name));
  const where =
    common.length === 1
      ? `between ${listOf(common)} and each of ${listOf(others)}`
      : pairs.map((pair) => `between ${listOf(pair)}`).join(', ');
  const fault = `Small packets pass ${where}, but full-sized ones are lost, and with them entries.`;
  const suspects = common.length > 0 ? common : ends;
  const remedy =
    `Lower the MTU of the network card or tunnel on ${listOf(suspects)}, ` +
    'or let ICMP "fragmentation needed" through the firewalls.';
  const nodes = [...common, ...others];
  return [incidentOf(situation, { code: 'packets-lost', nodes }, [fault, remedy])];
}

const disksStalled = (situation: VoterSituation): Incident[] =>
  situation.members.flatMap((member) => {
    const { name, isVoter } = member;
    const detail = reasonOf(member, 'disk-stalled')?.detail;
    if (detail === undefined) return [];
    const effect = isVoter ? ', so its vote does not count' : '';
    const fault = `On ${name}, ${detail}${effect}.`;
    const action = /ENOSPC|EDQUOT/.test(detail)
      ? 'Free space there'
      : 'Check that disk and its mount';
    const remedy = `${action}. The node works again as soon as the disk does.`;
    return incidentOf(situation, { code: 'disk-stalled', nodes: [name] }, [fault, remedy]);
  });

/** These reasons of a member are incidents that say why it stores nothing. */
const knownCauses = ['disk-stalled', 'store-not-writable', 'corrupt', 'identity-clash'];

const votersStalled = (situation: VoterSituation): Incident[] =>
  situation.members
    .filter(({ name, state }) => state === 'alive' && situation.stalledVoters?.includes(name))
    .filter(({ version }) => !isTooOld(version))
    .filter((member) => !knownCauses.some((code) => reasonOf(member, code)))
    .filter(({ name }) => !situation.narrowLinks?.some((pair) => pair.includes(name)))
    .map(({ name }) => {
      const fault = `${name} runs, but has stopped storing entries, so its vote does not count.`;
      const remedy =
        'Unless it is fetching a large snapshot, check its disk and its link to the leader. ' +
        `Run \`bellwether health ${name}\`.`;
      return incidentOf(situation, { code: 'voter-stalled', nodes: [name] }, [fault, remedy]);
    });

export const voterIncidents = (situation: VoterSituation): Incident[] => [
  ...linksCut(situation),
  ...linksNarrow(situation),
  ...disksStalled(situation),
  ...votersStalled(situation),
];
