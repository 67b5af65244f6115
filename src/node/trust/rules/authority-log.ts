/**
 * Where the signed statements of the log lead: which keys the authority had, which of them count,
 * and which certificates were revoked. Every node goes through them from the cluster's first key
 * on, in the log's order, so all come to the same end. That a statement is signed by the key it
 * names was checked before; here it is judged whether that key may say so at this place.
 */
import type { ClusterId, LogIndex, PeerId } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';

export interface AuthorityKey {
  readonly x: string;
  /** Where the log brought it; null: it was there from the beginning. */
  readonly sinceIndex: LogIndex | null;
  /** Where the log retired it; null: it counts. */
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

/** What holds after this statement of the key `by`; throws why it counts for nothing. */
export function afterStatement(
  { keys, floors }: LoggedAuthority,
  statement: Statement,
  place: { readonly by: string; readonly clusterId: ClusterId; readonly atIndex: LogIndex },
): LoggedAuthority {
  const { by, clusterId, atIndex } = place;
  const head = keys.at(-1)?.x;
  if (statement.iss !== clusterId) throw wrong(`the ${statement.kind} is of another cluster`);
  if (statement.kind === 'revocation') {
    if (!keys.some(({ x, endIndex }) => x === by && endIndex === null))
      throw wrong('the revocation is signed by a key that does not count');
    const { sub, floor } = statement;
    return { keys, floors: new Map(floors).set(sub, Math.max(floor, floors.get(sub) ?? 0)) };
  }
  // The first successor of the newest key counts: a second one comes from a former key.
  if (by !== head) throw wrong(`the ${statement.kind} is not signed by the newest authority`);
  if (statement.kind === 'succession') {
    const { to } = statement;
    if (keys.some(({ x }) => x === to)) throw wrong('the succession leads back');
    return { keys: [...keys, { x: to, sinceIndex: atIndex, endIndex: null }], floors };
  }
  if (statement.keys.includes(head)) throw wrong('the newest authority retires itself');
  const ends = ({ x, endIndex }: AuthorityKey): boolean =>
    endIndex === null && statement.keys.includes(x);
  return { keys: keys.map((key) => (ends(key) ? { ...key, endIndex: atIndex } : key)), floors };
}
