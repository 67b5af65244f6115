/** The operations that list, make, describe and remove buckets. */
import { type Handler, noContent, owner, xmlAnswer } from './call.ts';
import { numberIn } from './request.ts';
import { readXml } from './xml-reader.ts';

/** Requests may name any region. This is the one that clients assume. */
const region = 'us-east-1';
const configurationBytesMax = 64 * 1024;

export const listBuckets: Handler = async (call) => {
  const { buckets, caller, query } = call;
  const prefix = query.get('prefix');
  const after = query.get('continuation-token') ?? '';
  const all = await buckets.list(caller);
  const wanted = all.filter(({ name }) => name.startsWith(prefix ?? '') && name > after);
  const page = wanted.slice(0, numberIn(call, 'max-buckets'));
  // A name does not record when it was made.
  const Bucket = page.map(({ name, versions }) => ({
    Name: name,
    CreationDate: new Date((versions.at(-1) ?? versions[0]).atMs).toISOString(),
  }));
  return xmlAnswer('ListAllMyBucketsResult', {
    Owner: owner,
    Buckets: { Bucket },
    Prefix: prefix,
    ContinuationToken: wanted.length > page.length ? page.at(-1)?.name : null,
  });
};

export const createBucket: Handler = async ({ buckets, caller, bucket, payload }) => {
  await readXml(payload, 'CreateBucketConfiguration', configurationBytesMax);
  await buckets.create(caller, bucket);
  return { headers: { location: `/${bucket}` } };
};

export const deleteBucket: Handler = async ({ buckets, caller, bucket }) => {
  await buckets.remove(caller, bucket);
  return noContent;
};

export const headBucket: Handler = async ({ buckets, caller, bucket }) => {
  await buckets.get(caller, bucket);
  return { headers: { 'x-amz-bucket-region': region } };
};
