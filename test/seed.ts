/** The seed and the size of randomized tests. Both are fixed unless the environment sets them. */
const { BELLWETHER_SEED, BELLWETHER_FUZZ } = process.env;

export const testSeed = Number(BELLWETHER_SEED ?? 1);

/** How many random inputs a test generates: `usual`, or BELLWETHER_FUZZ. */
export const fuzzInputs = (usual: number): number => Number(BELLWETHER_FUZZ ?? usual);
