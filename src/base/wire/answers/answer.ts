/**
 * The types of the answers, derived from their schemas. Import this file only with `import type`,
 * so that the schemas stay unloaded until /openapi.json is requested.
 */
import type { z } from 'zod';
import type * as components from './components.ts';
import type { DeepReadonly } from './parts.ts';

type Components = typeof components;

export type Answer<Name extends keyof Components> = DeepReadonly<z.infer<Components[Name]>>;
