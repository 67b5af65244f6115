/** The syntax of a form's policy, which is not quite JSON. */
import { expect, test } from 'vitest';
import { readFormPolicy } from '#api/s3/form-policy.ts';

const policyWith = (conditions: string): string =>
  `{ "expiration": "2030-01-31T12:00:00.000Z", "conditions": [${conditions}] }`;

test('a comma may follow the last condition, and one in a text stays', () => {
  const condition = '["starts-with", "$key", "a,] \\",} \\$"]';
  const read = readFormPolicy(policyWith(`${condition},\n`));
  expect(read).toEqual(readFormPolicy(policyWith(condition)));
  expect(JSON.stringify(read)).toContain(JSON.stringify('a,] ",} $'));
});

test('a text without an end is refused', () => {
  expect(() => readFormPolicy(policyWith('["eq", "$key", "a'))).toThrow('it takes JSON');
});
