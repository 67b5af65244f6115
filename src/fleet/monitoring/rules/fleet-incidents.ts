/** The incidents of the daemons as a fleet: their turns, and who reaches them from outside. */

import type { Answer } from '#base/wire/answers/answer.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Removal } from '#base/wire/cluster/removal-message.ts';
import { listOf, plural } from '#base/words.ts';

type Incident = Answer<'Incident'>;

/** The names of the removed machines, by what they know. */
export interface Exposure {
  readonly ofKey: readonly string[];
  /** The machines that know ipfs-cluster's secret, but not the network key. */
  readonly ofSecret: readonly string[];
  readonly shutOut: readonly string[];
  /** The fingerprint of the network key that this node sends. */
  readonly key: string;
  /** Why the leader leaves a rotation to the operator. */
  readonly obstacle?: string | null;
}

export interface FleetSituation {
  readonly members: readonly {
    readonly name: string;
    readonly record: Pick<HealthGossip, 'reasons' | 'networkKeys'> | null;
  }[];
  readonly exposure?: Exposure | null;
}

const warning = { severity: 'warning', forMs: null } as const;
const rotate = '`bellwether network-key rotate`';
const namedMax = 5;

function some(names: readonly string[]): string {
  const all = [...new Set(names)];
  const more = all.length > namedMax ? [plural(all.length - namedMax, 'other')] : [];
  return listOf([...all.slice(0, namedMax), ...more]);
}

/** The members that report this reason, each with its detail. */
const reporting = ({ members }: FleetSituation, code: string): { name: string; detail: string }[] =>
  members.flatMap(({ name, record }) => {
    const reason = record?.reasons.find((one) => one.code === code);
    return reason === undefined ? [] : { name, detail: reason.detail };
  });

const turnsOverdue = (situation: FleetSituation): Incident[] =>
  reporting(situation, 'turn-overdue').map(({ name, detail }) => {
    const text =
      `On ${name}, ${detail}. Its turn is over, so other members may restart their daemons. ` +
      `Run \`bellwether daemon ls --node ${name}\`.`;
    return { ...warning, code: 'turn-overdue', nodes: [name], text };
  });

/** A rotation has run once no running member has a daemon on the previous key. */
function keysKnown(situation: FleetSituation): Incident[] {
  if (!situation.exposure) return [];
  const { ofKey, ofSecret, shutOut, key, obstacle } = situation.exposure;
  const incident = (text: string, nodes: readonly string[] = []): Incident[] => [
    { ...warning, code: 'keys-exposed', nodes, text },
  ];
  const byLeader = obstacle
    ? `The leader does not rotate the key, because ${obstacle}.`
    : 'The leader rotates the key, except in a pause, in an upgrade or after --keep-key.';
  if (ofKey.length > 0)
    return incident(
      `The daemons of the removed ${some(ofKey)} can still connect to the fleet's, and read new ` +
        `content. ${byLeader} Run ${rotate} to shut them out now.`,
    );
  if (ofSecret.length > 0)
    return incident(
      `The removed ${some(ofSecret)} can still read the pinset, because the last rotation ` +
        `has kept ipfs-cluster's secret. Run ${rotate}.`,
    );
  const behind = situation.members
    .filter(({ record }) => (record?.networkKeys?.sends ?? key) !== key)
    .map(({ name }) => name);
  const restarting = reporting(situation, 'previous-key').map(({ name }) => name);
  const nodes = [...new Set([...behind, ...restarting])];
  if (shutOut.length === 0 || nodes.length === 0) return [];
  const text =
    `Daemons on ${some(nodes)} still use the previous keys, so a removed machine that has those ` +
    'can read from them. They restart in turn, and may wait 10 minutes for a member that is ' +
    'down. `bellwether daemon ls --all` shows which are left, and ' +
    '`bellwether daemon restart TYPE --node NAME` restarts one at once.';
  return incident(text, nodes);
}

/** Unless a removed machine has the keys, it may be a daemon that the operator has connected. */
function unknownPeers(situation: FleetSituation): Incident[] {
  const [exposed] = keysKnown(situation);
  const severity = exposed ? 'warning' : 'info';
  const isRotating = exposed !== undefined && exposed.nodes.length > 0;
  const remedy = isRotating
    ? 'The running rotation shuts them out.'
    : `If those are not yours, run ${rotate}.`;
  const byPeers = Map.groupBy(reporting(situation, 'unknown-peer'), ({ detail }) => detail);
  return [...byPeers].map(([peers, members]) => {
    const nodes = members.map(({ name }) => name);
    const fact = `The daemons on ${some(nodes)} have peers that belong to no member: ${peers}.`;
    const text = `${fact} ${remedy}`;
    return { code: 'unknown-peer', severity, nodes, forMs: null, text };
  });
}

export function ownRemoval(self: string, removal: Removal): Incident {
  const text =
    `${self} was ${removal} and is no longer a member, so its agent keeps its managed daemons ` +
    'stopped. Stop the agent too, or follow "Rejoin with a new key" in docs/recovery.md.';
  return { code: 'not-joined', severity: 'critical', nodes: [self], forMs: null, text };
}

export const fleetIncidents = (situation: FleetSituation): Incident[] => [
  ...turnsOverdue(situation),
  ...keysKnown(situation),
  ...unknownPeers(situation),
];
