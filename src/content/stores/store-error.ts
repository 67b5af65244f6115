/** Turns the failures of a disk into errors that name the file and the cause. */

import { isAbsolute } from 'node:path';
import {
  AgentError,
  asAgentError,
  errorText,
  isDiskFull,
  isExhaustion,
  systemCode,
} from '#base/error.ts';
import { brokenLinkIn } from '#base/system/broken-link.ts';
import { lacksInodes, noInodesText } from '#base/system/disk-space.ts';
import { sqliteFault } from '#base/system/sqlite.ts';
import { systemReason } from '#base/system-reason.ts';

/** `file`: for errors that do not name theirs. Anything but a failure of the disk is a bug. */
export function storeError(thrown: unknown, file = 'the content store'): AgentError {
  if (thrown instanceof AgentError || !(thrown instanceof Error)) return asAgentError(thrown);
  const { path = file, syscall } = thrown as NodeJS.ErrnoException;
  const fault = sqliteFault(thrown);
  const options = { cause: thrown };
  if (fault === 'full' || isDiskFull(thrown)) {
    const why = isAbsolute(path) && lacksInodes(path) ? noInodesText : 'its disk or quota is full';
    return new AgentError('disk-full', `${path} can't grow: ${why}`, options);
  }
  if (fault === 'locked')
    return new AgentError('unavailable', `another program has locked ${path}`, options);
  if (fault === null && syscall === undefined && systemCode(thrown) !== 'EIO')
    return asAgentError(thrown);
  // SQLite reports an exceeded quota like any other failed write.
  const hint = fault === 'io' ? '; its disk is failing, or a quota is exceeded' : '';
  const reason =
    syscall === undefined ? errorText(thrown) : (brokenLinkIn(path) ?? systemReason(thrown));
  const code = isExhaustion(thrown) ? 'overloaded' : 'unavailable';
  return new AgentError(code, `${path} can't be used: ${reason}${hint}`, options);
}
