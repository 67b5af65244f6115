/** What buckets need from the layers below. */
import type { CatalogWriter, PinDeps } from '../pins/api.ts';

export type S3Deps = CatalogWriter &
  Pick<PinDeps, 'add' | 'copiesDefault' | 'reads' | 'stores' | 'waitForCopies'>;
