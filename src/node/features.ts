/** What the layers above ask of the gate for features, `operations/update/feature-gate.ts`. */
import type { Feature } from '../wire/features.ts';

export interface Features {
  /**
   * Whether every member can handle the feature. For a feature of release 0.4 or later, a true
   * answer is committed in the log. It is final, and later calls answer from memory.
   */
  has(feature: Feature): Promise<boolean>;
  /**
   * Like `has`, but throws `conflict` with the obstacle, or the error that the log gave. It throws
   * `ifUnknown` if no member is known to be older, but some have not been heard yet.
   */
  require(feature: Feature, ifUnknown?: 'conflict' | 'unavailable'): Promise<void>;
}
