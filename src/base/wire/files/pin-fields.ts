/** The fields that users give to a pin, with their limits. They are the same at every API. */
import { z } from 'zod';
import { prefixOf } from '../reserved-keys.ts';
import { isPackPin } from './pin-kind.ts';
import { ruleSchema } from './pin-rule.ts';

/** Three thousand years; far beyond them there are no dates. */
const expiresInMsMax = 1e14;
const takesTime = 'It takes a time such as 2030-01-31T12:00:00Z, or null';

/** The most labels of a pin, and the most characters of each text. */
export const pinLimits = { name: 512, labels: 64, labelKey: 63, labelValue: 255 } as const;

/** A CID in any form that `cidOf` takes; a gateway URL can be long. */
export const cidField = z.string().min(1).max(2048);

export const pinName = z
  .string()
  .max(pinLimits.name)
  .refine(
    (name) => !isPackPin({ name }),
    `Names that begin with ${prefixOf('pack')} are reserved for the agents`,
  );

/** The most copies that a pin can ask for. Towards ipfs-cluster it stands for "every peer". */
export const copiesMax = 100;
const copies = z.int().min(1).max(copiesMax);
export const expiresInMs = z.int().min(1).max(expiresInMsMax);

/** A field that is left out keeps its value in an existing pin. */
export const pinFieldsSchema = z.strictObject({
  name: pinName.optional(),
  min: copies.optional(),
  max: copies.optional(),
  /** Node names and tags (`KEY=VALUE`) that the copies are limited to; empty for any node. */
  on: ruleSchema.optional(),
  /** In place of `max`: a copy on every node that may hold it. */
  everywhere: z.boolean().optional(),
  labels: z
    .record(z.string().max(pinLimits.labelKey), z.string().max(pinLimits.labelValue))
    .refine(
      (labels) => Object.keys(labels).length <= pinLimits.labels,
      `It takes ${pinLimits.labels} at most`,
    )
    .optional(),
  /** RFC 3339; null for a pin that never expires. */
  expiresAt: z.iso.datetime({ offset: true, error: takesTime }).nullable().optional(),
  /** An alternative to `expiresAt` that does not depend on the caller's clock. */
  expiresInMs: expiresInMs.optional(),
});
export type PinFields = z.infer<typeof pinFieldsSchema>;
