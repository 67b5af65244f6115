/** The median, which one outlier does not move. */

/** The lower of two middle values, or 0 without values. */
export const medianOf = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
