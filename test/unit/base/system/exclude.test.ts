import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isExcluded } from '#base/system/exclude.ts';
import { gitFilterOf } from '#cli/sync/git-files.ts';
import { scratchHome } from '../../cli/command-line.ts';

const git = (at: string, ...words: string[]): string =>
  execFileSync('git', ['-C', at, ...words], { encoding: 'utf8' });

test('a glob excludes the files that git ignores for it', () => {
  const { home, write } = scratchHome();
  const names = ['dump.sql', '[id].html', 'i.html', '.a', 'a*b', 'axb', 'a(1).txt', 'a-', ']', '['];
  const paths = names.flatMap((name) => [name, `d/${name}`, `d/.e/${name}`]);
  for (const path of paths) write(`repo/${path}`);
  const repo = join(home, 'repo');
  git(repo, 'init', '--quiet');
  const globs = String.raw`dump?sql \[id\].html [id].html [!i]* ?a a\*b a*b *(1).txt a[x-] []] \[
    [+-0]a /d/* d/** **/.a d/**/axb /*.sql d/?e/ a**b d[/]axb **`;
  for (const glob of globs.split(/\s+/)) {
    const kept = git(repo, 'ls-files', '-z', '--others', '--exclude', glob).split('\0');
    const isLeftOut = (path: string): boolean =>
      path
        .split('/')
        .some((_, at, all) =>
          isExcluded([glob], all.slice(0, at + 1).join('/'), at < all.length - 1),
        );
    expect(paths.filter(isLeftOut), glob).toEqual(paths.filter((path) => !kept.includes(path)));
  }
});

test.each(['*.{map,log}', '*.@(key|pem)', '!(index.html)'])('%s is refused', (glob) => {
  expect(() => isExcluded([glob], 'a.key', false)).toThrow('repeat the option for each');
});

test('an escaped brace is a character, and an accent matches in both of its forms', () => {
  expect(isExcluded(['\\{a,b}'], '{a,b}', false)).toBe(true);
  expect(isExcluded(['caf\u00e9'], 'cafe\u0301', false)).toBe(true);
});

test.each([
  ['a hook', 'repo/.git', undefined],
  ['a work tree without a repository in it', 'bare', 'repo'],
])('--gitignore reads the ignore files above the folder in %s', async (_, gitDir, tree) => {
  const { home, write } = scratchHome();
  write('repo/.gitignore', '*.private.md\n');
  write('repo/docs/pay.private.md');
  write('repo/docs/a.md');
  git(home, 'init', '--quiet', ...(tree ? ['--bare', gitDir] : ['repo']));
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('GIT_DIR', join(home, gitDir));
  vi.stubEnv('GIT_WORK_TREE', tree && join(home, tree));
  const includes = await gitFilterOf(join(home, 'repo/docs'));
  expect(['a.md', 'pay.private.md'].map(includes)).toEqual([true, false]);
});

test('--gitignore takes a listing of more than 16 MiB', async () => {
  const { home } = scratchHome();
  git(home, 'init', '--quiet');
  const folder = Array.from({ length: 14 }, () => 'd'.repeat(250)).join('/');
  const blob = git(home, 'hash-object', '-w', '/dev/null').trim();
  const input = Array.from({ length: 5000 }, (_, n) => `100644 ${blob}\t${folder}/${n}\n`).join('');
  execFileSync('git', ['-C', home, 'update-index', '--index-info'], { input });
  expect((await gitFilterOf(home))(`${folder}/4999`)).toBe(true);
});
