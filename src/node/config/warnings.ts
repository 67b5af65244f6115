/**
 * What works today and will not when something happens that is only a matter of time: told by
 * `status` and `doctor`, each with what to do about it.
 */
import type { Certificate } from '../../wire/member.ts';
import type { Config } from './config.ts';

export interface Warning {
  readonly code:
    | 'only-leader'
    | 'only-master'
    | 'no-master'
    | 'content-not-announced'
    | 'not-dialable'
    | 'zone-not-certified';
  readonly detail: string;
  readonly remedy: string;
}

type Member = Pick<Certificate, 'name' | 'role' | 'leads' | 'zone'>;

/** A single machine without which nobody could lead, or nobody be let in. */
function masterWarnings(members: readonly Member[]): Warning[] {
  if (members.length === 0) return [];
  const [master, ...others] = members.filter(({ role }) => role === 'master');
  const [leader, ...heirs] = members.filter(({ leads }) => leads);
  const expiry = 'nobody is let in any more, and certificates end within 90 days';
  if (master === undefined)
    return [
      {
        code: 'no-master',
        detail: `there is no master: ${expiry}`,
        remedy: 'docs/how-it-works.md, "The last master is gone for good"',
      },
    ];
  if (others.length > 0) return [];
  const { name } = master;
  const remedy =
    `add a second master: on ${name} token create --role master, on another machine join TOKEN; ` +
    'or role set NAME master for a member';
  if (leader !== undefined && heirs.length === 0)
    return [
      { code: 'only-leader', detail: `if ${name} is lost for good, nobody can lead`, remedy },
    ];
  return [{ code: 'only-master', detail: `if ${name} is lost for good, ${expiry}`, remedy }];
}

/** The mesh is told where others reach it, and content, at a random port, is not. */
export function contentWarnings({ announce, content, role }: Config): Warning[] {
  if (announce.length === 0 || content.port !== 0 || role === 'witness') return [];
  return [
    {
      code: 'content-not-announced',
      detail: 'announce is set and content.port is not: from outside nobody reaches content here',
      remedy: 'set content.port, let that port through as well, and start the agent anew',
    },
  ];
}

/** Copies are spread by the zones of the certificates. */
function zoneWarnings(
  { nodeId, zone }: Config,
  members: readonly Member[],
  certified: string,
): Warning[] {
  const own = members.find(({ name }) => name === nodeId);
  // Where both were the same at the start, it is the certificate that was changed since.
  if (own === undefined || [certified, own.zone].includes(zone)) return [];
  const setting = `role set ${nodeId} ${own.role} --zone ${zone}`;
  return [
    {
      code: 'zone-not-certified',
      detail: `it was started in zone ${zone}; what counts is its certificate: ${own.zone}`,
      remedy: `${setting}, or take the zone out of the configuration`,
    },
  ];
}

/** Members that have no vote since nobody can dial them. */
const voteWarnings = (undialable: readonly string[]): Warning[] =>
  undialable.slice(0, 1).map(() => ({
    code: 'not-dialable',
    detail: `${undialable.join(', ')}: no vote, since nobody can dial it`,
    remedy: 'let its mesh port through (4101), or announce an address that others can dial',
  }));

/**
 * `zone`: of the certificate with which the agent was started; `undialable`: names of members that
 * could vote otherwise.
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
];
