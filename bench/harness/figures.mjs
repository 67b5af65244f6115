// What every comparison does with its numbers: quantiles, rounding, and the rows of its table.
export const rounded = (value, digits = 1) =>
  value === null ? null : Math.round(value * 10 ** digits) / 10 ** digits;

/** The smallest value that so large a share of them does not exceed (nearest rank). */
export function quantile(values, share) {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? null;
}

export const median = (values) => quantile(values, 0.5);

/** One line of the table; `ratio` is ours divided by the peer's. */
export function row({ what, unit, ours, peer = null, peerName = null, digits = 1 }) {
  const ratio = ours === null || peer === null || peer === 0 ? null : rounded(ours / peer, 3);
  return { what, unit, ours: rounded(ours, digits), peer: rounded(peer, digits), peerName, ratio };
}

/** A line from pairs `[ours, theirs]`. Its ratio is the median of the pairs' own ratios. */
export function pairedRow({ pairs, ...line }) {
  const ours = median(pairs.map(([own]) => own));
  const peer = median(pairs.map(([, other]) => other));
  const ratio = rounded(median(pairs.map(([own, other]) => own / other)), 3);
  return { ...row({ ...line, ours, peer }), ratio };
}
