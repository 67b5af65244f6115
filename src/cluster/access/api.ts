/** Who may call the HTTP API, and the record of what they changed. */
import type { KeyObject } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { covers, type Scope } from '#base/wire/trust/api-token.ts';
import type { TlsCredentials } from './tls-files.ts';

/** The token behind a request. */
export interface Caller {
  /** An API token's id, or `node:NAME` for that node's own token. */
  readonly id: string;
  readonly name: string | null;
  readonly scope: Scope;
  /** The one name that it reaches, without `@`; null if it is not limited to one. */
  readonly only: string | null;
}

export interface ApiToken extends Caller {
  /** `unsigned`: an admin token without a signature by an accepted CA key. */
  readonly state: 'active' | 'expired' | 'revoked' | 'unsigned' | 'suspended';
  /** null unless it is an S3 key too. */
  readonly accessKeyId: string | null;
  /** Times are RFC 3339. */
  readonly createdAt: string;
  readonly createdBy: string;
  readonly expiresAt: string | null;
  readonly revokedAt: string | null;
  readonly revokedBy: string | null;
}

export interface TokenRequest {
  readonly scope: Scope;
  readonly name: string | null;
  readonly only?: string | null;
  /** Makes it an S3 key too. */
  readonly s3?: boolean | undefined;
  /** null: it never expires. */
  readonly ttlMs: Ms | null;
}

export interface NewToken extends ApiToken {
  readonly token: string;
  readonly secretAccessKey: string | null;
}

export interface ApiTokens {
  /**
   * Throws `unauthorized` with the reason. For a change it first asks the leader, so that a token
   * changes nothing once its revocation has been acknowledged.
   */
  verify(text: string, isChange: boolean): Promise<Caller>;
  /** Like `verify`. With a time, it throws `no-quorum` rather than decide without the leader. */
  confirm(text: string, timeoutMs?: Ms): Promise<void>;
  /** The secret of an S3 key, in whatever state that is. null if there is no such key. */
  secretOf(id: string): Promise<string | null>;
  /** Like `verify`, for an S3 key whose signature has matched. With a time, like `confirm`. */
  callerOfKey(id: string, timeoutMs?: Ms): Promise<Caller>;
  /** The token's text is returned here and stored nowhere. Only a master creates admin tokens. */
  create(asked: TokenRequest, by: Caller, timeoutMs: Ms): Promise<NewToken>;
  /** Newest first. */
  list(): Promise<ApiToken[]>;
  /** Revoking a revoked token changes nothing. */
  revoke(id: string, by: Caller, timeoutMs: Ms): Promise<ApiToken>;
  /** Signs the admin tokens of former CA keys with the current one, before those are retired. */
  signAnew(timeoutMs: Ms): Promise<void>;
}

export type Change = {
  /** `only` is missing in relayed requests, and in the entries of releases before 0.4. */
  readonly token: Omit<Caller, 'only'> & Partial<Pick<Caller, 'only'>>;
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  /** What the body and the answer name: CIDs, keys, nodes and ids. */
  readonly subjects: readonly string[];
  /** null: the client left before the answer, so the outcome is unknown. */
  readonly status: number | null;
  readonly address: string | null;
  /** The member that has relayed the request. Its own log has the client's address. */
  readonly via?: string;
};

export type AuditEntry = Change & { readonly seq: number; readonly at: string };

/** The changes that were requested from this node. */
export interface AuditLog {
  record(change: Change): void;
  /** Oldest first. */
  list(afterSeq: number, limit: number): Promise<AuditEntry[]>;
}

export interface ServedCertificate {
  current(): TlsCredentials;
  /** Returns the function that ends the calls. */
  onChange(listener: (next: TlsCredentials) => void): () => void;
}

export interface Seed {
  readonly id: string;
  readonly key: KeyObject;
}

/** The secrets of S3 keys derive from this seed. Only masters and workers get it. */
export interface S3Seed {
  /** A master makes the seed if the cluster has none that it can read. */
  current(): Promise<Seed>;
}

export interface AccessServices {
  /** The caller that shows this node's own token. */
  readonly owner: Caller;
  readonly tokens: ApiTokens;
  readonly s3Seed: S3Seed;
  /** Where this node takes S3 keys; null while it has no S3 port. */
  s3Url(): string | null;
  readonly audit: AuditLog;
  /** null without `http.tls`. */
  readonly certificate: ServedCertificate | null;
}

export const beyondName = ({ id, only }: Pick<Caller, 'id' | 'only'>): AgentError =>
  new AgentError(
    'forbidden',
    `the API token ${id} reaches only the files of @${only}, and only by their paths. ` +
      `It reads a file at /v1/content/@${only}/PATH`,
  );

/** What a caller's rights are decided from. */
export type Rights = Pick<Caller, 'id' | 'scope' | 'only'>;

export function checkScope({ id, scope: held }: Rights, scope: Scope): void {
  if (covers(held, scope)) return;
  throw new ProblemError(
    'forbidden',
    `the API token ${id} has the scope ${held}, and this needs ${scope}`,
    { requiredScope: scope },
  );
}
