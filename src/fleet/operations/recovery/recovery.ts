/**
 * The part of recovery that needs the running agent: backups, and the decision to force a new
 * epoch. Forcing is allowed only without a majority. Every old voter is contacted again over the
 * mesh at that moment, and counts only if it answers as a member of this epoch and reports nothing
 * that keeps it from voting.
 */

import { randomBytes } from 'node:crypto';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import { timeText } from '#base/system/time-text.ts';
import { obstacleText } from '#base/wording/election-text.ts';
import { isOver } from '#cluster/catalog/fleet/apply-operations.ts';
import type { Node } from '#cluster/node/node.ts';
import { spareVoters } from '#cluster/prediction/electorate.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { ForcedEpoch, Recovery, RecoveryPlan } from './api.ts';
import { type BackupDeps, openBackup } from './backup.ts';
import { findLostPins } from './surviving-copies.ts';

const askTimeoutMs: Ms = 5000;

/** What the process does after the agent has stopped. */
export interface EpochOrder extends ForcedEpoch {
  readonly identity: PeerId;
}

export interface RecoveryDeps extends BackupDeps {
  readonly node: () => Pick<
    Node,
    'self' | 'mesh' | 'replica' | 'stores' | 'directory' | 'member' | 'certificate' | 'greet'
  >;
  readonly view: () => { whyMute(peer: PeerId): string | null };
  /** null if nothing could start the agent again. */
  readonly onNewEpoch: ((order: EpochOrder) => void) | null;
}

/** Returns null if the peer answers as a member of this epoch, otherwise the error. */
async function silence(node: Pick<Node, 'self' | 'greet'>, peer: PeerId): Promise<string | null> {
  if (peer === node.self) return null;
  const greeted = node.greet(peer).then(
    () => null,
    (thrown: unknown) => asAgentError(thrown).message,
  );
  return within(askTimeoutMs, 'hello', greeted).catch(() => `no answer within ${askTimeoutMs} ms`);
}

const warnings = [
  'Writes that the lost voters acknowledged and that did not reach this node are ' +
    'lost: run this on the survivor whose log has the highest last index.',
  'If the other voters are not lost but only cut off from here, they go on without this node: ' +
    'then there are two clusters that both act, each in its epoch, and they never merge by ' +
    'themselves. Make sure that the others are down, and stay down until they rejoin.',
  'A lost node that comes back is refused with epoch-mismatch until somebody runs ' +
    '`bellwether rejoin --accept-epoch ID` on it; what only it had is then in its archive.',
];

/** A pause carries over to the new epoch. It may be intended, but it also blocks new voters. */
async function pauseWarnings({ node, clock }: RecoveryDeps): Promise<string[]> {
  const { pause } = (await node().stores.catalog.query('operations', {})).value;
  if (pause === null || isOver(pause.expiresAtMs, clock.wallMs())) return [];
  const { owner, reason, expiresAtMs } = pause;
  const why = reason === '' ? '' : ` (${reason})`;
  const until = expiresAtMs === null ? '' : ` until ${timeText(expiresAtMs)}`;
  return [
    `${owner} paused the cluster${why}${until}, and the pause continues in the new ` +
      'epoch: while it lasts, a node that rejoins gets neither a vote nor copies. ' +
      '`bellwether resume` ends it.',
  ];
}

/** A key that ran on two machines is trusted again in a new epoch, where nobody has voted yet. */
const copied = 'identity-clash';
const copyWarning =
  "This node's key ran on another machine, too. Switch off all copies first: one that is seen " +
  'afterwards takes its vote away again, in the new epoch as in the old one.';

interface Attendance extends Pick<RecoveryPlan, 'voters' | 'quorum' | 'lostMembers'> {
  readonly survivors: readonly PeerId[];
}

