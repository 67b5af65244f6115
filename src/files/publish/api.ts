/** What public content and share links need from the layers below. */
import type { CatalogWriter, PinDeps } from '../pins/api.ts';

export type PublishDeps = CatalogWriter & Pick<PinDeps, 'reads'>;
