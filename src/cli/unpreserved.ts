/** Says what `add` and `sync` do not store of a local tree, and whether `--preserve` would. */
import type { Tree } from './local-tree.ts';
import { clean, firstOf } from './table.ts';

const leftOutShownMax = 20;
const executablesShownMax = 3;

/** One line for each kind. It does not name the paths in `told` again. */
export function unpreservedText(
  { skipped, links, executables }: Tree,
  told?: ReadonlySet<string>,
): string {
  function line(paths: readonly string[], max: number, textOf: (list: string) => string): string {
    const fresh = paths.filter((path) => !told?.has(path));
    return fresh.length === 0 ? '' : `bellwether: ${textOf(clean(firstOf(fresh, max)))}\n`;
  }
  const others = skipped.filter((path) => !links.has(path));
  return [
    line(others, leftOutShownMax, (list) => `left out ${list}: neither a file nor a folder`),
    line([...links], leftOutShownMax, (list) => `left out ${list}: symbolic links need --preserve`),
    line(
      executables,
      executablesShownMax,
      (list) => `the executable bit of ${list} is not stored; --preserve keeps it`,
    ),
  ].join('');
}
