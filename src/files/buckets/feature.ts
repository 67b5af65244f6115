/** The operations on buckets, which are loaded when the S3 port opens, and their round. */
import type { Edits } from '../names/edits.ts';
import type { Round } from '../pins/rounds.ts';
import type { S3Deps } from './api.ts';
import type { Buckets } from './buckets.ts';
import { endAbandonedUploads, uploadsEveryMs } from './upload-cleanup.ts';

export type S3Operations = ReturnType<typeof createS3>['operations'];

export function createS3(deps: S3Deps, edit: Edits['edit']) {
  const rounds: Round[] = [
    {
      name: 'end-abandoned-uploads',
      run: () => endAbandonedUploads(deps),
      everyMs: uploadsEveryMs,
    },
  ];
  const operations = {
    buckets: async (): Promise<Buckets> => {
      const { createBuckets } = await import('./buckets.ts');
      return createBuckets(deps, edit);
    },
  };
  return { operations, rounds };
}
