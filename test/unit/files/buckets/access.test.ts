/** What a key, and a request without one, may do with a bucket. */
import { expect, test } from 'vitest';
import { publicOperationOf } from '#api/s3/anonymous.ts';
import type { S3Request } from '#api/s3/request.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { bucketOf, checkWriter } from '#files/buckets/access.ts';
import { readBucketPolicy } from '#files/buckets/policy-document.ts';

const record = { settings: {} } as NameRecord;
const latest = async (): Promise<NameRecord> => record;
const forPhotos = { id: 'k1', scope: 'write', only: 'photos' } as const;

test('a key for one bucket reads no other', async () => {
  expect(await bucketOf({ latest }, forPhotos, 'photos')).toBe(record);
  await expect(bucketOf({ latest }, forPhotos, 'taxes')).rejects.toThrow('only the bucket photos');
});

test('a writer needs the bucket and the scope', () => {
  expect(() => checkWriter(forPhotos, 'photos')).not.toThrow();
  expect(() => checkWriter(forPhotos, 'taxes')).toThrow('only the bucket photos');
  expect(() => checkWriter({ id: 'k2', scope: 'read', only: null }, 'photos')).toThrow(
    /scope|write/,
  );
});

test.each(['acl', 'policy', 'uploads'])('a request for ?%s needs a signature', (selector) => {
  const query = new URLSearchParams(selector);
  const request = { method: 'GET', bucket: 'photos', key: '', query, headers: new Map() };
  expect(() => publicOperationOf(request as unknown as S3Request)).toThrow('not signed');
});

test("an unsigned request for a bucket's location is checked with the policy", () => {
  const query = new URLSearchParams('location');
  const request = { method: 'GET', bucket: 'photos', key: '', query, headers: new Map() };
  expect(publicOperationOf(request as unknown as S3Request).action).toBe('GetBucketLocation');
});

test.each([
  [{ Resource: ['arn:aws:s3:::photos/*', 'arn:aws:s3:::taxes/*'] }, 'not this whole bucket'],
  [{ Effect: 'Deny' }, 'Statement.0.Effect'],
])('a policy with %j is refused', (fields, why) => {
  const allowed = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject' };
  const Statement = { ...allowed, Resource: 'arn:aws:s3:::photos/*', ...fields };
  expect(() => readBucketPolicy('photos', JSON.stringify({ Statement }))).toThrow(why);
});
