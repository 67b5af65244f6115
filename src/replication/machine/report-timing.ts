/** How often nodes report to the leader, and how long a report and its answer are valid. */
import type { Ms } from '#base/brand.ts';

const reportMsUsual: Ms = 2000;
/** Up to this many members report at the usual rate. More members share the same total rate. */
const membersUsual = 10;
/** Two lost reports make a node suspect. */
export const suspectReports = 2.25;
/** Three make it failed. */
export const failedReports = 3.25;

/** The pause between two reports of a node, so that the leader's work does not grow with them. */
export const reportPeriodMs = (members: number): Ms =>
  reportMsUsual * Math.max(1, members / membersUsual);

/**
 * After this long without a report, a node counts as failed and the leader's last answer expires.
 */
export const reportLastsMs = (members: number): Ms => failedReports * reportPeriodMs(members);

/**
 * When the nodes first report to a new leader, in periods. The members learn of it before that, and
 * it plans without waiting for the leechers.
 */
const holdersWindow = { from: 0.125, to: 0.5 };
const leechersWindow = { from: 0.5, to: 1.5 };

/**
 * The delay of the first report to a new leader, with `chance` from 0 to 1. Most nodes have no link
 * to it, and all their handshakes at once would overload it while it settles.
 */
export function firstReportMs(members: number, chance: number, holdsContent: boolean): Ms {
  const { from, to } = holdsContent ? holdersWindow : leechersWindow;
  return (reportPeriodMs(members) - reportMsUsual) * (from + chance * (to - from));
}
