/** Reads of the settings that no bucket here can change. The answers are AWS's defaults. */
import { type S3Code, S3Error } from '#files/buckets/error.ts';
import { type Handler, xmlAnswer } from './call.ts';
import type { XmlFields } from './xml-writer.ts';

const fixed =
  (root: string, fields: XmlFields = {}): Handler =>
  async ({ buckets, caller, bucket }) => {
    await buckets.get(caller, bucket);
    return xmlAnswer(root, fields);
  };

const missing =
  (code: S3Code, what: string): Handler =>
  async ({ buckets, caller, bucket }) => {
    await buckets.get(caller, bucket);
    throw new S3Error(code, `${bucket} has no ${what}`);
  };

function emptyList(root: string): Handler {
  const one = missing('NoSuchConfiguration', 'such configuration');
  const all = fixed(root, { IsTruncated: false });
  return (call) => (call.query.has('id') ? one(call) : all(call));
}

/** The handlers, keyed by subresource. */
export const fixedSettings = {
  accelerate: fixed('AccelerateConfiguration'),
  analytics: emptyList('ListBucketAnalyticsConfigurationResult'),
  encryption: missing('ServerSideEncryptionConfigurationNotFoundError', 'encryption'),
  'intelligent-tiering': emptyList('ListBucketIntelligentTieringConfigurationsOutput'),
  inventory: emptyList('ListInventoryConfigurationsResult'),
  lifecycle: missing('NoSuchLifecycleConfiguration', 'lifecycle rules'),
  location: fixed('LocationConstraint'),
  logging: fixed('BucketLoggingStatus'),
  metrics: emptyList('ListMetricsConfigurationsResult'),
  notification: fixed('NotificationConfiguration'),
  'object-lock': missing('ObjectLockConfigurationNotFoundError', 'object locks'),
  ownershipControls: missing('OwnershipControlsNotFoundError', 'ownership controls'),
  publicAccessBlock: missing('NoSuchPublicAccessBlockConfiguration', 'block of public access'),
  replication: missing('ReplicationConfigurationNotFoundError', 'replication to another bucket'),
  requestPayment: fixed('RequestPaymentConfiguration', { Payer: 'BucketOwner' }),
  tagging: missing('NoSuchTagSet', 'tags'),
  versioning: fixed('VersioningConfiguration'),
  website: missing('NoSuchWebsiteConfiguration', 'website configuration'),
} satisfies Record<string, Handler>;
