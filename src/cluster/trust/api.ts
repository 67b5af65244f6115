/** The identity operations that the HTTP API and the commands call, and their results. */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Role } from '#base/wire/cluster/member.ts';

export interface TokenMade {
  /** The text for `bellwether join`; it is shown once and kept nowhere. */
  readonly token: string;
  readonly id: string;
  readonly role: Role;
  readonly name: string | null;
  readonly rank: number | null;
  readonly uses: number;
  readonly expiresAtMs: Ms;
}

/** A null lets the machine choose. */
export interface TokenWish extends Pick<TokenMade, 'role' | 'name'> {
  /** Within the role; by default the machine chooses. */
  readonly rank?: number | undefined;
  /** @default 1 */
  readonly uses?: number | undefined;
  readonly zone: string | null;
  readonly ttlMs: Ms;
}

export interface TokenReport extends Omit<TokenMade, 'token'> {
  readonly zone: string | null;
  readonly state: 'open' | 'used' | 'expired' | 'revoked';
  /** The last key that has used it, and their number. */
  readonly usedBy: PeerId | null;
  readonly used: number;
  /** The name of each, or its key if it is no member. */
  readonly users: string[];
}

export type RoleSet = Answer<'RoleChange'>;

export interface AuthorityReport {
  /** Oldest first; the last one that is not retired signs. */
  readonly authorities: readonly {
    readonly fingerprint: string;
    readonly state: 'signing' | 'accepted' | 'retired';
  }[];
  readonly members: readonly {
    readonly name: string;
    readonly peerId: PeerId;
    readonly role: Role;
    /** The CA key that signed its newest certificate seen here; null if none was seen. */
    readonly authority: string | null;
    /** Whether that is the current signing key. */
    readonly followed: boolean;
  }[];
  /** The number of invalid statements and revocations in the log. */
  readonly statementsIgnored: number;
}

export type AuthorityRotated = Answer<'AuthorityRotation'>;

export interface AuthorityRetired {
  readonly fingerprint: string;
  readonly retired: readonly string[];
  /** Members whose certificate is from a retired key. They must renew it when they return. */
  readonly behind: readonly string[];
}

export interface Revoked {
  readonly name: string;
  readonly peerId: PeerId;
}

/** Encrypts secrets that are stored in the catalog. Both methods throw on any node but a master. */
export interface Vault {
  seal(secret: Uint8Array): Promise<string>;
  /** null if another cluster sealed it, as after a restore. */
  open(sealed: string): Promise<Uint8Array | null>;
}

/** Manages the members' identities and roles. Only masters hold the CA key that signs them. */
/** Called before a member is demoted, once nothing else is against it. Throws to refuse. */
export type RoleCheck = () => Promise<void>;

export interface IdentityApi {
  createToken(asked: TokenWish): Promise<TokenMade>;
  /** The machines that have joined with it stay members. */
  revokeToken(id: string): Promise<TokenReport>;
  tokens(): Promise<TokenReport[]>;
  signApiToken(claims: object): Promise<string>;
  readonly vault: Vault;
  /**
   * Forgets the member and refuses its key from now on. `member` is its name or its peer id. A name
   * that several keys have had is refused with a list of those keys.
   */
  revoke(member: string, reason: string): Promise<Revoked>;
  /** Certifies a member in another role, in place. */
  setRole(
    name: string,
    role: Role,
    zone: string | null,
    rank: number | null,
    check?: RoleCheck,
  ): Promise<RoleSet>;
  /** The CA keys, and which of them certified each member. */
  authorities(): AuthorityReport;
  /** Creates a new CA key, which signs from now on. Former keys are still accepted. */
  rotateAuthority(): Promise<AuthorityRotated>;
  /** Stops accepting former CA keys. Unless forced, refused while a member depends on one. */
  retireAuthority(force: boolean): Promise<AuthorityRetired>;
}

/** What a certificate must allow for a request to be answered. */
export type Need = 'nothing' | 'member' | 'leads' | 'master';

export type RequestHandler = (from: PeerId, body: Uint8Array) => Promise<Uint8Array> | Uint8Array;

export interface RequestServer {
  /** Registers the one handler of a request name, for peers whose certificate meets `need`. */
  serve(name: string, need: Need, answer: RequestHandler): void;
}
