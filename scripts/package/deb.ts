/** Makes the .deb of an archive's folder. It needs `dpkg-deb`. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface DebOptions {
  /** It is moved into the package. */
  readonly tree: string;
  readonly version: string;
  readonly description: string;
  readonly cpu: string;
  readonly work: string;
  readonly out: string;
}

function controlText({ version, description }: DebOptions, architecture: string, kib: number) {
  return `Package: bellwether
Version: ${version.replace('-', '~')}
Architecture: ${architecture}
Maintainer: The Bellwether project
Installed-Size: ${kib}
Depends: libc6 (>= 2.28), libatomic1, libstdc++6, libgcc-s1
Section: net
Priority: optional
Description: agent for clusters of IPFS and Filecoin machines
 ${description}
 .
 The package has its own Node. It starts no service, and its removal keeps the data.
`;
}

export function writeDeb(options: DebOptions): void {
  const { tree, version, cpu, work, out } = options;
  const architecture = cpu === 'x64' ? 'amd64' : cpu;
  const root = join(work, 'deb');
  const at = (path: string): string => join(root, path);
  for (const folder of ['usr/lib', 'usr/bin']) mkdirSync(at(folder), { recursive: true });
  renameSync(join(tree, 'share'), at('usr/share'));
  renameSync(tree, at('usr/lib/bellwether'));
  symlinkSync('../lib/bellwether/bin/bellwether', at('usr/bin/bellwether'));
  // Debian's zsh looks in a folder of its own.
  renameSync(at('usr/share/zsh/site-functions'), at('usr/share/zsh/vendor-completions'));
  const pages = readdirSync(at('usr/share/man/man1'));
  execFileSync('gzip', ['-9n', ...pages], { cwd: at('usr/share/man/man1') });
  mkdirSync(at('usr/share/doc/bellwether'), { recursive: true });
  cpSync(at('usr/lib/bellwether/LICENSE'), at('usr/share/doc/bellwether/copyright'));
  symlinkSync('../../../lib/bellwether/docs', at('usr/share/doc/bellwether/manual'));

  const kib = Number.parseInt(execFileSync('du', ['-sk', root], { encoding: 'utf8' }), 10);
  cpSync(join(import.meta.dirname, 'debian'), at('DEBIAN'), { recursive: true });
  writeFileSync(at('DEBIAN/control'), controlText(options, architecture, kib));
  execFileSync('chmod', ['-R', 'u=rwX,go=rX', root]);
  const file = join(out, `bellwether_${version}_${architecture}.deb`);
  execFileSync('dpkg-deb', ['--root-owner-group', '-Zgzip', '--build', root, file]);
}
