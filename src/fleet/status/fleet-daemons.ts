/**
 * The table of every member's daemons, for `daemon ls --all` and the dashboard. The client asks
 * each member through its agent. For one that does not answer, it shows what was gossiped.
 */

import { errorText } from '#base/error.ts';
import { renewalText } from '#base/wording/chain-text.ts';
import { daemonCauseText } from '#base/wording/daemon-text.ts';
import { plural } from '#base/words.ts';
import { type DaemonView, presentFailureOf, waitingOf } from '#daemons/api.ts';
import { isRenewing } from '#daemons/readiness.ts';
import { isDown } from '../monitoring/rules/situation.ts';
import type { MemberRow } from './status-document.ts';

const askedAtOnceMax = 4;

type Member = Pick<MemberRow, 'name' | 'state' | 'daemonStates'>;

/** Null stands for unknown, or for a figure that this kind of daemon does not have. */
export interface FleetDaemon {
  readonly node: string;
  /** Null in the only row of a member whose daemons are unknown. */
  readonly type: string | null;
  readonly mode: string | null;
  readonly state: string | null;
  readonly version: string | null;
  readonly peers: number | null;
  /** The number of pins that are pinned on its machine. */
  readonly pins: number | null;
  readonly height: number | null;
  readonly epochsBehind: number | null;
  readonly network: string | null;
  readonly pendingRestart: readonly string[];
  readonly problems: readonly string[];
}

export interface MemberDaemons {
  readonly member: Member;
  readonly daemons: readonly DaemonView[];
  /** Why the member could not be asked, or null. */
  readonly error: string | null;
}

/** Leaves out the members that report no daemon in use. */
export async function askFleet(
  members: readonly Member[],
  list: (node: string) => Promise<{ readonly daemons: readonly DaemonView[] }>,
): Promise<MemberDaemons[]> {
  async function ask(member: Member): Promise<MemberDaemons> {
    if (isDown(member)) return { member, daemons: [], error: `${member.name} is down` };
    return list(member.name).then(
      ({ daemons }) => ({ member, daemons, error: null }),
      (thrown: unknown) => ({ member, daemons: [], error: errorText(thrown) }),
    );
  }
  const asked = members.filter(
    ({ daemonStates }) => !daemonStates || Object.keys(daemonStates).length > 0,
  );
  const answers: MemberDaemons[] = [];
  for (let at = 0; at < asked.length; at += askedAtOnceMax)
    answers.push(...(await Promise.all(asked.slice(at, at + askedAtOnceMax).map(ask))));
  return answers;
}

const numberIn = (...values: unknown[]): number | null =>
  values.find((value) => typeof value === 'number') ?? null;

/** Why a managed daemon that should run does not. Null during an ordinary start or stop. */
export function whyNotRunning(view: DaemonView): string | null {
  const failure = view.desired === 'stopped' ? null : presentFailureOf(view);
  return waitingOf(view) ?? (failure && `${daemonCauseText(failure.cause)}: ${failure.detail}`);
}

function problemsOf(view: DaemonView): string[] {
  const { mode, state, finding, checkError, pendingRestart = [] } = view;
  const error = mode === 'managed' && state !== 'running' ? whyNotRunning(view) : checkError;
  if (error !== null) return [error];
  if (state !== 'running' || finding === null) return [];
  const missing = numberIn(finding.facts.pinset_missing) ?? 0;
  return [
    ...finding.problems.map(({ text }) => text).filter((text) => !pendingRestart.includes(text)),
    ...(missing > 0 ? [`lacks ${plural(missing, 'pin')}`] : []),
  ];
}

export function summaryOf(view: DaemonView): Omit<FleetDaemon, 'node'> {
  const { type, mode, state, finding, checkError } = view;
  // The figures of a daemon that no longer answers are old.
  const { facts = {} } = (state === 'running' && checkError === null && finding) || {};
  const network = view.network ?? finding?.facts.network;
  return {
    type,
    mode,
    state,
    version: finding?.version ?? null,
    peers: numberIn(facts.peer_count, facts.peers_count),
    pins: numberIn(facts.pins_pinned, facts.pinset_pinned, facts.pins_count),
    height: numberIn(facts.chain_height),
    epochsBehind: numberIn(facts.epochs_behind),
    network: typeof network === 'string' ? network : null,
    pendingRestart: view.pendingRestart ?? [],
    problems: [
      ...(view.renewal && isRenewing(view) ? [renewalText(view.renewal)] : []),
      ...problemsOf(view),
    ],
  };
}

const unknown = {
  mode: null,
  version: null,
  peers: null,
  pins: null,
  height: null,
  epochsBehind: null,
  network: null,
};

export function rowsOf({ member, daemons, error }: MemberDaemons): FleetDaemon[] {
  const { name: node, daemonStates } = member;
  if (error === null)
    return daemons
      .filter(({ mode }) => mode !== 'off')
      .map((view) => ({ node, ...summaryOf(view) }));
  const states = daemonStates ? Object.entries(daemonStates) : [[null, null] as const];
  return states.map(([type, state]) => ({
    node,
    type,
    state,
    ...unknown,
    pendingRestart: [],
    problems: [error],
  }));
}

export const notesOf = ({ mode, pendingRestart, problems }: FleetDaemon): string =>
  [
    ...(mode === 'external' ? [mode] : []),
    ...(pendingRestart.length > 0 ? [`restart pending: ${pendingRestart.join(', ')}`] : []),
    ...problems,
  ].join('; ');
