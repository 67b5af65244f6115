/** Replicas compile a schema at different times, so both forms must read every entry alike. */
import { expect, test } from 'vitest';
import { envelopeSchema } from '#base/wire/cluster/command.ts';
import { decode } from '#base/wire/encoding/cbor.ts';
import { hot } from '#base/wire/encoding/hot-schema.ts';
import adds from '../../../../fixtures/formats/adds-1/adds.json' with { type: 'json' };
import edits from '../../../../fixtures/formats/edits-2/edits.json' with { type: 'json' };
import { readCorpus } from '../../../../property/decoders/corpus.ts';

const odd = [undefined, null, -1, 0.5, 2 ** 53, '', 'x'.repeat(5000), [], {}, new Uint8Array(1)];

/** The value with one of its parts replaced or left out, or with one more field. */
function* variantsOf(value: unknown): Generator<unknown> {
  yield* odd;
  if (Array.isArray(value)) {
    for (const [at, item] of value.slice(0, 12).entries())
      for (const other of variantsOf(item)) yield value.with(at, other);
  } else if (value?.constructor === Object) {
    const fields = Object.entries(value);
    for (const name of ['later', '__proto__']) yield Object.fromEntries([[name, {}], ...fields]);
    for (const [at, [name, field]] of fields.entries()) {
      yield Object.fromEntries(fields.toSpliced(at, 1));
      for (const other of variantsOf(field)) yield { ...value, [name]: other };
    }
  }
}

test('the compiled schema of commands gives the same values, in the same order', () => {
  const compiled = Array.from({ length: 200 }, () => hot(envelopeSchema)).at(-1);
  expect(compiled).not.toBe(envelopeSchema);
  const recorded = [adds, ...edits].map(({ entry }) => ({ bytes: Buffer.from(entry, 'base64') }));
  const entries = [...readCorpus('decodeEnvelope').filter(({ valid }) => valid), ...recorded];
  const values = entries.flatMap(({ bytes }) => [...variantsOf(decode(bytes))]);
  expect(values.length).toBeGreaterThan(1000);
  const text = (value: unknown): string => JSON.stringify(value, (_, field) => field ?? `${field}`);
  const differs = (value: unknown): boolean =>
    text(compiled?.safeParse(value).data) !== text(envelopeSchema.safeParse(value).data);
  expect(values.find(differs)).toBeUndefined();
});
