/** A member gives up its vote or its copies only if the cluster can spare them. */
import { expect, test } from 'vitest';
import { type Certificate, type Role, rightsOf } from '#base/wire/cluster/member.ts';
import { checkRoleChange } from '#fleet/operations/leave.ts';

function check(roles: readonly Role[], next: Role, ...codes: string[]): Promise<void> {
  const members = roles.map((role, at) => {
    return { peerId: `p${at}`, name: `n${at}`, role, ...rightsOf(role, true) } as Certificate;
  });
  return checkRoleChange(members, 'p0', next, async () =>
    codes.map((code) => ({ code, detail: code })),
  );
}

const three = ['worker', 'master', 'master'] as const;

test('the third voter keeps its vote, and a fourth may give it up', async () => {
  await expect(check([...three, 'leecher'], 'leecher')).rejects.toMatchObject({
    code: 'needs-confirmation',
    message: expect.stringContaining('n0 stays a worker: two voters would be left'),
  });
  await expect(check([...three, 'witness'], 'leecher', 'quorum')).resolves.toBeUndefined();
});

test('copies that a pin needs keep their node a holder', async () => {
  await expect(check(three, 'witness', 'pins')).rejects.toThrow('it would be missed (pins)');
  await expect(check(three, 'witness')).resolves.toBeUndefined();
  await expect(check(['master', 'master'], 'worker', 'pins')).resolves.toBeUndefined();
});
