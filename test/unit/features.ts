/** A gate for tests, which stands for a cluster whose oldest member runs `version`. */

import type { Features } from '../../src/node/features.ts';
import { featureRefusal, supports } from '../../src/wire/features.ts';

export const featuresOf = (version: string): Features => ({
  has: async (feature) => supports(version, feature),
  require: async (feature) => {
    if (!supports(version, feature)) throw featureRefusal(feature, `a member runs ${version}`);
  },
});

export const allFeatures: Features = { has: async () => true, require: async () => {} };
