import { test } from 'vitest';
import { upgradeFrom } from './rolling-upgrade.ts';

test.for(['0.1.0', '0.2.0'] as const)(
  'a rolling upgrade from %s loses no write, file or public name',
  async (release) => void (await upgradeFrom(release)),
);
