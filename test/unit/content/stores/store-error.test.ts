/** A failure of the disk is never called a bug. */
import { expect, test } from 'vitest';
import { storeError } from '#content/stores/store-error.ts';

const system = (code: string, errno: number) => ({ code, errno, syscall: 'write', path: '/a/b' });

test.each([
  ['a full disk', system('ENOSPC', -28), 'disk-full', '/a/b'],
  ['a quota on Linux', system('Unknown system error -122', -122), 'disk-full', 'quota'],
  ['a quota on macOS', system('UNKNOWN', -69), 'disk-full', 'quota'],
  ['a read-only disk', system('EROFS', -30), 'unavailable', 'read-only file system'],
  ['a missing permission', system('EACCES', -13), 'unavailable', 'permission denied'],
  ['too many open files', system('EMFILE', -24), 'overloaded', 'too many open files'],
  ['a full disk under SQLite', { errcode: 13 }, 'disk-full', 'x.sqlite'],
  ['a locked SQLite file', { errcode: 5 }, 'unavailable', 'locked x.sqlite'],
  ['a failed write of SQLite', { errcode: 778 }, 'unavailable', 'quota'],
  ['a bug', {}, 'internal', 'the cause'],
])('%s is explained', (_, fields, code, text) => {
  const error = storeError(Object.assign(new Error('the cause'), fields), 'x.sqlite');
  expect(error).toMatchObject({ code, message: expect.stringContaining(text) });
});
