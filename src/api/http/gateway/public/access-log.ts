/**
 * Appends one line of JSON for each request. The file is opened for each batch, so that a rename
 * rotates it. A slow or full disk loses lines, and never delays a visitor.
 */
import { appendFile } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { withoutShareSecrets } from '#base/wire/files/share.ts';

const waitingCharactersMax = 4 * 1024 * 1024;
const batchMs: Ms = 200;
/** It has the addresses of visitors. */
const mode = 0o640;

export interface AccessLog {
  write(entry: object): void;
  /** Resolves when all lines so far are written or lost. */
  flushed(): Promise<void>;
}

/** Throws `bad-request` if the file cannot be written. */
export async function openAccessLog(
  path: string,
  print: (line: string) => void,
): Promise<AccessLog> {
  const failureText = (why: string): string => `gateway.accessLog ${path} can't be written: ${why}`;
  await appendFile(path, '', { mode }).catch((cause: unknown) => {
    throw new AgentError('bad-request', failureText(systemReason(cause)), { cause });
  });
  let waiting = '';
  let writing: Promise<void> | null = null;
  let isLosing = false;

  function lose(why: string): void {
    if (!isLosing) print(`${failureText(why)}; lines are lost`);
    isLosing = true;
  }

  async function writeBatches(): Promise<void> {
    while (waiting !== '') {
      await wait(batchMs);
      const batch = waiting;
      waiting = '';
      try {
        await appendFile(path, batch, { mode });
        isLosing = false;
      } catch (thrown) {
        lose(systemReason(thrown));
      }
    }
    writing = null;
  }

  return {
    write: (entry) => {
      if (waiting.length > waitingCharactersMax) return lose('the disk is too slow');
      waiting += `${withoutShareSecrets(JSON.stringify(entry))}\n`;
      writing ??= writeBatches();
    },
    flushed: async () => void (await writing),
  };
}
