/**
 * Large tables of cases run as a fixed sample in the gate. `.ci/long tables` runs the whole table of
 * every test file that imports this module.
 */
export const runsWholeTables = process.env.BELLWETHER_TABLES === 'whole';

/** The cases that run: all of them, or only those of the sample. */
export const sampleOf = <T>(
  cases: readonly T[],
  isInSample: (one: T, at: number) => boolean,
): T[] => cases.filter((one, at) => runsWholeTables || isInSample(one, at));
