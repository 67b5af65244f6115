/** Forecasts when a node's store is full, from the history of its stored bytes. */
import type { Ms } from '#base/brand.ts';
import type { Point } from './api.ts';

/** A shorter history says nothing about growth. */
const spanMsMin: Ms = 600_000;
/** No forecast is given beyond this horizon. */
const horizonMs: Ms = 10 * 365 * 86_400_000;
/** One add or one collection shows in at most two of this many parts of the history. */
const parts = 5;
/** A slope that is this many times the usual pace comes from such a single step. */
const stepFactor = 4;

/** The slope of the least-squares line. */
function slopeOf(points: readonly Point[]): number {
  const meanOf = (of: (point: Point) => number): number =>
    points.reduce((sum, point) => sum + of(point), 0) / points.length;
  const meanMs = meanOf(([atMs]) => atMs);
  const meanBytes = meanOf(([, bytes]) => bytes);
  const covariance = meanOf(([atMs, bytes]) => (atMs - meanMs) * (bytes - meanBytes));
  return covariance / meanOf(([atMs]) => (atMs - meanMs) ** 2);
}

/** The median pace of the history's parts. */
function usualPaceOf(points: readonly Point[]): number {
  const borderOf = (part: number): number => Math.round((part * (points.length - 1)) / parts);
  const paces = Array.from({ length: parts }, (_, part) => {
    const [fromMs = 0, from = 0] = points[borderOf(part)] ?? [];
    const [toMs = 0, to = 0] = points[borderOf(part + 1)] ?? [];
    return (to - from) / (toMs - fromMs);
  });
  return paces.sort((a, b) => a - b)[Math.floor(parts / 2)] ?? 0;
}

/** The lasting growth, in bytes a millisecond; null if the history is short. */
export function growthOf(points: readonly Point[]): number | null {
  const [firstMs = 0] = points[0] ?? [];
  const [lastMs = 0] = points.at(-1) ?? [];
  if (lastMs - firstMs < spanMsMin || points.length <= parts) return null;
  const slope = slopeOf(points);
  const usual = usualPaceOf(points);
  return Math.abs(slope) > stepFactor * Math.abs(usual) ? usual : slope;
}

/** null if the store does not grow, or lasts for more than ten years. */
export function fullInMsOf(bytesFree: number, growth: number | null): Ms | null {
  if (bytesFree === 0) return 0;
  if (growth === null || growth <= 0) return null;
  return bytesFree / growth <= horizonMs ? Math.round(bytesFree / growth) : null;
}
