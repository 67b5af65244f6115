/** Forecasts when a node's store is full, from the history of its stored bytes. */
import type { Ms } from '../base/brand.ts';
import type { Point } from './api.ts';

/** A shorter history says nothing about growth. */
const spanMsMin: Ms = 600_000;
/** A later date is no forecast. */
const horizonMs: Ms = 10 * 365 * 86_400_000;

/** The slope of the least-squares line, in bytes a millisecond; null if the history is short. */
export function growthOf(points: readonly Point[]): number | null {
  const [firstMs = 0] = points[0] ?? [];
  const [lastMs = 0] = points.at(-1) ?? [];
  if (lastMs - firstMs < spanMsMin) return null;
  const meanOf = (of: (point: Point) => number): number =>
    points.reduce((sum, point) => sum + of(point), 0) / points.length;
  const meanMs = meanOf(([atMs]) => atMs);
  const meanBytes = meanOf(([, bytes]) => bytes);
  const covariance = meanOf(([atMs, bytes]) => (atMs - meanMs) * (bytes - meanBytes));
  return covariance / meanOf(([atMs]) => (atMs - meanMs) ** 2);
}

/** null if the store does not grow, or lasts for more than ten years. */
export function fullInMsOf(bytesFree: number, growth: number | null): Ms | null {
  if (bytesFree === 0) return 0;
  if (growth === null || growth <= 0) return null;
  return bytesFree / growth <= horizonMs ? Math.round(bytesFree / growth) : null;
}
