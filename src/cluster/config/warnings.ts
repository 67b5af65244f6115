/**
 * Warnings about a setup that works today but will not survive a likely event. `status` and
 * `doctor` show them, each with a remedy.
 */

import type { Certificate } from '#base/wire/cluster/member.ts';
import { rankOf } from '#base/wire/cluster/member.ts';
import type { EngineName } from '#base/wire/enums.ts';
import type { warningTitle } from '#base/wording/health-text.ts';
import type { CodeOf } from '#base/wording/phrases.ts';
import type { DaemonsOptions } from '#daemons/options.ts';
import type { Config } from './config.ts';
import { runsFederation } from './engine.ts';

export interface Warning {
  readonly code: CodeOf<typeof warningTitle>;
  readonly detail: string;
  readonly remedy: string;
}

type Member = Pick<Certificate, 'name' | 'role' | 'leads' | 'zone'> & { readonly rank?: number };

/** Warns if the loss of one machine would leave no possible leader, or no master to admit nodes. */
function masterWarnings(members: readonly Member[]): Warning[] {
  if (members.length === 0) return [];
  const [master, ...others] = members.filter(({ role }) => role === 'master');
  const [leader, ...heirs] = members.filter(({ leads }) => leads);
  const expiry = 'no new node can join, and certificates expire within 90 days';
  if (master === undefined)
    return [
      {
        code: 'no-master',
        detail: `there is no master: ${expiry}`,
        remedy: 'docs/recovery.md, "The last master is gone for good"',
      },
    ];
  if (others.length > 0) return [];
  const { name } = master;
  const remedy =
    `add a second master: run token create --role master on ${name} and join TOKEN on ` +
    'another machine, or promote a member with role set NAME master';
  if (leader !== undefined && heirs.length === 0)
    return [
      { code: 'only-leader', detail: `if ${name} is lost for good, nobody can lead`, remedy },
    ];
  return [{ code: 'only-master', detail: `if ${name} is lost for good, ${expiry}`, remedy }];
}

/** Warns if the mesh has an announced address while content listens on a random port. */
export function contentWarnings({ announce, content, role }: Config): Warning[] {
  if (announce.length === 0 || content.port !== 0 || role === 'witness') return [];
  return [
    {
      code: 'content-not-announced',
      detail:
        'announce is set and content.port is not: outside peers cannot reach the content ' +
        'on this node',
      remedy: 'set content.port, open that port too, and restart the agent',
    },
  ];
}

/** The configured rank counts only when the node gets its first certificate. */
function rankWarnings({ nodeId, rank }: Config, members: readonly Member[]): Warning[] {
  const own = members.find(({ name }) => name === nodeId);
  if (rank === 0 || !own?.leads || own.rank === undefined) return [];
  const certified = own.rank - rankOf(own.role);
  if (certified === rank) return [];
  return [
    {
      code: 'rank-not-certified',
      detail: `this node was started with rank ${rank}, but its certificate has ${certified}`,
      remedy: `role set ${nodeId} ${own.role} --rank ${rank}, or remove it from the configuration`,
    },
  ];
}

/** Warns if the configured zone is not the certified one, by which copies are spread. */
function zoneWarnings(
  { nodeId, zone }: Config,
  members: readonly Member[],
  certified: string,
): Warning[] {
  const own = members.find(({ name }) => name === nodeId);
  // If the two matched at the start, the certificate was changed since, on purpose.
  if (own === undefined || [certified, own.zone].includes(zone)) return [];
  const setting = `role set ${nodeId} ${own.role} --zone ${zone}`;
  return [
    {
      code: 'zone-not-certified',
      detail:
        `this node was started in zone ${zone}, but the zone in its certificate applies: ` +
        `${own.zone}`,
      remedy: `${setting}, or remove the zone from the configuration`,
    },
  ];
}

/** Warns about members that have no vote because nobody can dial them. */
const voteWarnings = (undialable: readonly string[]): Warning[] =>
  undialable.slice(0, 1).map(() => ({
    code: 'not-dialable',
    detail: `${undialable.join(', ')}: no vote, since nobody can dial it`,
    remedy: 'open its mesh port (4101), check its --mesh-host, or announce an address for others',
  }));

/**
 * `zone` is that of the certificate with which the agent started. `undialable` names the members
 * that could vote if they were reachable.
 */
export const warningsOf = (
  config: Config,
  members: readonly Member[],
  zone: string,
  undialable: readonly string[] = [],
): Warning[] => [
  ...masterWarnings(members),
  ...voteWarnings(undialable),
  ...contentWarnings(config),
  ...zoneWarnings(config, members, zone),
  ...rankWarnings(config, members),
];

/** `kuboDown` says why this machine's kubo can't be used, or is null. */
export function engineWarnings(
  { content, daemons }: { content: { engine: EngineName }; daemons: DaemonsOptions },
  kuboDown: string | null,
): Warning[] {
  if (content.engine === 'embedded' && runsFederation(daemons))
    return [
      {
        code: 'stored-twice',
        detail: "content is stored twice: by the embedded engine, and in ipfs-cluster's kubo",
        remedy: 'start the agent with --engine ipfs-cluster to keep only the copy in kubo',
      },
    ];
  if (content.engine === 'embedded' || kuboDown === null) return [];
  return [
    {
      code: 'store-unavailable',
      detail: `this node's copies are unavailable: ${kuboDown}`,
      remedy: 'see `daemon status ipfs`; each node needs a running kubo of its own',
    },
  ];
}

/** Warns if the members span zones, and the loss of one would cost the quorum. */
export function majorityWarnings(members: readonly Member[], voters: readonly Member[]): Warning[] {
  if (voters.length < 3 || new Set(members.map(({ zone }) => zone)).size < 2) return [];
  return [...Map.groupBy(voters, ({ zone }) => zone)]
    .filter(([, inZone]) => 2 * inZone.length >= voters.length)
    .map(([zone, { length }]) => ({
      code: 'zone-holds-majority',
      detail: `zone ${zone} has ${length} of ${voters.length} voters, so its loss costs the quorum`,
      remedy: 'join masters, workers or a witness in other zones; it takes at least three zones',
    }));
}
