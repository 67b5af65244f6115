/**
 * Derives the CA's state from the signed statements in the log: its keys, which of them are valid,
 * and which certificates are revoked. Every node replays the statements in log order from the
 * cluster's first key, so all reach the same state. The caller has verified each signature; this
 * file checks whether that key may make the statement at that point.
 */
import type { ClusterId, LogIndex, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';

export interface AuthorityKey {
  readonly x: string;
  /** The entry that introduced the key; null for the cluster's first key. */
  readonly sinceIndex: LogIndex | null;
  /** The entry that retired the key; null while it is valid. */
  readonly endIndex: LogIndex | null;
}

export interface LoggedAuthority {
  /** From the first to the newest, which signs. */
  readonly keys: readonly AuthorityKey[];
  /** Certificates of a peer below this generation don't count. */
  readonly floors: ReadonlyMap<PeerId, number>;
}

export type Statement =
  | { readonly kind: 'succession'; readonly iss: ClusterId; readonly to: string }
  | { readonly kind: 'retirement'; readonly iss: ClusterId; readonly keys: readonly string[] }
  | {
      readonly kind: 'revocation';
      readonly iss: ClusterId;
      readonly sub: PeerId;
      readonly floor: number;
    };

export const firstAuthority = (root: string): LoggedAuthority => ({
  keys: [{ x: root, sinceIndex: null, endIndex: null }],
  floors: new Map(),
});

const wrong = (why: string): AgentError => new AgentError('certificate-invalid', why);

/** The state after a statement signed by the key `by`. Throws if the statement is invalid. */
export function afterStatement(
  { keys, floors }: LoggedAuthority,
  statement: Statement,
  context: { readonly by: string; readonly clusterId: ClusterId; readonly atIndex: LogIndex },
): LoggedAuthority {
  const { by, clusterId, atIndex } = context;
  const head = keys.at(-1)?.x;
  if (statement.iss !== clusterId) throw wrong(`the ${statement.kind} is of another cluster`);
  if (statement.kind === 'revocation') {
    if (!keys.some(({ x, endIndex }) => x === by && endIndex === null))
      throw wrong('the revocation is signed by an unknown or retired CA key');
    const { sub, floor } = statement;
    return { keys, floors: new Map(floors).set(sub, Math.max(floor, floors.get(sub) ?? 0)) };
  }
  // Only the first successor of a key is valid: a second one is signed by a former key.
  if (by !== head) throw wrong(`the ${statement.kind} is not signed by the current CA key`);
  if (statement.kind === 'succession') {
    const { to } = statement;
    if (keys.some(({ x }) => x === to)) throw wrong('the succession names an earlier CA key');
    return { keys: [...keys, { x: to, sinceIndex: atIndex, endIndex: null }], floors };
  }
  if (statement.keys.includes(head)) throw wrong('the current CA key cannot retire itself');
  const ends = ({ x, endIndex }: AuthorityKey): boolean =>
    endIndex === null && statement.keys.includes(x);
  return { keys: keys.map((key) => (ends(key) ? { ...key, endIndex: atIndex } : key)), floors };
}
