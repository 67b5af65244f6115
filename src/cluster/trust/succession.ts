/**
 * Signs and verifies the statements by which one CA key succeeds another. The old key signs its
 * successor, which proves possession of its own secret. The newest key retires former ones. The log
 * orders these statements, and `rules/authority-log.ts` decides their effect.
 */
import type { ClusterId, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import {
  chainMax,
  type Possession,
  possessionSchema,
  type Retirement,
  type RevocationClaims,
  retirementSchema,
  revocationSchema,
  type Succession,
  successionSchema,
} from '#base/wire/trust/authority-statement.ts';
import { decodeStatement } from '#base/wire/trust/certificate.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import type { LoggedStatement } from '../catalog/members/query-identity.ts';
import {
  afterStatement,
  firstAuthority,
  type LoggedAuthority,
  type Statement,
} from './rules/authority-log.ts';
import type { OfferedKey } from './rules/known-keys.ts';
import { createVerifier, signStatement, statementKindOf } from './signatures.ts';

const stamp = (clusterId: ClusterId, wallMs: Ms) =>
  ({ v: 1, iss: clusterId, iat: Math.floor(wallMs / 1000) }) as const;

export async function signSuccession(
  clusterId: ClusterId,
  pairs: { readonly from: AuthorityPair; readonly to: AuthorityPair },
  wallMs: Ms,
): Promise<string> {
  const link = { ...stamp(clusterId, wallMs), from: pairs.from.x, to: pairs.to.x };
  const proof = await signStatement(pairs.to, 'possession', link satisfies Possession);
  return signStatement(pairs.from, 'succession', { ...link, proof } satisfies Succession);
}

export const signRetirement = (
  clusterId: ClusterId,
  by: AuthorityPair,
  keys: readonly string[],
  wallMs: Ms,
): Promise<string> => {
  const retirement = { ...stamp(clusterId, wallMs), keys: [...keys] } satisfies Retirement;
  return signStatement(by, 'retirement', retirement);
};

export const signRevocation = (
  clusterId: ClusterId,
  by: AuthorityPair,
  what: Pick<RevocationClaims, 'sub' | 'floor' | 'reason'>,
  wallMs: Ms,
): Promise<string> => {
  const { sub, floor, reason } = what;
  const revocation = { ...stamp(clusterId, wallMs), sub, floor, reason } satisfies RevocationClaims;
  return signStatement(by, 'revocation', revocation);
};

const wrong = (why: string): AgentError => new AgentError('certificate-invalid', why);

/** Verifies a succession signed by one of `keys`, and the successor's proof. Throws if invalid. */
export async function readSuccession(
  clusterId: ClusterId,
  keys: readonly string[],
  text: string,
): Promise<Succession> {
  const { payload, by } = await (await createVerifier(keys)).verify('succession', text);
  const link = decodeStatement('succession', successionSchema, payload);
  if (link.iss !== clusterId) throw wrong('the succession is of another cluster');
  if (link.from !== by) throw wrong('the succession is not signed by the key that it follows');
  const possession = await (await createVerifier([link.to])).verify('possession', link.proof);
  const proof = decodeStatement('possession', possessionSchema, possession.payload);
  if (proof.iss !== clusterId || proof.from !== link.from || proof.to !== link.to)
    throw wrong('the proof of the succession is for another one');
  return link;
}

/** The CA's state according to the log. */
export interface Followed extends LoggedAuthority {
  /** The valid successions and retirements, in order. */
  readonly chain: readonly string[];
  /** The index of the first valid statement. From there on nothing unsigned is valid. */
  readonly signedSince: LogIndex | null;
  /** The number of invalid statements that claim to be of this cluster. */
  readonly ignored: number;
}

interface Signed {
  readonly by: string;
  readonly claims: Statement;
}

/** Reads the issuer without verifying. A restored log holds statements of the old cluster. */
function claimsCluster(text: string, clusterId: ClusterId): boolean {
  try {
    const body: unknown = JSON.parse(
      Buffer.from(text.split('.')[1] ?? '', 'base64url').toString('utf8'),
    );
    return typeof body === 'object' && body !== null && 'iss' in body && body.iss === clusterId;
  } catch (thrown) {
    if (thrown instanceof SyntaxError) return true;
    throw thrown;
  }
}

export interface Follower {
  /** Takes all statements of the log so far and verifies the new ones. Calls must not overlap. */
  follow(statements: readonly LoggedStatement[]): Promise<Followed>;
}

export function createFollower(clusterId: ClusterId, root: string): Follower {
  let state = firstAuthority(root);
  let chain: string[] = [];
  let signedSince: LogIndex | null = null;
  let ignored = 0;
  let seen: string[] = [];

  function begin(): void {
    state = firstAuthority(root);
    [chain, seen] = [[], []];
    [signedSince, ignored] = [null, 0];
  }

  /**
   * Accepts a signature of any key in the chain. The rules decide whether that key had the right.
   */
  async function read({ kind, statement }: LoggedStatement): Promise<Signed> {
    const known = state.keys.map(({ x }) => x);
    if (kind === 'succession') {
      const link = await readSuccession(clusterId, known, statement);
      return { by: link.from, claims: { ...link, kind } };
    }
    const { payload, by } = await (await createVerifier(known)).verify(kind, statement);
    if (kind === 'retirement')
      return { by, claims: { ...decodeStatement(kind, retirementSchema, payload), kind } };
    return { by, claims: { ...decodeStatement(kind, revocationSchema, payload), kind } };
  }

  async function take(one: LoggedStatement): Promise<void> {
    const { by, claims } = await read(one);
    state = afterStatement(state, claims, { by, clusterId, atIndex: one.atIndex });
    if (one.kind !== 'revocation') chain.push(one.statement);
  }

  async function follow(statements: readonly LoggedStatement[]): Promise<Followed> {
    // Another log, after a restore or another epoch.
    if (!seen.every((text, i) => statements[i]?.statement === text)) begin();
    for (const one of statements.slice(seen.length)) {
      try {
        await take(one);
        signedSince ??= one.atIndex;
      } catch (thrown) {
        // Any leader can write to the log, so a statement that the CA didn't sign is ignored.
        if (!(thrown instanceof AgentError)) throw thrown;
        if (claimsCluster(one.statement, clusterId)) ignored += 1;
      }
      seen.push(one.statement);
    }
    return { ...state, chain: chain.slice(-chainMax), signedSince, ignored };
  }

  return { follow };
}

export interface OfferedLink extends OfferedKey {
  readonly to: string;
}

export interface Offered {
  /** The keys that descend from the known ones, each with its predecessor. */
  readonly links: readonly OfferedLink[];
  readonly retired: ReadonlySet<string>;
}

/** What a peer's chain proves, starting from the `known` keys. Invalid links are skipped. */
export async function followOffer(
  clusterId: ClusterId,
  known: readonly string[],
  texts: readonly string[],
): Promise<Offered> {
  const keys = [...known];
  const links: OfferedLink[] = [];
  const retired = new Set<string>();
  for (const text of texts)
    try {
      if (statementKindOf(text) === 'retirement') {
        const { payload } = await (await createVerifier(keys)).verify('retirement', text);
        const { iss, keys: ended } = decodeStatement('retirement', retirementSchema, payload);
        if (iss === clusterId) for (const x of ended) retired.add(x);
        continue;
      }
      const { from, to } = await readSuccession(clusterId, keys, text);
      if (keys.includes(to)) continue;
      keys.push(to);
      links.push({ from, to, text });
    } catch (thrown) {
      if (!(thrown instanceof AgentError)) throw thrown;
    }
  return { links, retired };
}
