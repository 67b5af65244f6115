/** What the agent's side of backups needs from the layers below. */
import type { CatalogWriter, PinDeps } from '../pins/api.ts';

export type BackupDeps = CatalogWriter & Pick<PinDeps, 'addCar' | 'copiesDefault'>;
