/** The order in which all nodes choose the editor of a name among its holders. */
import type { PeerId } from '#base/brand.ts';

/** The leader comes first, because it commits without an extra round trip. */
export const inEditorOrder = (holders: readonly PeerId[], leader: PeerId | null): PeerId[] =>
  holders.toSorted((a, b) => Number(b === leader) - Number(a === leader));