async function contactMembers(deps: RecoveryDeps): Promise<Attendance> {
  const node = deps.node();
  const { configuration } = node.replica.status();
  const { members, voters, outgoing } = configuration;
  const all = new Set([...members.map(({ peerId }) => peerId), ...voters, ...(outgoing ?? [])]);
  const errors = new Map<PeerId, string | null>();
  await Promise.all([...all].map(async (peer) => errors.set(peer, await silence(node, peer))));
  const answers = (peer: PeerId): boolean => errors.get(peer) === null;
  const hindrance = (peer: PeerId): string | null => {
    const muteReason = answers(peer) ? deps.view().whyMute(peer) : null;
    return muteReason === null
      ? (errors.get(peer) ?? null)
      : `can't vote: ${obstacleText(muteReason)}`;
  };
  const lost = new Set([...all].filter((peer) => !answers(peer)));
  const voting = new Set([...voters, ...(outgoing ?? [])]);
  // A majority is useless unless one of its voters may lead.
  const heir = members.some(
    ({ peerId, leads }) => leads && voting.has(peerId) && hindrance(peerId) === null,
  );
  return {
    voters: [...voting].map((peerId) => ({
      name: node.directory.nameOf(peerId),
      peerId,
      answers: answers(peerId),
      error: hindrance(peerId),
    })),
    quorum: heir && spareVoters(configuration, (peer) => hindrance(peer) === null) >= 0,
    lostMembers: [...lost].map((peer) => node.directory.nameOf(peer)),
    survivors: [...all].filter(answers),
  };
}

async function makePlan(deps: RecoveryDeps): Promise<RecoveryPlan> {
  const node = deps.node();
  const { lastIndex, commitIndex } = node.replica.status();
  const { survivors, ...attendance } = await contactMembers(deps);
  const mayHoldCopies = (peer: PeerId): boolean => {
    const role = node.directory.infoOf(peer).certificate?.role;
    return role === undefined || isStoring(role);
  };
  const loss = await findLostPins(deps, survivors.filter(mayHoldCopies));
  return {
    name: node.certificate().name,
    epoch: node.member.epochNumber,
    epochId: node.member.epoch,
    lastIndex,
    commitIndex,
    ...attendance,
    pinsOnlyOnLost: loss.pinsOnlyOnLost,
    warnings: [
      ...loss.warnings,
      ...warnings,
      ...(deps.view().whyMute(node.self) === copied ? [copyWarning] : []),
      ...(await pauseWarnings(deps)),
    ],
  };
}

async function force(deps: RecoveryDeps, oldEpoch: number): Promise<ForcedEpoch> {
  const node = deps.node();
  const { onNewEpoch } = deps;
  if (onNewEpoch === null)
    throw new AgentError('not-built', 'this agent is part of another program: it cannot recover');
  const { epochNumber, epoch } = node.member;
  if (epochNumber === 0)
    throw new AgentError('conflict', 'this node has just rejoined and has not caught up');
  if (oldEpoch !== epochNumber)
    throw new AgentError('conflict', `this is epoch ${epochNumber}, not ${oldEpoch}`);
  const { votes, leads, role, name } = node.certificate();
  if (!votes || !leads)
    throw new AgentError('forbidden', `${name} is a ${role}: recover on a master or worker`);
  const muteReason = deps.view().whyMute(node.self);
  if (muteReason !== null && muteReason !== copied)
    throw new AgentError(
      'conflict',
      `${name} can't vote itself (${obstacleText(muteReason)}): recover on another voter, ` +
        'or repair this one first',
    );
  const { voters, quorum } = await contactMembers(deps);
  const deciding = voters.filter((voter) => voter.error === null).map((voter) => voter.name);
  if (quorum)
    throw new AgentError(
      'conflict',
      `${deciding.join(', ')} answer, a majority of the voters: the cluster has a quorum ` +
        'and needs no recovery',
    );
  const forced = {
    epoch: epochNumber + 1,
    epochId: randomBytes(16).toString('hex'),
    parentEpochId: epoch,
  };
  // Deferred, so that the caller gets its answer before the HTTP API goes down.
  setImmediate(() => onNewEpoch({ ...forced, identity: node.self }));
  return forced;
}

export function createRecovery(deps: RecoveryDeps): Recovery {
  return {
    backup: (withBlocks) => openBackup(deps, withBlocks),
    plan: () => makePlan(deps),
    forceNewEpoch: (oldEpoch) => force(deps, oldEpoch),
  };
}
