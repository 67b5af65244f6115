/** The rolling upgrades from the releases before the last one, which rolling.test.ts has. */
import { test } from 'vitest';
import { expectFeaturesAfterPowerCut, expectTurnedAway } from './after-upgrade.ts';
import { upgradeFrom } from './rolling-upgrade.ts';

test.for(['0.1.0', '0.2.0'] as const)(
  'a rolling upgrade from %s loses no write, file or public name',
  async (release) => void (await upgradeFrom(release)),
);

test.for(['0.3.0', '0.4.0', '0.5.0', '0.6.0'] as const)(
  'a rolling upgrade from %s loses nothing, and the log records the new release',
  async (release) => {
    const upgraded = await upgradeFrom(release);
    await expectFeaturesAfterPowerCut(upgraded);
    await expectTurnedAway(upgraded, release);
  },
);
