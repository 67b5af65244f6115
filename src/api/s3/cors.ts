/** A bucket's CORS rules: the operations that store them, and the headers that they give. */

import { childrenNamed, type XmlElement } from '#base/wire/encoding/xml.ts';
import type { CorsRule } from '#base/wire/files/cors-rules.ts';
import type { Buckets } from '#files/buckets/buckets.ts';
import { S3Error } from '#files/buckets/error.ts';
import { localRead } from '#files/pins/api.ts';
import { type Handler, noContent, xmlAnswer } from './call.ts';
import type { S3Request } from './request.ts';
import { malformedXml, readXml, textOf } from './xml-reader.ts';

const rulesMax = 100;
const xmlBytesMax = 64 * 1024;
const methods = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];

function ruleOf(element: XmlElement): CorsRule {
  const all = (name: string): string[] =>
    childrenNamed(element, name).map(({ text }) => text.trim());
  const maxAge = textOf(element, 'MaxAgeSeconds')?.trim();
  if (maxAge !== undefined && !/^\d{1,9}$/.test(maxAge))
    throw malformedXml('MaxAgeSeconds takes a whole number');
  const rule = {
    id: textOf(element, 'ID') ?? null,
    origins: all('AllowedOrigin'),
    methods: all('AllowedMethod'),
    headers: all('AllowedHeader'),
    exposed: all('ExposeHeader'),
    maxAgeSeconds: maxAge === undefined ? null : Number(maxAge),
  };
  if (rule.origins.length === 0 || rule.methods.length === 0)
    throw malformedXml('a CORSRule needs an AllowedOrigin and an AllowedMethod');
  if (!rule.methods.every((method) => methods.includes(method)))
    throw new S3Error('InvalidRequest', `AllowedMethod takes ${methods.join(', ')}`);
  const isPattern = (text: string): boolean => /^[!-~]+$/.test(text) && !/\*.*\*/.test(text);
  if ([...rule.origins, ...rule.headers, ...rule.exposed].every(isPattern)) return rule;
  throw new S3Error(
    'InvalidRequest',
    'an origin or a header is ASCII without spaces, with at most one *',
  );
}

export const putCors: Handler = async ({ buckets, caller, bucket, payload }) => {
  const root = await readXml(payload, 'CORSConfiguration', xmlBytesMax);
  const rules = root === null ? [] : childrenNamed(root, 'CORSRule').map(ruleOf);
  if (rules.length === 0 || rules.length > rulesMax)
    throw malformedXml(`it takes 1 to ${rulesMax} rules`);
  await buckets.setCors(caller, bucket, rules);
  return {};
};

export const deleteCors: Handler = async ({ buckets, caller, bucket }) => {
  await buckets.setCors(caller, bucket, null);
  return noContent;
};

export const getCors: Handler = async ({ buckets, caller, bucket }) => {
  await buckets.get(caller, bucket);
  const row = await buckets.corsOf(bucket, localRead);
  if (row === null) throw new S3Error('NoSuchCORSConfiguration', `${bucket} has no CORS rules`);
  const CORSRule = row.value.rules.map((rule) => ({
    ID: rule.id,
    AllowedOrigin: rule.origins,
    AllowedMethod: rule.methods,
    AllowedHeader: rule.headers,
    ExposeHeader: rule.exposed,
    MaxAgeSeconds: rule.maxAgeSeconds,
  }));
  return xmlAnswer('CORSConfiguration', { CORSRule });
};

function matchesAny(patterns: readonly string[], given: string): boolean {
  const text = given.toLowerCase();
  return patterns.some((pattern) => {
    const [start = '', end] = pattern.toLowerCase().split('*');
    if (end === undefined) return text === start;
    return text.startsWith(start) && text.slice(start.length).endsWith(end);
  });
}

/** The headers of the first rule that allows the request or its preflight. null if none does. */
export async function corsHeadersOf(
  buckets: Buckets,
  { bucket, method: own, headers }: S3Request,
): Promise<Record<string, string> | null> {
  const origin = headers.get('origin');
  if (origin === undefined) return null;
  const isPreflight = own === 'OPTIONS';
  const method = isPreflight ? (headers.get('access-control-request-method') ?? '') : own;
  const named = isPreflight ? headers.get('access-control-request-headers') : undefined;
  const asked = named?.match(/[^\s,]+/g) ?? [];
  const rule = await buckets.findCorsRule(
    bucket,
    (one) =>
      matchesAny(one.origins, origin) &&
      one.methods.includes(method) &&
      asked.every((name) => matchesAny(one.headers, name)),
  );
  if (rule === undefined) return null;
  const isForAll = rule.origins.includes('*');
  return {
    'access-control-allow-origin': isForAll ? '*' : origin,
    'access-control-allow-methods': rule.methods.join(', '),
    ...(!isForAll && { 'access-control-allow-credentials': 'true' }),
    ...(asked.length > 0 && { 'access-control-allow-headers': asked.join(', ') }),
    ...(rule.exposed.length > 0 && { 'access-control-expose-headers': rule.exposed.join(', ') }),
    ...(rule.maxAgeSeconds !== null && { 'access-control-max-age': `${rule.maxAgeSeconds}` }),
  };
}
