/** How long after a move a name may serve the files of its previous version. */
import type { Ms } from '../../brand.ts';

export const previousFilesDaysMax = 30;
export const previousFilesMsMax: Ms = previousFilesDaysMax * 24 * 3_600_000;
