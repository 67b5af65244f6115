/** What the operations on names need, beyond what those on pins do. */
import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { IdentityApi } from '#cluster/trust/api.ts';
import type { Handlers } from '#replication/drivers/driver.ts';
import type { CatalogWriter, PinDeps } from '../pins/api.ts';
import type { EditCalls, EditView } from './edit/api.ts';

/** The parts of a node that the step machine of edits needs besides the catalog and the blocks. */
export interface EditPorts {
  readonly clock: Clock;
  readonly view: Omit<EditView, 'copiesDefault' | 'wallMs'>;
  readonly calls: Omit<Handlers<EditCalls>, 'query' | 'propose' | 'tree.apply' | 'tree.holes'>;
  readonly onFailure: (text: string, error: unknown) => void;
}

export type PolicyDeps = CatalogWriter & Pick<PinDeps, 'copiesDefault'>;

export interface NameDeps extends PinDeps {
  readonly role: Role;
  /** null until this node has joined. */
  peerId(): PeerId | null;
  /** Throws `unavailable` before this node has joined. */
  editPorts(): EditPorts;
  identity(): Pick<IdentityApi, 'vault'>;
}
