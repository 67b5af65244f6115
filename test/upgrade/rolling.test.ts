/** The rolling upgrade from the last release. */
import { test } from 'vitest';
import { expectFeaturesAfterPowerCut, expectTurnedAway } from './after-upgrade.ts';
import { upgradeFromLastRelease } from './rolling-upgrade.ts';

test('a rolling upgrade from 0.7.0 loses nothing, and the cluster then turns it away', async () => {
  const upgraded = await upgradeFromLastRelease();
  await expectFeaturesAfterPowerCut(upgraded);
  await expectTurnedAway(upgraded);
});
