/**
 * What the layers above ask of the gate for features, `fleet/operations/update/feature-gate.ts`.
 */
import type { Feature } from '#base/wire/releases.ts';

export interface Features {
  /**
   * Whether every member can handle the feature. A true answer is committed in the log. It is
   * final, and later calls answer from memory.
   */
  has(feature: Feature): Promise<boolean>;
}
