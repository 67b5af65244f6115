/** The reserved row with the rules by which browsers may call a bucket from other origins. */
import { z } from 'zod';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

const texts = z.array(z.string());

const corsRuleSchema = z.object({
  id: z.string().nullable(),
  /** An origin and a header may have one `*`. */
  origins: texts,
  methods: texts,
  headers: texts,
  exposed: texts,
  maxAgeSeconds: z.int().nullable(),
});
export type CorsRule = z.infer<typeof corsRuleSchema>;

/** By the bucket's name. The row goes with the name. */
export const corsRows = defineRow(
  `${reservedPrefix}name-cors/`,
  z.object({ rules: z.array(corsRuleSchema) }),
);
