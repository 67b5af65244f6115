/** Answers about backups to a target. */
import { z } from 'zod';
import { int, text, texts, time } from './parts.ts';

export const BackupStatus = z.object({
  snapshot: text.nullable().describe('The last complete one; null if a timer has made none yet'),
  targetId: text.optional().describe('The target that took that snapshot'),
  at: time.nullable().describe('When that snapshot was taken'),
  ageMs: int.describe('The time since then, or else since the timer was installed'),
  isFromFuture: z.boolean().optional().describe('A wrong clock has dated it `ageMs` ahead'),
});

export const BackupState = z.object({ backup: BackupStatus.nullable() });

export const BackupHold = z.object({ until: time.nullable() });

export const BackupCids = z.object({ cids: texts });
