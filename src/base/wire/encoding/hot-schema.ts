/** Compiles a schema once it has been used often. That takes up to 30 ms, so most never are. */
import { z } from 'zod';

export const usesMin = 200;
const known = new WeakMap<z.ZodType, { uses: number; fastest: z.ZodType }>();

/** Returns a schema with the same results. */
export function hot<S extends z.ZodType>(schema: S): S {
  const use = known.get(schema) ?? { uses: 0, fastest: schema };
  if (use.uses === 0) known.set(schema, use);
  use.uses += 1;
  if (use.uses === usesMin) use.fastest = z.compile(schema);
  return use.fastest as S;
}
