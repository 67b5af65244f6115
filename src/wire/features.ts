/** The features that older releases can't handle, and the state version of each release. */
import { AgentError } from '../base/error.ts';
import { isOlder } from '../base/version-order.ts';

/** The state version with which the log records that every member has reached a release. */
const stateVersions = { '0.3': 1, '0.4': 2, '0.5': 3, '0.6': 4, '0.7': 5, '0.8': 6 } as const;
export type Release = keyof typeof stateVersions;
const releases = Object.keys(stateVersions) as Release[];

/** `what` starts the sentence of a refusal. Each comment says what an older release would do. */
const features = {
  // Remove the pins of a name.
  names: { release: '0.3', what: 'a name can be made' },
  // Ignore the rule.
  rules: { release: '0.3', what: 'a rule can be set' },
  // Count pins as copies whose blocks it can't read.
  'block-rows': { release: '0.3', what: 'small blocks become rows' },
  // Find nothing in packed pins.
  'search-packs': { release: '0.3', what: 'search results become packs' },
  // Not answer for its daemons over the mesh.
  'daemon-relay': { release: '0.3', what: 'daemons answer over the mesh' },
  // Hash every copy again.
  'block-links': { release: '0.4', what: 'a store drops its block lists' },
  // Stop applying the log.
  'shared-adds': { release: '0.4', what: 'adds share log entries' },
  // Find nothing in layered versions.
  'search-layers': { release: '0.4', what: 'a version is indexed by its difference' },
  // Still show the listings.
  'hidden-listings': { release: '0.4', what: 'listings can be turned off' },
  // Let each edit push a version out of the name's history.
  edits: { release: '0.4', what: 'a name can be edited' },
  // Remove a pin that a share holds, and write links to its logs.
  shares: { release: '0.4', what: 'a share can be made' },
  // Report the version on trial, and not the one that a rollback would restore.
  'fallback-reports': { release: '0.5', what: 'members report their trials' },
  // Change a name's copies without its row.
  'name-policies': { release: '0.5', what: 'a name has its own copies and rule' },
  // Store the pin without its kind.
  'pin-kinds': { release: '0.5', what: 'a pin has its kind stored' },
  // Refuse an allocation that the other members apply.
  'awaited-copies': { release: '0.5', what: 'an add gets its copies during a pause' },
  // Drop the copies that a running backup has yet to read.
  'backup-holds': { release: '0.5', what: 'a backup to a target can be made' },
  // Stop applying the log, and refuse the peer requests of an edit.
  'edit-entries': { release: '0.5', what: 'an edit takes one log entry' },
  // Ignore the quota and the age.
  'name-limits': { release: '0.5', what: 'a name can get a quota or an age' },
  // Refuse the edits of objects.
  s3: { release: '0.5', what: 'an S3 key can be made' },
  // Stop applying the log, and choose the holders of each state anew.
  'name-allocations': { release: '0.6', what: 'the leader places a name' },
  // Drop the tags, and make the folder again if it was deleted meanwhile.
  'folder-tags': { release: '0.6', what: 'a folder can be tagged' },
  // Refuse the request as malformed.
  'chain-renewal': { release: '0.6', what: 'a chain store can be renewed' },
  // Keep the policy when the name is made private.
  'bucket-policies': { release: '0.6', what: 'a bucket can get a policy' },
  // Answer for itself only on its own port.
  'member-relay': { release: '0.7', what: 'members answer over the mesh' },
  // Never take over the lock of a dead holder.
  locks: { release: '0.7', what: 'a lock can be taken' },
  // Spend the token at its first use, and ignore its rank.
  'token-terms': { release: '0.7', what: 'a join token can have several uses or a rank' },
  // Remove a machine without a word of the rotation, and with no way to postpone it.
  'removal-rotation': { release: '0.8', what: 'a removal rotates the network key' },
  // Answer a write before it has its copies, and be unable to accept a stop that makes writes fail.
  'awaited-writes': { release: '0.8', what: 'a write waits for its copies' },
} as const satisfies Record<string, { release: Release; what: string }>;
export type Feature = keyof typeof features;

export const releaseOfFeature = (feature: Feature): Release => features[feature].release;

export const stateVersionFor = (release: Release): number => stateVersions[release];

/** The releases that the log can record, newest first. State version 1 records nothing. */
export const recordedReleases: readonly Release[] = releases
  .filter((release) => stateVersions[release] > 1)
  .reverse();

/** The oldest release that applies a log of this state version; null if every release does. */
export const releaseNeededBy = (stateVersion: number): Release | null =>
  recordedReleases.find((release) => stateVersions[release] <= stateVersion) ?? null;

/** Whether a program of this version has the feature. */
export const supports = (version: string, feature: Feature): boolean =>
  !isOlder(version, releaseOfFeature(feature));

/**
 * Explains a member's `not-built`: an agent that has the feature registers its requests a moment
 * after it has joined the mesh. Returns null if the member may really be older.
 */
export function startingError(
  member: string,
  version: string | null,
  feature: Feature,
): AgentError | null {
  if (version === null || !supports(version, feature)) return null;
  return new AgentError('unavailable', `${member} does not answer (its agent is starting)`);
}

export function featureRefusal(feature: Feature, obstacle: string | null = null): AgentError {
  const { release, what } = features[feature];
  const cause = obstacle === null ? '' : `, but ${obstacle}`;
  return new AgentError(
    'conflict',
    `${what} once every member has been updated to release ${release} or later${cause}. ` +
      "See 'bellwether members'",
  );
}

/** Whether a log of this state version records that every member has the feature. */
export const isRecorded = (stateVersion: number, feature: Feature): boolean =>
  stateVersion >= stateVersionFor(releaseOfFeature(feature));
