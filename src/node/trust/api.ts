/** The identity operations that the HTTP API and the commands call, and their results. */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Role } from '../../wire/member.ts';

export interface TokenMade {
  /** The text for `bellwether join`; it is shown once and kept nowhere. */
  readonly token: string;
  readonly id: string;
  readonly role: Role;
  readonly name: string | null;
  readonly expiresAtMs: Ms;
}

export interface TokenReport extends Omit<TokenMade, 'token'> {
  readonly zone: string | null;
  readonly state: 'open' | 'used' | 'expired';
  readonly usedBy: PeerId | null;
}

export interface RoleSet {
  readonly name: string;
  readonly peerId: PeerId;
  readonly role: Role;
  readonly was: Role;
  readonly zone: string;
  /** false: record and certificate said so already. */
  readonly changed: boolean;
  /** It led, and gave the lead away first. */
  readonly handedOver: boolean;
}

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
    /** Who signed the newest certificate that this node saw of it; null: it saw none. */
    readonly authority: string | null;
    /** Certified by the one that signs. */
    readonly followed: boolean;
  }[];
  /** Statements and revocations in the log that count for nothing. */
  readonly statementsIgnored: number;
}

export interface AuthorityRotated {
  readonly fingerprint: string;
  readonly was: string;
  /** Masters that have the new secret. */
  readonly heldBy: readonly string[];
  /** Masters that this node could not give it to; they ask for it when they are back. */
  readonly waiting: readonly string[];
  /** Join tokens that count no more. */
  readonly tokensEnded: number;
}

export interface AuthorityRetired {
  readonly fingerprint: string;
  readonly retired: readonly string[];
  /** Members that come back with a certificate of a retired one and ask for another. */
  readonly behind: readonly string[];
}

export interface Revoked {
  readonly name: string;
  readonly peerId: PeerId;
}

/** Who may be what in the cluster; only masters hold the key that decides it. */
export interface IdentityApi {
  createToken(asked: {
    role: Role;
    name: string | null;
    zone: string | null;
    ttlMs: Ms;
  }): Promise<TokenMade>;
  tokens(): Promise<TokenReport[]>;
  /**
   * Forgets the member and refuses its key from here on. `member` is its name or its peer id; a
   * name that several keys have had is refused, and they are named.
   */
  revoke(member: string, reason: string): Promise<Revoked>;
  /** Certifies a member in another role, in place. */
  setRole(name: string, role: Role, zone: string | null): Promise<RoleSet>;
  /** Which authorities count, and by which one each member is certified. */
  authorities(): AuthorityReport;
  /** Makes a new authority key; it signs from here on, and the former ones go on counting. */
  rotateAuthority(): Promise<AuthorityRotated>;
  /** Former keys count no more; refused while a member is certified by one, unless forced. */
  retireAuthority(force: boolean): Promise<AuthorityRetired>;
}

/** What a certificate must allow for a request to be answered. */
export type Need = 'nothing' | 'member' | 'leads' | 'master';

export type RequestHandler = (from: PeerId, body: Uint8Array) => Promise<Uint8Array> | Uint8Array;

export interface RequestServer {
  /** Registers the one handler of a request name, for peers whose certificate meets `need`. */
  serve(name: string, need: Need, answer: RequestHandler): void;
}
