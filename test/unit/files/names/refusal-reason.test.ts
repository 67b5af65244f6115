/** The reasons that are decoded from the errors of a name's rules. */
import { expect, test } from 'vitest';
import { checkEdit, checkNameCount, checkQuota, checkVersion } from '#files/names/edit/rules.ts';
import { refusalReasonOf } from '#files/names/refusal-reason.ts';

const inBucket = { bucket: 'existing', expectedVersion: null, mustStayPrivate: false } as const;
const quota = { quotaBytes: 1, partBytes: 0 };

test.each([
  ['name-missing', () => checkEdit('n', null, inBucket)],
  ['version-changed', () => checkVersion('n', null, 7)],
  ['quota-exceeded', () => checkQuota('n', quota, { before: 0, after: 2 })],
  [null, () => checkNameCount(Infinity)],
])('a refusal has the reason %s', async (reason, check) => {
  expect(await Promise.resolve().then(check).catch(refusalReasonOf)).toBe(reason);
});
