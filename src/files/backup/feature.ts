/** The agent's side of backups: its operations, and the round that ends expired holds. */
import type { PinDeps } from '../pins/api.ts';
import { needing } from '../pins/rights.ts';
import { expireEveryMs, type Round } from '../pins/rounds.ts';
import { endExpiredHolds, endHold, putHold } from './holds.ts';
import { pinsWithoutCopy, supplyContent } from './supply.ts';
import { listSuspended, resumeSuspended } from './suspended.ts';

export type BackupOperations = ReturnType<typeof createBackups>['operations'];

export function createBackups(deps: PinDeps) {
  const rounds: Round[] = [
    { name: 'end-expired-backup-holds', run: () => endExpiredHolds(deps), everyMs: expireEveryMs },
  ];
  const operations = {
    backups: {
      hold: needing('admin', putHold.bind(null, deps)),
      endHold: needing('admin', endHold.bind(null, deps)),
      withoutCopy: needing('admin', pinsWithoutCopy.bind(null, deps)),
      supply: needing('admin', supplyContent.bind(null, deps)),
    },
    suspended: {
      list: needing('admin', listSuspended.bind(null, deps)),
      resume: needing('admin', resumeSuspended.bind(null, deps)),
    },
  };
  return { operations, rounds };
}
