/**
 * Turns the agent's status into findings with remedies: degraded mode, this node's health, failed
 * members, missing or slow links, identity clashes and refused connections.
 */

import {
  type Client,
  ClientError,
  type Member,
  type MemberDetail,
  type Status,
  type Trust,
} from '#api/client/index.ts';
import { asAgentError } from '#base/error.ts';
import { degradedReasonText } from '#base/wording/health-text.ts';
import { explainFailure } from '../client/failure.ts';
import type { Finding } from './machine.ts';
import { fine, problem } from './machine.ts';
import { type Measured, roundTripFindings } from './round-trips.ts';

/** Older refusals remain on the status page but are not reported here. */
const refusedRecentMs = 10 * 60_000;

/** The parts of the status that are judged. */
export type Page = Pick<Status, 'mode' | 'degradedReason'> & {
  readonly node: Pick<Status['node'], 'name'>;
  readonly health: Pick<Status['health'], 'reasons'>;
  readonly warnings?: Status['warnings'];
  readonly members: readonly (Pick<Member, 'name' | 'state'> & Partial<Member>)[];
  readonly trust?: Partial<Trust>;
};
type Links = Measured & Pick<MemberDetail, 'unreachable'>;

const corruptRemedy =
  'stop its agent and save its data folder first: it may be the only one with the right data, if ' +
  'another node was started from an old copy. Then see "A node is corrupt" in docs/recovery.md';

function membersFindings({ members }: Page): Finding[] {
  const away = members
    .filter(({ state }) => state === 'failed' || state === 'suspect')
    .map(({ name, state }) =>
      problem(
        `member ${name}`,
        state === 'failed' ? 'it has failed' : 'it does not answer',
        'start its agent, or forget it where it will not come back',
      ),
    );
  const twice = members
    .filter(({ alarms = [] }) => alarms.includes('identity-clash'))
    .map(({ name }) =>
      problem(
        `identity of ${name}`,
        'two machines run with its key',
        'stop the copy. If it votes: stop both, run repair --as-new-node on each that shall ' +
          `stay, forget ${name} on another member, and let them join with new tokens. Where too ` +
          'few voters are left for that (all machines were copied): stop every copy, then recover',
      ),
    );
  const hidden = members
    .filter(({ dialable, notDialledBy = [] }) => dialable === false && notDialledBy.length > 0)
    .map(({ name, notDialledBy = [] }) =>
      problem(
        `address of ${name}`,
        `${notDialledBy.join(', ')} can't dial it, so it is not made a voter`,
        'does a firewall let its mesh port through; does it announce an address that others can ' +
          'dial (announce); a leecher may be dialOutOnly',
      ),
    );
  const corrupt = members
    .filter(({ alarms = [] }) => alarms.includes('corrupt'))
    .map(({ name }) => problem(`log of ${name}`, "it contradicts the leader's", corruptRemedy));
  return [...away, ...twice, ...corrupt, ...hidden];
}

function refusedFindings({ trust }: Page, wallMs: number): Finding[] {
  const { total = 0, last = null } = trust?.connectionsRefused ?? {};
  if (last === null || wallMs - Date.parse(last.at) >= refusedRecentMs) return [];
  const { at, address, host, detail } = last;
  return [
    problem(
      'connections refused',
      `${total} in all, the last at ${at} from ${address} (${host}): ${detail}`,
      'a machine of this cluster needs its network.key and a certificate (token create, join); ' +
        'if this node was frozen or overloaded at that time, nothing needs to be done',
    ),
  ];
}

/** A member that has failed has a finding of its own, and its last report is old. */
function linksFindings(page: Page, members: readonly Links[]): Finding[] {
  const isUp = (name: string): boolean =>
    page.members.find((member) => member.name === name)?.state !== 'failed';
  return members
    .filter(({ name }) => isUp(name))
    .flatMap(({ name, unreachable }) =>
      unreachable
        .filter(isUp)
        .map((other) =>
          problem(
            `link ${name} to ${other}`,
            `${name} does not reach ${other}`,
            `is ${other} up; does a firewall let its mesh port through; does it announce an ` +
              'address that others can dial (announce)',
          ),
        ),
    );
}

/** Remedies for local causes. Any other cause is about unreachable members. */
const remedies: Readonly<Record<string, string>> = {
  'store-failed':
    "the agent's log says what could not be written: free 80 MiB on the disk or repair it, " +
    'and the agent restarts itself; if its data folder was removed, start it by hand',
  'not-joined':
    'if this node was a member, it was revoked or forgotten: see "Rejoin with a new key" in ' +
    'docs/recovery.md. A new node waits until a member answers',
  corrupt: corruptRemedy,
  'identity-clash': 'see the identity below',
  version: 'the others run a newer program: install it here and restart the agent',
};

/** All findings, in display order. */
export function findingsOf(
  page: Page,
  members: readonly Links[],
  wallMs: number,
): readonly Finding[] {
  const { node, mode, degradedReason, health } = page;
  const up = fine('agent', `${node.name} answers`);
  const remedy =
    remedies[degradedReason ?? ''] ??
    'bring back members that are failed below, and free disk space on unhealthy ones; ' +
      'if they are gone for good, see docs/recovery.md';
  const undecided = problem(
    'cluster',
    `nothing is decided: ${degradedReasonText(degradedReason)}`,
    remedy,
  );
  return [
    ...(mode === 'degraded' ? [up, undecided] : [up]),
    ...health.reasons.map(({ component, code, detail }) =>
      problem(component, detail, `see ${code} in docs/health.md`),
    ),
    // Undialable members are reported below, with the peers that tried.
    ...(page.warnings ?? [])
      .filter(({ code }) => code !== 'not-dialable')
      .map(({ code, detail, remedy }) => problem(code, detail, remedy)),
    ...membersFindings(page),
    ...refusedFindings(page, wallMs),
    ...linksFindings(page, members),
    ...roundTripFindings(members),
  ];
}

/** Whether an incident says the same as the finding, or names its cause. */
export function isToldBy(incidents: Status['incidents'], { state, what }: Finding): boolean {
  return (
    state === 'problem' &&
    incidents.some(({ code, severity, nodes }) => {
      if (nodes.some((name) => what === `member ${name}`)) return true;
      // Without a quorum, the scores of the agent and its mesh fall too.
      const isCutOff = code === 'no-quorum' || (code === 'clock-wrong' && severity === 'critical');
      return isCutOff && ['cluster', 'agent', 'mesh'].includes(what);
    })
  );
}

export async function checkCluster(
  client: Pick<Client, 'getStatus' | 'getMember'>,
): Promise<readonly Finding[]> {
  let page: Page;
  try {
    page = await client.getStatus();
  } catch (thrown) {
    const { message: detail } = asAgentError(explainFailure(thrown));
    if (!(thrown instanceof ClientError && thrown.reason === 'unreachable'))
      return [problem('agent', detail, 'its log says more, and /readyz what it waits for')];
    const remedy = 'bellwether agent starts one; --url selects another';
    return [{ state: 'missing', what: 'agent', detail, remedy }];
  }
  const members = await Promise.all(page.members.map(({ name }) => client.getMember({ name })));
  return findingsOf(page, members, Date.now());
}
