/** Signs and sends a POST form, and makes the policy of a public bucket. */
import { createHmac } from 'node:crypto';
import { type S3Answer, type S3Key, type S3Target, sendUnsigned } from './s3-requests.ts';

export type Fields = Record<string, string>;

export const policyOf = (bucket: string, more: object = {}): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: `arn:aws:s3:::${bucket}/*`,
        ...more,
      },
    ],
  });

export function signForm(
  key: S3Key,
  conditions: unknown[],
  { version = 4, lastsMs = 3_600_000 } = {},
): Fields {
  const scope = '20300101/us-east-1/s3/aws4_request';
  const own = {
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': `${key.accessKeyId}/${scope}`,
    'x-amz-date': '20300101T000000Z',
  };
  const expiration = new Date(Date.now() + lastsMs);
  const all = version === 4 ? [...conditions, own] : conditions;
  const policy = Buffer.from(JSON.stringify({ expiration, conditions: all })).toString('base64');
  if (version === 2) {
    const signature = createHmac('sha1', key.secretAccessKey).update(policy).digest('base64');
    return { AWSAccessKeyId: key.accessKeyId, policy, signature };
  }
  const signature = [...scope.split('/'), policy].reduce(
    (secret, text) => createHmac('sha256', secret).update(text).digest(),
    Buffer.from(`AWS4${key.secretAccessKey}`),
  );
  return { ...own, policy, 'x-amz-signature': signature.toString('hex') };
}

export async function encodeForm(fields: Fields, content: string, fileName = 'file.txt') {
  const form = new FormData();
  for (const [name, value] of Object.entries(fields)) form.append(name, value);
  form.append('file', new Blob([content]), fileName);
  form.append('submit', 'Upload');
  const encoded = new Response(form);
  const headers = { 'content-type': `${encoded.headers.get('content-type')}` };
  return { headers, body: Buffer.from(await encoded.arrayBuffer()) };
}

export async function uploadByForm(
  target: S3Target,
  bucket: string,
  key: string,
  content: string,
): Promise<S3Answer> {
  const fields = { key, ...signForm(target.key, [{ bucket }, { key }]) };
  return sendUnsigned(target.url, `POST /${bucket}`, await encodeForm(fields, content));
}
