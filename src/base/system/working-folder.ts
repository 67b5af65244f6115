/** The folder in which this process was started may be deleted while it runs. */
import { realpathSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { systemCode } from '../error.ts';

let hasLeft = false;

/**
 * Changes to the root if the working folder is deleted, because no thread can start in it. Until
 * then, relative paths keep their meaning. Returns whether this process has left its folder.
 */
export function leaveDeletedFolder(): boolean {
  if (hasLeft || !isMainThread) return hasLeft;
  try {
    realpathSync.native('.');
  } catch (thrown) {
    hasLeft = systemCode(thrown) === 'ENOENT';
  }
  if (hasLeft) process.chdir('/');
  return hasLeft;
}
