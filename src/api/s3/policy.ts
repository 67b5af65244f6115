/** The operations on a bucket's policy. */

import { S3Error } from '#files/buckets/error.ts';
import { readBucketPolicy } from '#files/buckets/policy-document.ts';
import { partBytesOf } from '../http/compat/multipart.ts';
import { type Handler, noContent, xmlAnswer } from './call.ts';

const bodyBytesMax = 20 * 1024;

export const putPolicy: Handler = async (call) => {
  const { buckets, caller, bucket, payload, gatewayDomain } = call;
  call.subjects.push('a policy that makes it public');
  const body = await partBytesOf(payload.open().content, bodyBytesMax, 'the policy');
  const policy = readBucketPolicy(bucket, body.toString());
  await buckets.setPolicy(caller, { name: bucket, gatewayDomain }, policy);
  return noContent;
};

export const deletePolicy: Handler = async (call) => {
  const { buckets, caller, bucket, gatewayDomain } = call;
  call.subjects.push('its policy');
  await buckets.setPolicy(caller, { name: bucket, gatewayDomain }, null);
  return noContent;
};

export const getPolicy: Handler = async ({ buckets, caller, bucket }) => {
  const { bucketPolicy } = (await buckets.get(caller, bucket)).settings;
  if (!bucketPolicy) throw new S3Error('NoSuchBucketPolicy', `${bucket} has no policy`);
  const body = Buffer.from(bucketPolicy.document);
  return { headers: { 'content-type': 'application/json' }, body };
};

/** An audit must also find a bucket that only the gateway serves. */
export const getPolicyStatus: Handler = async ({ buckets, caller, bucket }) =>
  xmlAnswer('PolicyStatus', { IsPublic: (await buckets.get(caller, bucket)).settings.public });
