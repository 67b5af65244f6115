/** What the package exports: the typed client of the HTTP API. See docs/client.md. */
export type { ErrorCode } from '#base/error.ts';
export type {
  AddressOptions,
  Bytes,
  CallOptions,
  Client,
  ClientOptions,
  Download,
  IndexType,
  InputOf,
  JsonText,
  Liveness,
  TlsOptions,
  Upload,
} from './api.ts';
export { createClient } from './client.ts';
export { ClientError, type FailureReason } from './error.ts';
export type * from './generated/types.ts';
export { jsonText } from './request.ts';
