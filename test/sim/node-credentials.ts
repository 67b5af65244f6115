/**
 * One simulated machine's credentials, evaluated by the agent's rules (`src/cluster/trust/rules/`).
 * A signature is just the name of the signing key, because real signatures would cost more than the
 * rest of the simulation.
 */
import { present } from '#base/assert.ts';
import type { ClusterId, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { type Claims, datedFrom, memberOf } from '#base/wire/trust/certificate.ts';
import {
  afterStatement,
  firstAuthority,
  type Statement,
} from '#cluster/trust/rules/authority-log.ts';
import {
  type CertificatePolicy,
  createCertificatePolicy,
  type Shown,
} from '#cluster/trust/rules/certificate-policy.ts';
import {
  acceptedKeys,
  type KnownKeys,
  keyCounts,
  keyOrder,
  withLogged,
} from '#cluster/trust/rules/known-keys.ts';
import { endsSoon, isOutdated, nextClaims } from '#cluster/trust/rules/renewal.ts';
import type { CertificatesAt } from './logged-certificates.ts';

interface Signed<T> {
  readonly by: string;
  readonly payload: T;
}

export const sign = (by: string, payload: object): string => JSON.stringify({ by, payload });
export const read = <T>(text: string): Signed<T> => JSON.parse(text);

/** What nodes show each other. */
export interface Hello {
  readonly certificate: string;
  /** The successions that lead to the newest CA key. */
  readonly chain: readonly string[];
}

export interface NodeCredentials extends Pick<CertificatePolicy, 'own' | 'judge'> {
  /** CA secret keys, including successors that are not in the log yet. */
  readonly secrets: Set<string>;
  /** The key that signs by the log, if its secret is here; null: this node certifies nobody. */
  signer(): string | null;
  /** false: a peer has shown that another key follows the one that signs here. */
  isSignerNewest(): boolean;
  /** Keys that count, oldest first. */
  accepted(): string[];
  hello(): Hello;
  /** A new process knows what is in the folder, and nobody yet. */
  restart(): void;
  /** Adopts the state in the log. Returns true if that gave this node a new certificate. */
  follow(logged: CertificatesAt): boolean;
  /** Throws why what the peer shows does not count. */
  meet(peer: PeerId, hello: Hello): void;
  isDue(): boolean;
  /** The next certificate of a member that shows this one. */
  certify(peer: PeerId, certificate: string, record: Certificate): string;
  /** Accepts the hello, unless it is signed by an older CA key. */
  take(hello: Hello): void;
}

export interface CredentialsDeps {
  readonly self: PeerId;
  readonly clusterId: ClusterId;
  readonly wallMs: () => Ms;
  /** Whether this node's log lists the peer as a member. */
  readonly isMember: (peer: PeerId) => boolean;
  /** The cluster's first CA key. */
  readonly root: string;
  readonly certificate: string;
}

export function createNodeCredentials(deps: CredentialsDeps): NodeCredentials {
  const { self, clusterId, wallMs, root, isMember } = deps;
  const secrets = new Set<string>();
  let keys: KnownKeys = { root, logged: [], trusted: [root], offered: new Map() };
  let chain: string[] = [];
  const order = keyOrder(
    () => keys,
    (x) => x,
  );

  function shown(text: string): Shown {
    const { by, payload } = read<Claims>(text);
    if (order.place(by) >= 0) return { text, by, claims: payload, member: memberOf(payload) };
    throw new AgentError('certificate-invalid', `${by} is an authority that nobody knows here`);
  }
  const policyWith = (own: Shown): CertificatePolicy =>
    createCertificatePolicy({ self, clusterId, wallMs, isMember, keys: order, own });
  let judge = policyWith(shown(deps.certificate));

  /** Keys that follow from those that count here, by their own signature. */
  function offer(texts: readonly string[]): void {
    for (const text of texts) {
      const { by: from, payload } = read<{ readonly to?: string }>(text);
      if (payload.to === undefined || !keyCounts(keys, from) || order.place(payload.to) >= 0)
        continue;
      keys = { ...keys, offered: new Map(keys.offered).set(payload.to, { from, text }) };
    }
  }

  function followStatements(statements: CertificatesAt['statements']): void {
    let log = firstAuthority(root);
    chain = [];
    for (const { kind, statement, atIndex } of statements) {
      const { by, payload } = read<Statement>(statement);
      log = afterStatement(log, payload, { by, clusterId, atIndex });
      if (kind !== 'revocation') chain.push(statement);
    }
    keys = withLogged(keys, log.keys);
    judge.setFloors(log.floors);
  }

  const signer = (): string | null => {
    const x = order.signer();
    return secrets.has(x) && judge.own().member.role === 'master' ? x : null;
  };

  return {
    secrets,
    signer,
    own: () => judge.own(),
    judge: (peer) => judge.judge(peer),
    isSignerNewest: () => order.signer() === order.newest(),
    accepted: () => acceptedKeys(keys),
    hello: () => ({ certificate: judge.own().text, chain }),
    restart: () => {
      judge = policyWith(judge.own());
    },
    follow: ({ statements, certificates }) => {
      followStatements(statements);
      judge.setIssued(
        certificates.map(({ peer, certificate, atIndex }) => {
          return { peer, atIndex, found: shown(certificate) };
        }),
      );
      const made = judge.issued(self);
      if (made === null || !judge.isNewer(made, judge.own())) return false;
      judge.setOwn(made);
      return true;
    },
    meet: (peer, hello) => {
      offer(hello.chain);
      judge.learn(peer, shown(hello.certificate));
    },
    isDue: () => endsSoon(judge.own().claims, wallMs()) || isOutdated(judge, order),
    certify: (peer, certificate, record) => {
      const examined = judge.examine(peer, shown(certificate));
      const claims = nextClaims(examined, record, judge.issued(peer)?.claims.gen ?? 1);
      return sign(present(signer(), 'the secret'), datedFrom(claims, wallMs()));
    },
    take: (hello) => {
      offer(hello.chain);
      const next = shown(hello.certificate);
      if (order.place(next.by) >= order.place(judge.own().by)) judge.setOwn(next);
    },
  };
}
