/** How a bucket's policy and the settings `public` and `listing` affect each other. */
import type { BucketPolicy, NameSettings } from '#cluster/catalog/names/names.ts';

export type WantedPolicy = Pick<BucketPolicy, 'document' | 'actions'>;

export interface WantedAccess {
  readonly public?: boolean | undefined;
  readonly listing?: boolean | undefined;
  /** null deletes the policy. */
  readonly bucketPolicy?: WantedPolicy | null | undefined;
}

function withPolicy(old: NameSettings, wanted: WantedPolicy): NameSettings {
  if (old.public) {
    const unchanged = { madePublic: false, hidListing: false };
    return { ...old, bucketPolicy: { ...unchanged, ...old.bucketPolicy, ...wanted } };
  }
  const bucketPolicy = { ...wanted, madePublic: true, hidListing: old.listing };
  return { ...old, public: true, listing: false, bucketPolicy };
}

/** A name that stays public gets no listings back, since that would show more than before. */
function withoutPolicy({ bucketPolicy, ...rest }: NameSettings): NameSettings {
  if (!bucketPolicy?.madePublic) return rest;
  return { ...rest, public: false, listing: rest.listing || bucketPolicy.hidListing };
}

/**
 * The settings after the wanted change of the policy. The caller then sets `public` and `listing`.
 */
export function withPolicyChange(old: NameSettings, wanted: WantedAccess): NameSettings {
  if (wanted.bucketPolicy === null || wanted.public === false) return withoutPolicy(old);
  if (wanted.bucketPolicy !== undefined) return withPolicy(old, wanted.bucketPolicy);
  if (old.bucketPolicy === undefined) return old;
  const madePublic = old.bucketPolicy.madePublic && wanted.public === undefined;
  const hidListing = old.bucketPolicy.hidListing && wanted.listing === undefined;
  return { ...old, bucketPolicy: { ...old.bucketPolicy, madePublic, hidListing } };
}
