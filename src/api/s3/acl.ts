/**
 * No ACL is stored. A read shows what the policy allows, and a write succeeds only if it matches
 * the policy.
 */

import { childrenNamed, type XmlElement } from '#base/wire/encoding/xml.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { allowsAnonymous } from '#files/buckets/access.ts';
import { S3Error } from '#files/buckets/error.ts';
import { noKey } from '#files/buckets/rules.ts';
import { type Call, type Handler, owner, xmlAnswer } from './call.ts';
import { checkVersionId } from './object-reads.ts';
import { malformedXml, readXml, textOf } from './xml-reader.ts';
import type { XmlFields } from './xml-writer.ts';

const allUsers = 'http://acs.amazonaws.com/groups/global/AllUsers';
const xmlBytesMax = 64 * 1024;

const unsupported = (what: string): S3Error =>
  new S3Error('NotImplemented', `${what}: this server has no ACLs but private and public-read`);

/** To read a bucket is to list it. */
const isReadable = (record: NameRecord | null, key: string): boolean =>
  allowsAnonymous(record, key === '' ? 'ListBucket' : 'GetObject');

function checkAclMatchesPolicy(
  { bucket, key }: Call,
  record: NameRecord | null,
  acl: string,
): void {
  if (acl !== 'private' && acl !== 'public-read') throw unsupported(acl);
  if (acl === 'private' && allowsAnonymous(record, 'GetObject'))
    throw new S3Error(
      'AccessControlListNotSupported',
      `the policy of ${bucket} lets anybody read all of it, so nothing in it is private; ` +
        'send no ACL, use another bucket, or delete the policy',
    );
  if (acl === 'public-read' && !isReadable(record, key))
    throw new S3Error(
      'AccessControlListNotSupported',
      `only a policy makes a bucket public, and then all of it; allow anybody s3:GetObject` +
        `${key === '' ? ' and s3:ListBucket' : ''} with PutBucketPolicy, as ` +
        `'mc anonymous set download ALIAS/${bucket}' does, or send no ACL`,
    );
}

/** Null if the headers ask for nothing. The bucket's owner always has every right. */
function cannedAclOf({ headers }: Call): string | null {
  for (const [name, value] of headers)
    if (name.startsWith('x-amz-grant-') && value !== '') throw unsupported(name);
  const acl = headers.get('x-amz-acl') ?? '';
  return /^(bucket-owner-(read|full-control))?$/.test(acl) ? null : acl;
}

/** For a write to an object. Only one with an ACL costs a read. */
export const withAcl =
  (write: Handler): Handler =>
  async (call) => {
    const acl = cannedAclOf(call);
    if (acl !== null)
      checkAclMatchesPolicy(call, await call.buckets.get(call.caller, call.bucket), acl);
    return write(call);
  };

/** Clients make sure of a bucket by creating it again, and must then learn that it exists. */
export const withAclOfNewBucket =
  (create: Handler): Handler =>
  async (call) => {
    const acl = cannedAclOf(call) ?? 'private';
    if (acl === 'private') return create(call);
    const all = await call.buckets.list(call.caller);
    if (!all.some(({ name }) => name === call.bucket)) checkAclMatchesPolicy(call, null, acl);
    return create(call);
  };

/** Throws unless the bucket or object exists. */
async function recordOf({ buckets, caller, bucket, key, query }: Call): Promise<NameRecord> {
  checkVersionId(query.get('versionId'));
  if (key !== '' && (await buckets.findObject(caller, { bucket, key })) === null) throw noKey(key);
  return buckets.get(caller, bucket);
}

const grantOf = (type: string, grantee: XmlFields, Permission: string): XmlFields => ({
  [`Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="${type}"`]: grantee,
  Permission,
});

export const getAcl: Handler = async (call) => {
  const Grant = [grantOf('CanonicalUser', owner, 'FULL_CONTROL')];
  if (isReadable(await recordOf(call), call.key))
    Grant.push(grantOf('Group', { URI: allUsers }, 'READ'));
  return xmlAnswer('AccessControlPolicy', { Owner: owner, AccessControlList: { Grant } });
};

function aclInXml(root: XmlElement): string {
  const grants = childrenNamed(root, 'AccessControlList')
    .flatMap((list) => childrenNamed(list, 'Grant'))
    .map((grant) => {
      const [grantee = grant] = childrenNamed(grant, 'Grantee');
      const who = textOf(grantee, 'ID') ?? textOf(grantee, 'URI') ?? 'a user';
      return `${textOf(grant, 'Permission')?.trim()} for ${who.trim()}`;
    });
  const others = new Set(grants);
  if (!others.delete(`FULL_CONTROL for ${owner.ID}`))
    throw unsupported('an owner with fewer rights');
  const isPublic = others.delete(`READ for ${allUsers}`);
  const [other] = others;
  if (other !== undefined) throw unsupported(other);
  return isPublic ? 'public-read' : 'private';
}

export const putAcl: Handler = async (call) => {
  const canned = cannedAclOf(call);
  const root = await readXml(call.payload, 'AccessControlPolicy', xmlBytesMax);
  if ((root === null) !== call.headers.has('x-amz-acl'))
    throw malformedXml('it takes either an AccessControlPolicy or the header x-amz-acl');
  checkAclMatchesPolicy(
    call,
    await recordOf(call),
    root === null ? (canned ?? 'private') : aclInXml(root),
  );
  return {};
};
