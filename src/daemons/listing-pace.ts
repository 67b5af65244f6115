/**
 * Listing all pins costs a daemon and the agent time in proportion to their number. Resting that
 * much longer afterwards keeps the cost of a resting fleet the same at any size.
 */
import type { Ms } from '#base/brand.ts';

const restMsPerPin: Ms = 30;

/** How long a listing of so many pins serves, while nothing is known to have changed. */
export const restAfterListing = (pins: number): Ms => pins * restMsPerPin;
