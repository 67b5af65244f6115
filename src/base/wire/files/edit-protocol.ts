/**
 * The requests between the forwarder of an edit, the editor of its name, and the name's holders.
 */
import { z } from 'zod';
import { pinStatusSchema } from '../cluster/node-message.ts';
import { cid, peerId } from '../fields.ts';
import { patchSchema } from '../replication/block-patch.ts';
import { lostPathsMax } from '../replication/upkeep-message.ts';
import { editsMax, requestKeySchema, ticketSchema } from './edit-command.ts';
import { blocksSchema, editSchema, outcomeSchema } from './edit-message.ts';

export const takeRequest = 'take-edits';
export const prepareRequest = 'prepare';
export const endUploadRequest = 'end-upload';
export const standInsRequest = 'stand-ins';
export const turnRequest = 'name-turn';

const name = z.string().max(64);
const durationMs = z.number().min(0);

const attributedEditSchema = editSchema.extend({
  idempotency: requestKeySchema.nullable(),
  /** The id of the API token that the edit came with; null for a node's own token. */
  token: z.string().max(64).nullable(),
});
export type AttributedEdit = z.infer<typeof attributedEditSchema>;

/**
 * A forwarder passes edits to the editor. Each is refused unless it is proposed within its time.
 */
export const takeSchema = z.looseObject({
  name,
  ticket: ticketSchema,
  edits: z.array(z.object({ edit: attributedEditSchema, withinMs: durationMs })).max(editsMax),
});
export type Take = z.infer<typeof takeSchema>;

/**
 * null: the editor has not made the edit and never will, and the forwarder may pass it on again.
 */
export const takenSchema = z.looseObject({
  outcomes: z.array(outcomeSchema.nullable()).max(editsMax),
});
export type Taken = z.infer<typeof takenSchema>;

const upload = z.string().min(1).max(200);

/** Asks a holder to store a DAG on a lease. The holder fetches what `blocks` leave out. */
const prepareSchema = z.looseObject({
  cid,
  blocks: blocksSchema,
  /** Further blocks follow in another request, so the answer does not wait for the copy. */
  more: z.boolean().optional(),
  /** Damaged files and folders that the state inherits. It is stored without them if need be. */
  holes: z.array(cid).max(lostPathsMax).optional(),
  wantedBy: z.union([
    z.object({ name, index: z.int().min(1) }),
    z.object({ upload, forMs: durationMs }),
  ]),
});
export type Prepare = z.infer<typeof prepareSchema>;

export const patchesMax = 8;

/** On the wire, some blocks may be differences from those of the previous request. */
export const patchedSchema = prepareSchema.extend({
  patches: z
    .array(z.object({ cid, base: cid, patch: patchSchema }))
    .max(patchesMax)
    .optional(),
});
export type Patched = z.infer<typeof patchedSchema>;

export const preparedSchema = z.looseObject({
  /** null: the base of a patch is unknown, and nothing was stored. */
  copy: pinStatusSchema.nullable(),
  /** Without it, an editor of release 0.7 would send every request twice or whole. */
  takesPatches: z.boolean().optional(),
});
export type Prepared = z.infer<typeof preparedSchema>;

/** An upload no longer needs the copy that it has had prepared. */
export const endUploadSchema = z.looseObject({ cid, upload });
export type EndUpload = z.infer<typeof endUploadSchema>;

const peers = z.array(peerId).max(1000);

/** An editor asks the leader for more holders, because fewer than `needed` take its edit. */
export const standInsWantedSchema = z.looseObject({
  name,
  needed: z.int().min(1).max(100),
  /** The nodes on which the edit can't rely. */
  lacking: peers,
  /** The name's rule. The pin of its state may be shared, and have another. */
  on: z.array(z.string()),
});
export type StandInsWanted = z.infer<typeof standInsWantedSchema>;

/** All holders on which an edit may now rely. */
export const standInsAnswerSchema = z.looseObject({ peers });
export type StandInsAnswer = z.infer<typeof standInsAnswerSchema>;

/** Asks an editor to commit no edit of the name for a moment. */
export const turnWantedSchema = z.looseObject({
  name,
  id: z.string().min(1).max(200),
  /** Ends the turn with this id. */
  isOver: z.boolean(),
});
export type TurnWanted = z.infer<typeof turnWantedSchema>;

/** How long the turn lasts; 0 if there is none. */
export const turnGrantedSchema = z.looseObject({ forMs: durationMs });
export type TurnGranted = z.infer<typeof turnGrantedSchema>;
