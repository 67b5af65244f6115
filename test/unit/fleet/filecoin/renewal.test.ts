import { expect, test } from 'vitest';
import type { RenewalOrder } from '#base/wire/fleet/daemon-message.ts';
import { createRenewals } from '#fleet/filecoin/renewal.ts';
import type { RenewalDeps } from '#fleet/filecoin/renewal-job.ts';
import { scratchHome } from '../../cli/command-line.ts';

test.each([
  ['external', 'lotus', 'Lotus is external'],
  ['managed', 'forest', 'only Lotus can be renewed'],
])('%s %s is not renewed, even by force', async (mode, binary, why) => {
  const view = { mode, binary, folder: scratchHome().home };
  const deps = { daemon: { view: () => view } } as RenewalDeps;
  const renewals = createRenewals(deps, () => expect.unreachable());
  await expect(renewals.begin({ force: true, confirm: true } as RenewalOrder)).rejects.toThrow(why);
});
