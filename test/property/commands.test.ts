/**
 * Whatever the schema of the log's commands takes is applied or refused, and never thrown: a throw
 * would end every replica in turn. The commands are made from the schema itself, so one of a new
 * type is among them. Texts and numbers are taken from few, to meet what is there already.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { commandSchema } from '#base/wire/cluster/command.ts';
import { configurationSchema } from '#base/wire/cluster/configuration.ts';
import { networkKeyFingerprint } from '#base/wire/trust/network-key.ts';
import type { CatalogLimits } from '#cluster/catalog/limits.ts';
import { certificateOf } from '../scenario/cluster.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';

/** What is looked at of a JSON schema. */
interface Shape {
  readonly type?: string | readonly string[];
  readonly const?: string;
  readonly enum?: readonly string[];
  readonly anyOf?: readonly Shape[];
  readonly oneOf?: readonly Shape[];
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Shape;
  readonly items?: Shape;
  readonly minItems?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
}

const members = ['m1', 'm2'];
const keys = ['0', 'e'].map((digit) => digit.repeat(64));
const texts = [
  ...members,
  ...keys,
  ...keys.map(networkKeyFingerprint),
  '0'.repeat(16),
  '/ip4/1.2.3.4',
  'bafkreitest0',
  'bafkreitest\u00001',
  '__proto__',
  'term',
  '',
  '\ud800',
  '\ufeff\u{1f40f}',
];
const numbers = [0, 1, 2, 3, 7, 20, 0.5, -1, 599_999, 2 ** 31 - 1, 2 ** 53 - 1, 1e300];

const anything = fc.oneof(
  fc.constantFrom(...texts, ...numbers),
  fc.jsonValue({ maxDepth: 3 }),
  fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n - 1n }),
  fc.uint8Array({ maxLength: 9 }),
  fc.constantFrom(undefined, Number.NaN, Number.NEGATIVE_INFINITY, -0),
);

function textOf({ minLength = 0, maxLength = 200, pattern = '' }: Shape): fc.Arbitrary<string> {
  const known = texts.filter(
    (text) =>
      text.length >= minLength && text.length <= maxLength && new RegExp(pattern).test(text),
  );
  return fc.constantFrom(...known);
}

function numberOf({ type, minimum = -1e300, maximum = 1e300 }: Shape): fc.Arbitrary<number> {
  const fits = (n: number) => n >= minimum && n <= maximum && (type !== 'integer' || n % 1 === 0);
  return fc.constantFrom(...numbers.filter(fits));
}

function objectOf(shape: Shape): fc.Arbitrary<unknown> {
  const { properties = {}, required = [], additionalProperties: more = {} } = shape;
  const fields = Object.entries(properties).map(
    ([name, field]) => [name, arbitraryOf(field)] as const,
  );
  const known = fc.record(Object.fromEntries(fields), { requiredKeys: [...required] });
  const others = fc.dictionary(textOf({ maxLength: 63 }), arbitraryOf(more), { maxKeys: 2 });
  return fc.tuple(others, known).map(([other, own]) => ({ ...other, ...own }));
}

function arbitraryOf(shape: Shape): fc.Arbitrary<unknown> {
  const { type, items = {}, minItems: minLength = 0 } = shape;
  const either = shape.anyOf ?? shape.oneOf;
  if (either !== undefined) return fc.oneof(...either.map(arbitraryOf));
  if (Array.isArray(type))
    return fc.oneof(...type.map((one) => arbitraryOf({ ...shape, type: one })));
  if (shape.const !== undefined) return fc.constant(shape.const);
  if (shape.enum !== undefined) return fc.constantFrom(...shape.enum);
  switch (type) {
    case 'string':
      return textOf(shape);
    case 'integer':
    case 'number':
      return numberOf(shape);
    case 'boolean':
      return fc.boolean();
    case 'null':
      return fc.constant(null);
    case 'array':
      return fc.array(arbitraryOf(items), { minLength, maxLength: 4 });
    case 'object':
      return objectOf(shape);
    default:
      return anything;
  }
}

/** Small ones, so that what is full makes room. */
const limits: Partial<CatalogLimits> = {
  tombstonesMax: 2,
  ballotsMax: 2,
  takeoversMax: 2,
  tokensMax: 1,
  certificatesMax: 2,
  revocationsMax: 2,
  revocationStatementsMax: 2,
  authorityStatementsMax: 2,
};

const madeOf = <T>(schema: z.ZodType<T>) =>
  arbitraryOf(z.toJSONSchema(schema) as Shape) as fc.Arbitrary<T>;

test('every command and configuration that the schema takes is answered', async () => {
  const command = fc.record({ command: madeOf(commandSchema), atMs: fc.constantFrom(...numbers) });
  const configuration = fc.record({ configuration: madeOf(configurationSchema) });
  const entry = fc.oneof({ weight: 9, arbitrary: command }, configuration);
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 20, maxLength: 60 }), (entries) => {
      const { catalog, log, apply } = createBench(limits);
      const certificates = members.map((id) => certificateOf(id, 'worker'));
      apply(log.config({ members: certificates, voters: members, outgoing: null }));
      for (const one of entries)
        if ('configuration' in one) apply(log.config(one.configuration));
        else apply(log.command(one.command, { atMs: one.atMs }));
      expect(catalog.recomputedDigest()).toBe(catalog.digest());
    }),
    { numRuns: 100 },
  );
});
