/** Reads a bucket policy. Only one that lets anybody read the whole bucket is taken. */
import { z } from 'zod';
import { type PublicAction, publicActions } from '#cluster/catalog/names/names.ts';
import type { WantedPolicy } from '../names/bucket-policy.ts';
import { S3Error } from './error.ts';

/**
 * Limits the policy without its white space. It is stored in the name's row, which every write
 * replaces.
 */
const documentBytesMax = 2048;

const oneOrMore = <Item extends z.ZodType>(item: Item) =>
  z.preprocess((given) => (Array.isArray(given) ? given : [given]), z.array(item).min(1));

const anybody = z.literal('*');
const statementSchema = z.strictObject({
  Sid: z.string().optional(),
  Effect: z.literal('Allow'),
  Principal: z.union([anybody, z.strictObject({ AWS: oneOrMore(anybody) })], 'expected "*"'),
  Action: oneOrMore(z.string()),
  Resource: oneOrMore(z.string()),
  Condition: z.strictObject({}).optional(),
});
const documentSchema = z.strictObject({
  Version: z.enum(['2012-10-17', '2008-10-17']).optional(),
  Id: z.string().optional(),
  Statement: oneOrMore(statementSchema),
});

const arnOf = (bucket: string, action: PublicAction): string =>
  `arn:aws:s3:::${bucket}${action === 'GetObject' ? '/*' : ''}`;

const refusal = (bucket: string, why: string): S3Error =>
  new S3Error(
    'MalformedPolicy',
    `${why.slice(-200)}. ` +
      `The only policy here allows anybody s3:GetObject on ${arnOf(bucket, 'GetObject')}, ` +
      'and perhaps s3:ListBucket and s3:GetBucketLocation. Give public files their own bucket',
  );

/** As on AWS, an action counts only if the statement has its kind of resource. */
function actionsOf(
  bucket: string,
  { Action, Resource }: z.infer<typeof statementSchema>,
): PublicAction[] {
  const other = Resource.find((arn) => !publicActions.some((one) => arnOf(bucket, one) === arn));
  if (other !== undefined) throw refusal(bucket, `${other} is not this whole bucket`);
  return Action.flatMap((given) => {
    const action = publicActions.find((one) => `s3:${one}`.toLowerCase() === given.toLowerCase());
    if (action === undefined) throw refusal(bucket, `${given} can't be allowed`);
    return Resource.includes(arnOf(bucket, action)) ? [action] : [];
  });
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new S3Error('MalformedPolicy', 'the policy is not JSON');
  }
}

export function readBucketPolicy(bucket: string, text: string): WantedPolicy {
  const json = jsonOf(text);
  const { data, error } = documentSchema.safeParse(json);
  if (data === undefined) {
    const [issue] = error.issues;
    throw refusal(bucket, `${issue?.path.join('.') || 'the policy'}: ${issue?.message}`);
  }
  const actions = [...new Set(data.Statement.flatMap((one) => actionsOf(bucket, one)))];
  if (!actions.includes('GetObject')) throw refusal(bucket, 'it lets nobody read an object');
  const document = JSON.stringify(json);
  if (Buffer.byteLength(document) <= documentBytesMax) return { document, actions };
  throw new S3Error('MalformedPolicy', `a policy has at most ${documentBytesMax} bytes`);
}
