/** A user without an entry in /etc/passwd, as `docker run --user 1001` makes one. */
import { mkdtempSync, rmSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { userAtHost } from '#cli/commands/operation.ts';
import { lockDemo } from '#cli/demo/workspace.ts';

vi.mock('node:os', async (original) => ({
  ...(await original<typeof import('node:os')>()),
  userInfo: () => {
    const text = 'A system error occurred: uv_os_get_passwd returned ENOENT (no such file)';
    throw Object.assign(new Error(text), { code: 'ERR_SYSTEM_ERROR' });
  },
}));

test('can run the demo, and is known by its number', () => {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-nameless-'));
  lockDemo(folder)();
  rmSync(folder, { recursive: true });
  expect(userAtHost()).toBe(`uid ${process.getuid?.()}@${hostname()}`);
});
