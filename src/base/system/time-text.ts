/** Formats a wall time as the answers and events show it: RFC 3339 in UTC. */
import type { Ms } from '../brand.ts';

export const timeText = (wallMs: Ms): string => new Date(wallMs).toISOString();
