/** The states of a Filecoin node's chain, and of its renewal, in words. */

import type { Answer } from '../wire/answers/answer.ts';
import type { ChainState } from '../wire/fleet/chain-report.ts';
import { plural, sizeOf } from '../words.ts';
import { phrasesOf } from './phrases.ts';

/** Follows the node's name. */
export const chainStateText = phrasesOf<ChainState>({
  synced: 'is synced',
  behind: 'is behind the chain',
  stuck: 'is stuck while other members get new blocks',
  silent: 'does not answer',
  forked: 'is on a fork: most synced members have other blocks',
  'other-network': 'is on another network than most synced members',
  disputed: 'has another chain than some members, and it is open which is right',
  halted: 'gets no new blocks, and neither does any other member',
});

/** Follows the command `daemon renew lotus`. */
export const renewalAdvice = 'which fetches a snapshot and replaces the chain store';

export const heightText = (height: number, epochsBehind: number | null): string =>
  `height ${height}${epochsBehind ? `, ${plural(epochsBehind, 'epoch')} behind` : ''}`;

type Renewal = NonNullable<Answer<'Daemon'>['renewal']>;

export const renewalStepText = phrasesOf<Renewal['step']>({
  fetching: 'fetching the snapshot',
  verifying: 'verifying the snapshot',
  waiting: 'waiting for its turn',
  importing: 'importing the snapshot',
  syncing: 'syncing the new chain store',
  restoring: 'returning to the old chain store',
  done: 'renewed',
  failed: 'not renewed',
});

export function renewalText({ step, source, bytes, bytesTotal, detail }: Renewal): string {
  const from = step === 'fetching' || step === 'done' ? ` from ${source}` : '';
  const total = bytesTotal ? ` of ${sizeOf(bytesTotal)}` : '';
  const amount = bytes ? `, ${sizeOf(bytes)}${total}` : '';
  const label = step === 'done' ? ', with a warning' : '';
  return `${renewalStepText(step)}${from}${amount}${detail === null ? '' : `${label}: ${detail}`}`;
}
