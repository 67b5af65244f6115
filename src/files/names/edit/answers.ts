/** Reads the holders' answers to a request to store a DAG, and explains why they are too few. */
import type { PeerId } from '#base/brand.ts';
import { leadingCodeOf, withoutCode } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { EditRefusal } from '#base/wire/files/edit-message.ts';
import type { Outcome } from '#replication/machine/api.ts';
import type { EditView, Holders } from './api.ts';
import { notMade } from './queue.ts';

type Answers = ReadonlyMap<PeerId, Outcome<CopyStatus>>;

export interface MissingCopies {
  readonly refusal: EditRefusal;
  /** Waiting would not help: the holders are full, or no node has a block. */
  readonly isFinal: boolean;
  /** A holder is searching for a block, and none has the complete DAG. */
  readonly mayLackBlock: boolean;
}

export const hasHoles = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer?.ok === true && answer.value.lacksOnlyHoles === true;

export const isFetching = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer?.ok === true && ['queued', 'fetching'].includes(answer.value.state) && !hasHoles(answer);

export const isWhole = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer?.ok === true && answer.value.state === 'pinned';

/** Whether an edit may rely on the holder. */
export const isStored = (answer: Outcome<CopyStatus> | undefined): boolean =>
  isWhole(answer) || hasHoles(answer);

export const hasFailed = (answer: Outcome<CopyStatus> | undefined): boolean =>
  answer !== undefined && !isFetching(answer) && !isStored(answer);

export function isFull(answer: Outcome<CopyStatus> | undefined): boolean {
  if (answer === undefined) return false;
  const code = answer.ok ? leadingCodeOf(answer.value.lastError ?? '') : answer.error.code;
  return code === 'disk-full';
}

/** Whether the holder would answer the same again: no node has a block, or it refuses the DAG. */
function isPermanentFailure(answer: Outcome<CopyStatus> | undefined): boolean {
  if (answer === undefined) return false;
  if (answer.ok) return answer.value.state === 'unavailable' && answer.value.attempts > 1;
  return ['bad-request', 'too-large', 'internal'].includes(answer.error.code);
}

function causeOf(answer: Outcome<CopyStatus> | undefined): string {
  if (answer === undefined) return 'has not answered';
  if (isFetching(answer)) return 'is still fetching it';
  const why = answer.ok
    ? withoutCode(answer.value.lastError ?? answer.value.state)
    : answer.error.message;
  return `${isFull(answer) ? 'is full' : 'has failed'} (${why})`;
}

/** Whether the DAG itself may be at fault, so that a further holder would fail too. */
export const isContentFailure = (answer: Outcome<CopyStatus> | undefined): boolean =>
  isPermanentFailure(answer) || (answer?.ok === true && answer.value.state === 'unavailable');

/** Whether further holders would not have helped. */
export const isContentAtFault = ({ isFinal, refusal }: MissingCopies): boolean =>
  isFinal && refusal.code !== 'disk-full';

export function missingCopiesOf(
  context: Pick<EditView, 'members'>,
  answers: Answers,
  asked: readonly PeerId[],
  { needed, uncounted = [] }: Holders,
): MissingCopies {
  const lacking = asked.filter((peer) => !isStored(answers.get(peer)));
  const nameOf = (peer: PeerId): string =>
    context.members().find(({ peerId }) => peerId === peer)?.name ?? peer;
  const causes = lacking.map((peer) => `${nameOf(peer)} ${causeOf(answers.get(peer))}`);
  for (const peer of uncounted)
    causes.push(`${nameOf(peer)} does not count, as it is drained or has the stop reservation`);
  if (asked.length < needed) causes.push('no further node takes a copy');
  const stored = asked.length - lacking.length;
  const count = `${stored} of the ${needed} copies that it needs are stored`;
  const fullCount = lacking.filter((peer) => isFull(answers.get(peer))).length;
  const hasNoRoom = fullCount > 0 && asked.length - fullCount < needed;
  const given = [...answers.values()];
  const isSeeking = given.some((answer) => isFetching(answer) || isContentFailure(answer));
  const isPermanent =
    stored === 0 &&
    asked.length > 0 &&
    asked.every((peer) => isPermanentFailure(answers.get(peer)));
  return {
    refusal: notMade([count, ...causes].join('; '), hasNoRoom ? 'disk-full' : 'unavailable'),
    isFinal: hasNoRoom || isPermanent,
    mayLackBlock: isSeeking && !given.some(isWhole),
  };
}
