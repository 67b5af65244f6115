/** Two small sites, built by Vite and by Hugo. Each build empties its folder first. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { build } from 'vite';

function writeAll(root: string, files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

/** A single-page app with Netlify's files. Its button loads a chunk that each version renames. */
export async function buildApp(root: string, version: string): Promise<string> {
  writeAll(root, {
    'index.html': `<!doctype html><link rel="icon" href="data:,"><button>More</button>
      <script type="module" src="/main.js"></script>`,
    'style.css': 'body { color: rgb(1, 2, 3) }',
    'lazy.js': `export default 'chunk ${version}'`,
    'main.js': `import './style.css';
      document.querySelector('button').onclick = async () => {
        document.title = await import('./lazy.js').then((module) => module.default, () => 'broken');
      };
      fetch('/api/items', { headers: { accept: 'application/json, text/plain, */*' } })
        .then((answer) => answer.json())
        .then((items) => (document.title = ['${version}', items, crossOriginIsolated].join(' ')));`,
    'public/items.json': '["item"]',
    'public/_redirects': `https://old.example.net/* https://app.example.test/:splat 301!
/api/items /items.json 200
/* /index.html 200`,
    'public/_headers': `/*
  Cross-Origin-Opener-Policy: same-origin
  Cross-Origin-Embedder-Policy: require-corp
/assets/*
  Cache-Control: public, max-age=31536000, immutable`,
  });
  await build({ root, configFile: false, logLevel: 'error' });
  return join(root, 'dist');
}

export const postCount = 30;

/** A blog whose pages are `NAME.html` and whose links leave the ending out. */
export async function buildBlog(root: string, version: string): Promise<string> {
  const page = (body: string): string => `<!doctype html><link rel="icon" href="data:,">
    {{ $style := resources.Get "style.css" | fingerprint }}
    <link rel="stylesheet" href="{{ $style.RelPermalink }}">
    <title>{{ .Title }} ${version}</title>${body}`;
  const posts = Array.from({ length: postCount }, (_, n) => [
    `content/posts/${n}.md`,
    `---\ntitle: Post ${n}\n---\n${'Some text. '.repeat(100)}`,
  ]);
  writeAll(root, {
    'config.toml': 'title = "Blog"\nuglyURLs = true\ndisableKinds = ["taxonomy", "term"]',
    'assets/style.css': `body { color: rgb(4, 5, 6) } /* ${version} */`,
    'layouts/_default/single.html': page('{{ .Content }}'),
    'layouts/_default/list.html': page(`{{ range .Site.RegularPages }}
      <a href="{{ strings.TrimSuffix ".html" .RelPermalink }}">{{ .Title }}</a>{{ end }}`),
    'layouts/404.html': page('<h1>Nothing here</h1>'),
    'static/_redirects': '/archive/:post-id /posts/:post-id 301',
    ...Object.fromEntries(posts),
  });
  rmSync(join(root, 'public'), { recursive: true, force: true });
  await execa(join(import.meta.dirname, '../../scripts/install-peers'), ['hugo']);
  await execa('hugo', ['--quiet', '--cacheDir', join(root, 'cache')], { cwd: root });
  return join(root, 'public');
}
