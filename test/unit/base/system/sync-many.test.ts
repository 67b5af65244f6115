/** When one syncfs stands in for the syncs of single files. */
import { statfs } from 'node:fs/promises';
import { release } from 'node:os';
import { execa } from 'execa';
import { expect, test, vi } from 'vitest';
import { syncTree } from '#base/system/durable-file.ts';
import { syncMany } from '#base/system/sync-many.ts';

vi.mock('node:fs/promises', () => ({ statfs: vi.fn() }));
vi.mock('node:os', () => ({ release: vi.fn() }));
vi.mock('execa', () => ({ execa: vi.fn() }));
vi.mock('#base/system/durable-file.ts', () => ({ syncTree: vi.fn() }));

const usual = { kernel: '5.15.0', type: 0xef53, failed: false, singly: true };

test.for([
  { ...usual, when: 'on ext4', singly: process.platform !== 'linux' },
  { ...usual, when: 'on FUSE', type: 0x65735546 },
  { ...usual, when: 'on an old kernel', kernel: '5.4.0' },
  { ...usual, when: 'after an error', failed: true },
])('$when, the files are synced singly: $singly', async ({ kernel, type, failed, singly }) => {
  vi.clearAllMocks();
  vi.mocked(release).mockReturnValue(kernel);
  vi.mocked(statfs).mockResolvedValue({ type } as never);
  vi.mocked(execa).mockResolvedValue({ failed } as never);
  await syncMany('folder');
  expect(syncTree).toHaveBeenCalledTimes(Number(singly));
  if (!singly) expect(execa).toHaveBeenCalledOnce();
});
