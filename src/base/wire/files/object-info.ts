/** What S3 keeps of an object beside its bytes. It is stored in the object's own node. */
import { z } from 'zod';

export const checksumAlgorithms = [
  'crc32',
  'crc32c',
  'crc64nvme',
  'sha1',
  'sha256',
  'sha512',
] as const;
export type ChecksumAlgorithm = (typeof checksumAlgorithms)[number];

export const checksumSchema = z.object({
  algorithm: z.enum(checksumAlgorithms),
  /** In base64. The checksum of the parts' checksums ends with `-` and their number. */
  value: z.string().regex(/^[\w+/=]{1,88}(-\d{1,5})?$/),
});
export type Checksum = z.infer<typeof checksumSchema>;

/** By their names in lower case. A value has one character for each of its bytes. */
export const storedHeadersSchema = z.record(z.string(), z.string());
export type StoredHeaders = z.infer<typeof storedHeadersSchema>;

/** The tags are one of the stored headers, as a URL's query. */
export const tagsHeader = 'x-amz-tagging';

export const objectInfoSchema = z.object({
  /** Without quotes. */
  etag: z.string().regex(/^[0-9a-f]{32}(-\d{1,5})?$/),
  headers: storedHeadersSchema,
  checksum: checksumSchema.optional(),
  /** The multipart upload that made the object. */
  upload: z.string().optional(),
  /** The sizes of that upload's parts, as pairs of a size and how often it repeats. */
  parts: z.array(z.tuple([z.int().min(0), z.int().min(1)])).optional(),
});
export type ObjectInfo = z.infer<typeof objectInfoSchema>;
