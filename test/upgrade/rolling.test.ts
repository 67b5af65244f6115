/** The rolling upgrade from the last release. rolling.long.test.ts has the earlier ones. */
import { test } from 'vitest';
import { expectFeaturesAfterPowerCut, expectTurnedAway } from './after-upgrade.ts';
import { upgradeFrom } from './rolling-upgrade.ts';

test('a rolling upgrade from 0.7.0 loses nothing, and the cluster then turns it away', async () => {
  const upgraded = await upgradeFrom('0.7.0');
  await expectFeaturesAfterPowerCut(upgraded);
  await expectTurnedAway(upgraded, '0.7.0');
});
