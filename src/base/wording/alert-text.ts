/** The alert rules in words. */
import type { RuleName } from '../wire/fleet/alert-rules.ts';
import { phrasesOf, spaced } from './phrases.ts';

/** A rule's heading for people. Its name is for commands and settings. */
export const ruleTitle = phrasesOf<RuleName>(
  {
    'no-leader': 'No leader',
    'member-failed': 'Member down',
    'no-failure-tolerance': 'No voter to spare',
    'under-replicated': 'Too few copies',
    disk: 'Disk nearly full',
    memory: 'Memory nearly used up',
    cpu: 'Processor overloaded',
    'daemon-down': 'Daemon down',
    'lotus-behind': 'Lotus behind the chain',
    'follower-out-of-sync': 'Follower out of sync',
    'certificate-expiring': 'Certificate expires soon',
    'ipns-expiring': 'IPNS record expires soon',
    'backup-stale': 'No recent backup',
    'storage-damage': 'Damaged storage',
  },
  spaced,
);
