/** The Overview's note on copies. It is green only if no incident says that copies are missing. */

import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { count } from '../format.ts';

export function pinsNote({ replication, members }: Pick<StatusPage, 'replication' | 'members'>): {
  note: string;
  tone: 'good' | 'plain' | 'warn';
} {
  if (replication === null) return { note: 'no leader reports', tone: 'warn' };
  const { pins, underReplicated, arriving = 0, checking, unknown = [] } = replication;
  if (underReplicated > arriving)
    return { note: `${count(underReplicated - arriving)} short of copies`, tone: 'warn' };
  if (arriving > 0) return { note: `${count(arriving)} just added, being copied`, tone: 'plain' };
  if (checking) return { note: `${count(checking)} being checked`, tone: 'plain' };
  const stores = members.filter(({ role }) => role === 'master' || role === 'worker');
  // The leader counts a pin only once it is below its minimum.
  if (pins > 0 && (stores.some(isDown) || unknown.length > 0))
    return { note: 'none below its minimum', tone: 'plain' };
  return { note: 'none lacks copies', tone: 'good' };
}
