/** Tells cheaply whether a file has changed. */
import { stat } from 'node:fs/promises';

/** Changes when the file is written or replaced; null if there is none. */
export const fileStamp = (path: string): Promise<string | null> =>
  stat(path).then(
    ({ size, mtimeMs }) => `${size} ${mtimeMs}`,
    () => null,
  );
