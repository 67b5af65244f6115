/** Every code, event type and audited route has words. */

import { expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import { operations } from '#api/client/generated/operations.ts';
import { AgentEvent } from '#base/wire/answers/events.ts';
import { changeText, outcomeText, requestText } from '#base/wording/audit-text.ts';
import { planReasonText } from '#base/wording/copy-text.ts';
import { whyNotSentence, whyNotText } from '#base/wording/election-text.ts';
import { sentences } from '#base/wording/event-sentences.ts';
import type { CodeOf } from '#base/wording/phrases.ts';
import type { Action } from '#replication/plan/action.ts';
import { codesIn, tables } from './known-codes.ts';

test.each(tables)('%s has words for each of its codes', (_name, textOf) => {
  expect(textOf.codes.length).toBeGreaterThan(1);
  for (const code of textOf.codes) {
    expect(textOf(code)).not.toBe('');
    expect(codesIn(textOf(code))).toEqual([]);
  }
});

test('every reason of the planner that reaches an event has words', () => {
  type Reason = Exclude<Action, { type: 'hurry' }>['reason']['code'];
  expectTypeOf<Reason>().toEqualTypeOf<CodeOf<typeof planReasonText>>();
  expect(planReasonText('below-min')).toBe('it has fewer copies than its minimum');
});

test('the code of a newer release is quoted, and a sentence stays', () => {
  expect(whyNotText('new-code')).toBe('it reported "new-code"');
  expect(whyNotText('constructor')).toBe('it reported "constructor"');
  expect(whyNotText('it is late')).toBe('it is late');
});

test("a ballot's reasons are worded in the past, because the member may be healthy now", () => {
  const ballot = { code: 'loop-stalls', term: 3, leader: 'm1' };
  expect(whyNotSentence({ name: 'w1', state: 'alive' }, ballot)).toBe(
    'w1 does not lead: its agent had stalled shortly before the election. m1 leads in term 3.',
  );
});

type Schema = z.core.JSONSchema.JSONSchema;

function exampleOf(schema: Schema): unknown {
  const { anyOf, type, properties = {}, items } = schema;
  if (anyOf) return exampleOf(anyOf[0] as Schema);
  if (schema.const !== undefined || schema.enum) return schema.const ?? schema.enum?.[0];
  if (type === 'array') return [exampleOf(items as Schema)];
  if (type !== 'object') return type === 'string' ? 'Some text' : type === 'boolean' || 2;
  const fields = Object.entries(properties);
  return Object.fromEntries(fields.map(([key, field]) => [key, exampleOf(field as Schema)]));
}

const events = (z.toJSONSchema(AgentEvent, { unrepresentable: 'any' }).anyOf ?? []).map(
  (schema) => exampleOf(schema as Schema) as { type: keyof typeof sentences; data: object },
);

test('every type of event has a sentence that uses only its own fields', () => {
  expect(events.map(({ type }) => type).sort()).toEqual(Object.keys(sentences).sort());
  const subject = { self: 'm1', member: 'w1', pin: '"a"', holders: 'w1', program: 'kubo on m1' };
  for (const { type, data } of events) {
    const { title, cause } = sentences[type];
    const all = { ...data, ...subject } as never;
    expect(title(all), type).toMatch(/\S+ \S+ \S+/);
    expect(codesIn(`${title(all)} ${cause?.(all) ?? ''}`), type).toEqual([]);
  }
});

test('every operation that changes something has words in the audit log', () => {
  const changing = Object.values(operations).filter(({ effect }) => effect !== 'none');
  const entries = changing.map(({ method, path }) => ({
    method,
    path: path.replace(/\{[^}]+\}/g, 'x'),
    subjects: [],
  }));
  expect(entries.length).toBeGreaterThan(50);
  expect(entries.filter((entry) => changeText(entry) === requestText(entry))).toEqual([]);
});

test.each([
  ['POST /v1/content?name=a+b%2B.txt', ['bafy'], 'Add content "a b+.txt" as bafy'],
  ['POST /v1/content', [], 'Add content'],
  ['PUT /v1/names/docs/files/a%20b/%7Bname%7D?name=other', [], 'Write @docs/a b/{name}'],
  ['DELETE /v1/names/docs/files/%E0%', [], 'Delete @docs/%E0%'],
  ['POST /v1/daemons/ipfs/stop?node=w1', [], 'Stop kubo on w1'],
  ['POST /v1/pins/batch', ['a', 'b', 'c', 'd', 'e'], 'Change the pins a, b, c and 2 more'],
  ['POST /v1/pins/batch?subjects=forged', [], 'Change the pins'],
  ['POST /api/v0/files/mv?arg=/a&arg=/b', [], 'Run "ipfs files mv" on /a, /b'],
  ['POST /api/v0/pin/rm?arg=bafy', [], 'Run "ipfs pin rm" on bafy'],
  ['POST /v2/later', [], 'POST /v2/later'],
])('the audit log tells %s', (request, subjects, text) => {
  const [method = '', path = ''] = request.split(' ');
  expect(changeText({ method, path, subjects })).toBe(text);
});

test('an outcome is a word', () => {
  expect([201, 409, 418, 503, null].map(outcomeText)).toEqual([
    'done',
    'refused (conflict)',
    'refused (HTTP 418)',
    'failed (unavailable)',
    'not known',
  ]);
});
