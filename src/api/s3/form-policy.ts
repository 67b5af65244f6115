/** Checks the fields of a POST form against the policy that its maker has signed. */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { S3Error } from '#files/buckets/error.ts';
import { bodyBytesMax } from '#files/buckets/rules.ts';

/** A form's fields, keyed by lower-case name. */
export type Fields = ReadonlyMap<string, string>;

export interface SizeRange {
  readonly min: number;
  readonly max: number;
}

interface Condition {
  readonly operator: 'eq' | 'starts-with';
  readonly name: string;
  readonly value: string;
}

export interface FormPolicy {
  readonly expiresAtMs: Ms;
  readonly conditions: readonly Condition[];
  readonly size: SizeRange;
}

const text = z.union([z.string(), z.number()]).transform(String);
const policySchema = z.object({
  expiration: z.iso.datetime({ offset: true }),
  conditions: z.array(z.union([z.tuple([text, text, text]), z.record(z.string(), text)])),
});
const needsNoCondition = /^(awsaccesskeyid|(x-amz-)?signature|policy|x-ignore-.*)$/;

const invalid = (why: string): S3Error =>
  new S3Error('InvalidPolicyDocument', `the form's policy is not valid: ${why.slice(-200)}`);

const violation = (why: string): S3Error =>
  new S3Error('AccessDenied', `Invalid according to Policy: ${why}`);

/** Unlike JSON, a policy may escape a dollar sign, and have a comma after its last condition. */
const asJson = (policy: string): string =>
  policy.replace(/"(?:[^"\\]|\\.)*"?|,(?=\s*[\]}])/gs, (token) =>
    token === ',' ? '' : token.replace(/\\./g, (one) => (one === '\\$' ? '$' : one)),
  );

function documentOf(json: string): z.infer<typeof policySchema> {
  try {
    return policySchema.parse(JSON.parse(asJson(json)));
  } catch {
    throw invalid('it takes JSON with an expiration such as 2030-01-31T12:00:00Z, and conditions');
  }
}

export function readFormPolicy(json: string): FormPolicy {
  const document = documentOf(json);
  const conditions: Condition[] = [];
  const size = { min: 0, max: bodyBytesMax };
  const triples = document.conditions.flatMap((one): string[][] =>
    Array.isArray(one)
      ? [one]
      : Object.entries(one).map(([name, value]) => ['eq', `$${name}`, value]),
  );
  for (const [given = '', first = '', second = ''] of triples) {
    const operator = given.toLowerCase();
    if (operator === 'content-length-range' && /^\d+ \d+$/.test(`${first} ${second}`)) {
      size.min = Math.max(size.min, Number(first));
      size.max = Math.min(size.max, Number(second));
    } else if ((operator === 'eq' || operator === 'starts-with') && first.startsWith('$'))
      conditions.push({ operator, name: first.slice(1).toLowerCase(), value: second });
    else throw invalid(`${JSON.stringify([given, first, second])} is no condition`);
  }
  return { expiresAtMs: Date.parse(document.expiration), conditions, size };
}

function isSatisfied({ operator, name, value }: Condition, fields: Fields): boolean {
  const given = fields.get(name) ?? '';
  if (operator === 'eq') return given === value;
  // A browser takes the last type of a list.
  const items = name === 'content-type' ? given.split(/, */) : [given];
  return items.every((item) => item.startsWith(value));
}

/** Every condition must hold, and every field must have one. */
export function checkFields(
  { expiresAtMs, conditions }: FormPolicy,
  fields: Fields,
  wallMs: Ms,
): void {
  if (wallMs > expiresAtMs) throw violation('Policy expired');
  const failed = conditions.find((one) => !isSatisfied(one, fields));
  if (failed !== undefined) {
    const { operator, name, value } = failed;
    throw violation(`Policy Condition failed: ${JSON.stringify([operator, `$${name}`, value])}`);
  }
  const named = new Set(conditions.map(({ name }) => name));
  const extra = [...fields.keys()].filter((one) => !named.has(one) && !needsNoCondition.test(one));
  if (extra.length > 0) throw violation(`Extra input fields: ${extra.join(', ')}`);
}

export function checkSize({ min, max }: SizeRange, bytes: number, { isAll = false } = {}): void {
  if (bytes > max) throw new S3Error('EntityTooLarge', `this form takes at most ${max} bytes`);
  if (isAll && bytes < min)
    throw new S3Error('EntityTooSmall', `this form takes at least ${min} bytes`);
}
