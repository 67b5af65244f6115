import { describe, expect, test } from 'vitest';
import type { Role } from '#base/wire/cluster/member.ts';
import { modeOfRole } from '#daemons/local-daemons.ts';
import { daemonIssues } from '#daemons/options.ts';

const service = 'ipfs_cluster_service';
const follow = 'ipfs_cluster_follow';

describe('the mode by-role of ipfs-cluster', () => {
  test.each<[Role, boolean, string, string]>([
    ['master', true, 'managed', 'off'],
    ['master', false, 'managed', 'off'],
    ['worker', true, 'managed', 'off'],
    ['worker', false, 'off', 'managed'],
    ['leecher', true, 'off', 'managed'],
    ['leecher', false, 'off', 'managed'],
    ['witness', true, 'off', 'off'],
    ['witness', false, 'off', 'off'],
  ])('%s, workersMayLead %s: service %s, follower %s', (role, workersMayLead, one, other) => {
    const node = { role, workersMayLead };
    expect(modeOfRole(service, 'by-role', node)).toBe(one);
    expect(modeOfRole(follow, 'by-role', node)).toBe(other);
  });

  test('an explicit mode applies whatever the role', () => {
    const node = { role: 'leecher' as const, workersMayLead: false };
    for (const mode of ['managed', 'external', 'off'] as const)
      expect(modeOfRole(service, mode, node)).toBe(mode);
  });

  test('`by-role` is refused for a daemon to which it does not apply', () => {
    expect(daemonIssues('ipfs', { mode: 'by-role' })).toEqual([
      'daemons.ipfs.mode: by-role is only for ipfs-cluster daemons. It takes managed, external, off',
    ]);
    const foreign = { clusterName: 'theirs', bootstrapPeers: ['10.0.0.7:9096'] };
    const issues = daemonIssues(follow, { mode: 'by-role', follow: foreign });
    expect(issues.join()).toContain('with follow it takes managed');
    expect(daemonIssues(service, { mode: 'by-role' })).toEqual([]);
  });
});
