/** Says why a system call failed, without the error code and the name of the call. */
import { getSystemErrorMap } from 'node:util';
import { errorText, systemCode } from './error.ts';

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or folder',
  EISDIR: 'it is a folder, not a file',
  ENOTDIR: 'a part of the path is a file, not a folder',
  EDQUOT: 'the disk quota is exceeded',
  EEXIST: 'a file of that name is in the way',
};

/** A phrase such as `permission denied`. Any other error keeps its message. */
export function systemReason(thrown: unknown): string {
  const code = systemCode(thrown);
  const known = [...getSystemErrorMap().values()].find(([name]) => name === code);
  return reasons[code] ?? known?.[1] ?? errorText(thrown);
}
