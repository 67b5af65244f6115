/**
 * The reserved rows of edits. `$bw/edit-fence` has the bounds that the command `edit.fence` raises.
 * `$bw/edit/SINCE/ID` says what has become of the edits of a ticket, until the fence passes it.
 */
import type { CidText, LogIndex } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Ticket } from '#base/wire/files/edit-command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';

export interface Fence {
  readonly leases: LogIndex;
  readonly tickets: LogIndex;
}

export const noFence: Fence = { leases: 0, tickets: 0 };

/** Refuses every edit that has read its name before this entry. Its editor tries again. */
export const fenceOfAll: SimpleCommand = {
  type: 'edit.fence',
  leases: Number.MAX_SAFE_INTEGER,
  tickets: 0,
};

/** What an edit has made of its name. */
export interface Made {
  readonly cid: CidText;
  readonly version: LogIndex;
  /** False if the name had this state already. */
  readonly moved: boolean;
}

export interface TicketRecord {
  readonly made: readonly (Made & { readonly places: readonly number[] })[];
  /** The forwarder has given up the other edits. */
  readonly isSettled: boolean;
}

export const unusedTicket: TicketRecord = { made: [], isSettled: false };

export const fenceRow = defineRow(`${reservedPrefix}edit-fence`, anyValue<Fence>());
export const ticketRows = defineRow(`${reservedPrefix}edit/`, anyValue<TicketRecord>());

const indexDigits = 16;

/** The rows sort by `since`. */
export const ticketRowId = ({ id, since }: Ticket): string =>
  `${String(since).padStart(indexDigits, '0')}/${id}`;

export const sinceOf = (rowId: string): LogIndex => Number(rowId.slice(0, indexDigits));

/** Whether the edit at this place of the ticket may still take effect. */
export const isOpen = ({ made, isSettled }: TicketRecord, place: number): boolean =>
  !isSettled && made.every(({ places }) => !places.includes(place));

type ReadValue = (at: {
  index: typeof apiTokenRows.index;
  key: string;
}) => { revokedAtMs?: unknown } | null;

/** The editor and the catalog must agree on this, or the editor would repeat a refused entry. */
export function isTokenRevoked(id: string, read: ReadValue): boolean {
  const token = read({ index: apiTokenRows.index, key: apiTokenRows.prefix + id });
  return typeof token?.revokedAtMs === 'number';
}
