/** The releases that work together, and the features that the older of them can't handle. */
import { isOlder } from '../version-order.ts';

/** The state version with which the log records that every member has reached a release. */
const stateVersions = { '0.7': 5, '0.8': 6 } as const;
export type Release = keyof typeof stateVersions;

/** Newest first. */
export const releases = Object.keys(stateVersions).reverse() as readonly Release[];

/** A member of an earlier release is refused. */
export const oldestRelease = '0.7' satisfies Release;

/** Each comment says what an older release would do. */
const features = {
  // Remove a machine without a word of the rotation, and with no way to postpone it.
  'removal-rotation': '0.8',
  // Answer a write before it has its copies, and be unable to accept a stop that makes writes fail.
  'awaited-writes': '0.8',
  // Be unable to reach a daemon that answers only the agent's user.
  'closed-daemons': '0.8',
} as const satisfies Record<string, Release>;
export type Feature = keyof typeof features;

export const releaseOfFeature = (feature: Feature): Release => features[feature];

export const stateVersionFor = (release: Release): number => stateVersions[release];

/** The oldest release that may join a cluster whose log has this state version. */
export const releaseNeededBy = (stateVersion: number): Release =>
  releases.find((release) => stateVersions[release] <= stateVersion) ?? oldestRelease;

/** Whether a program of this version has the feature. */
export const supports = (version: string, feature: Feature): boolean =>
  !isOlder(version, releaseOfFeature(feature));

/** Whether a member of this version is refused. null stands for a version that is not known. */
export const isTooOld = (version: string | null): boolean =>
  version !== null && isOlder(version, oldestRelease);

/** What the operator of such a member must do. */
export const upgradeAdvice =
  `upgrade node by node to ${oldestRelease}.0 first, ` +
  'or stop all nodes and upgrade them together';
