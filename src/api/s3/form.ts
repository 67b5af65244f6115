/** Turns a browser's POST form into a PutObject, and that answer into the form's. */
import type { Ms } from '#base/brand.ts';
import { S3Error } from '#files/buckets/error.ts';
import { withAcl } from './acl.ts';
import { type Answer, type Handler, xmlAnswer } from './call.ts';
import { type FormBody, framingBytesMax } from './form-body.ts';
import { checkFields, checkSize, type Fields, readFormPolicy } from './form-policy.ts';
import { putObject } from './object-writes.ts';
import { asHeaderValue, isObjectHeader, objectUrlOf, type S3Request } from './request.ts';
import { parseFormV4 } from './signature.ts';
import { parseFormV2 } from './signature-v2.ts';
import { tagsHeaderOfXml } from './tagging.ts';
import type { UnverifiedSignature } from './unverified-signature.ts';

export function parseFormSignature({ fields }: FormBody): UnverifiedSignature {
  const policy = fields.get('policy');
  if (policy && fields.has('x-amz-credential')) return parseFormV4(fields, policy);
  if (policy && fields.has('awsaccesskeyid')) return parseFormV2(fields, policy);
  throw new S3Error(
    'AccessDenied',
    'a form needs its policy, key id and signature before its file',
  );
}

/** The fields as the policy sees them: with the file's name substituted, and the URL's bucket. */
function fieldsOf({ fields: given, fileName }: FormBody, bucket: string): Fields {
  const fields = new Map<string, string>();
  for (const [name, value] of given)
    fields.set(
      name,
      value.replace(/\$\{filename\}/g, () => fileName),
    );
  return fields.set('bucket', bucket);
}

function headersOf(fields: Fields): Map<string, string> {
  const headers = new Map<string, string>();
  for (const [name, value] of fields) {
    if (isObjectHeader(name)) headers.set(name, asHeaderValue(value));
    if (name === 'acl') headers.set('x-amz-acl', value);
    if (name === 'tagging' && value !== '')
      headers.set('x-amz-tagging', tagsHeaderOfXml(Buffer.from(value)));
  }
  return headers;
}

function answerOf(request: S3Request, fields: Fields, stored: Answer): Answer {
  const { bucket, key } = request;
  const etag = stored.headers?.etag ?? '';
  const target = URL.parse(fields.get('success_action_redirect') ?? fields.get('redirect') ?? '');
  if (target !== null && /^https?:$/.test(target.protocol)) {
    const own = new URLSearchParams({ bucket, key, etag });
    target.search = `${target.search && `${target.search}&`}${own}`;
    return { status: 303, headers: { ...stored.headers, location: target.href } };
  }
  const location = objectUrlOf(request);
  const headers = { ...stored.headers, location };
  const status = fields.get('success_action_status');
  if (status !== '201') return { status: status === '200' ? 200 : 204, headers };
  const xml = xmlAnswer('PostResponse', {
    Location: location,
    Bucket: bucket,
    Key: key,
    ETag: etag,
  });
  return { ...xml, status: 201, headers: { ...headers, ...xml.headers } };
}

export interface FormPut {
  /** Nothing signs the query and the headers of a form's request, so this has neither. */
  readonly request: S3Request;
  readonly body: AsyncIterable<Uint8Array>;
  readonly handler: Handler;
}

/** Call it once the signature has matched. Throws if the fields break the policy. */
export function putOfForm(posted: S3Request, form: FormBody, wallMs: Ms): FormPut {
  const policy = readFormPolicy(Buffer.from(form.fields.get('policy') ?? '', 'base64').toString());
  const fields = fieldsOf(form, posted.bucket);
  const key = fields.get('key') ?? '';
  if (key === '' || key.endsWith('/'))
    throw new S3Error('InvalidArgument', "a form needs a field 'key' that ends with a file's name");
  checkFields(policy, fields, wallMs);
  const bytesMin = Math.max(0, Number(posted.headers.get('content-length') ?? 0) - framingBytesMax);
  checkSize(policy.size, bytesMin);
  let bytes = 0;

  async function* body(): AsyncGenerator<Uint8Array> {
    for await (const piece of form.file) {
      bytes += piece.length;
      checkSize(policy.size, bytes);
      yield piece;
    }
    checkSize(policy.size, bytes, { isAll: true });
  }

  return {
    request: { ...posted, key, query: new URLSearchParams(), headers: headersOf(fields) },
    body: body(),
    handler: withAcl(async (call) => {
      const payload = { ...call.payload, bytes: bytesMin, bytesRead: () => bytes };
      return answerOf({ ...posted, key }, fields, await putObject({ ...call, payload }));
    }),
  };
}
