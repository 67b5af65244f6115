// Bundles the agent: one file for the program and one for each worker thread, so that a start reads
// a handful of files and not thousands. `--outdir DIR` puts it elsewhere than into dist/; `--bug JSON`
// plants a bug ({name, edits: [{file, find, replace}]}), and then it must go elsewhere; `--entry FILE`
// bundles one more program beside the agent's; `--offline` adds every platform's native libraries.
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, parse, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { buildAgent } from './bundle/agent.mjs';
import { buildClient } from './bundle/client.mjs';
import { fillCache } from './bundle/code-cache.mjs';
import { copyNative, nativeManifests } from './bundle/copy-native.mjs';
import { copyPdfium } from './bundle/copy-pdfium.mjs';
import { writeNotices } from './bundle/notices.mjs';
import { planting } from './bundle/planting.mjs';
import { buildQuick } from './bundle/quick.mjs';
import { agentRuns, sweep } from './bundle/sweep.ts';
import { withoutUnusedParts } from './bundle/unused-parts.mjs';
import { buildWeb } from './bundle/web.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
// esbuild resolves links away.
const realRoot = dirname(realpathSync(join(root, 'node_modules')));
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

// CommonJS packages inside an ES module bundle still call require, __filename and __dirname.
const banner = [
  '#!/usr/bin/env node',
  "import { createRequire as bundleRequire } from 'node:module';",
  "import { fileURLToPath as bundlePath } from 'node:url';",
  'const require = bundleRequire(import.meta.url);',
  'const __filename = bundlePath(import.meta.url);',
  "const __dirname = bundlePath(new URL('.', import.meta.url));",
].join('\n');

/**
 * npm nests a package wherever two lines of it are wanted, so one version lies in many folders, and
 * each thread would load each of them: the copy with the shortest path stands for all.
 */
function oneCopyOfEachVersion() {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  const copies = Object.keys(packages).filter(
    (folder) => folder.startsWith('node_modules/') && existsSync(join(root, folder)),
  );
  copies.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
  const firstOf = new Map();
  const standIn = new Map();
  for (const folder of copies) {
    const name = folder.slice(folder.lastIndexOf('node_modules/'));
    const version = `${name}@${packages[folder].version}`;
    if (!firstOf.has(version)) firstOf.set(version, folder);
    standIn.set(folder, firstOf.get(version));
  }
  const pattern = /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//;
  return {
    name: 'one-copy-of-each-version',
    setup(b) {
      b.onResolve({ filter: /^[^./#]/ }, async ({ path: name, pluginData, ...asked }) => {
        if (pluginData?.isAsked || asked.kind === 'entry-point') return null;
        const found = await b.resolve(name, { ...asked, pluginData: { isAsked: true } });
        const [, folder] =
          relative(realRoot, found.path).replaceAll('\\', '/').match(pattern) ?? [];
        const instead = folder && standIn.get(folder);
        if (!instead || found.external || found.errors.length > 0) return found;
        const rest = relative(join(realRoot, folder), found.path);
        return { ...found, path: join(realRoot, instead, rest) };
      });
    },
  };
}

/** zod brings its messages in some fifty languages; ours are English. */
const oneLanguage = {
  name: 'one-language',
  setup: (b) =>
    b.onLoad({ filter: /zod[/\\]v4[/\\]locales[/\\]index\.js$/ }, () => ({
      contents: "export { default as en } from './en.js';",
    })),
};

/**
 * Importing a module of Node's own reads each of its exports, and some are made when they are read
 * (http's WebSocket loads all of undici): a tenth of a second for each start. Here only what is used
 * is read.
 */
const builtinsAsUsed = {
  name: 'builtins-as-used',
  setup(b) {
    b.onResolve({ filter: /^node:/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'builtin', sideEffects: false } : null,
    );
    b.onLoad({ filter: /.*/, namespace: 'builtin' }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path)).filter(
        (name) => name !== 'default',
      );
      const lines = names.map(
        (name) => `export const ${name} = /* @__PURE__ */ (() => own.${name})();`,
      );
      return {
        contents: `const own = /* @__PURE__ */ process.getBuiltinModule('${path}');
          export default own;
          ${lines.join('\n')}`,
      };
    });
  },
};

/** Names the files that a running agent looks for by name, so that another build has others. */
function buildId() {
  const hash = createHash('sha256').update(readFileSync(join(root, 'package-lock.json')));
  for (const name of readdirSync(join(root, 'src'), { recursive: true }).sort())
    if (/\.[jt]s$/.test(name)) hash.update(name).update(readFileSync(join(root, 'src', name)));
  return hash.digest('hex').slice(0, 12);
}

/** A service that runs as root writes there, too; what it left is no harm to anybody. */
function emptyCache(folder) {
  try {
    rmSync(join(folder, 'cache'), { recursive: true, force: true });
  } catch (thrown) {
    if (!['EACCES', 'EPERM'].includes(thrown.code)) throw thrown;
  }
}

const { values: asked } = parseArgs({
  options: {
    outdir: { type: 'string', default: 'dist' },
    bug: { type: 'string' },
    entry: { type: 'string' },
    offline: { type: 'boolean', default: false },
  },
});
const { outdir } = asked;
if (asked.bug !== undefined && outdir === 'dist') throw new Error('a bug goes elsewhere: --outdir');
const planted = asked.bug === undefined ? null : planting(JSON.parse(asked.bug));

const made = resolve(root, outdir);
const there = existsSync(made) ? readdirSync(made) : [];
const id = buildId();
const options = {
  metafile: true,
  write: false,
  absWorkingDir: root,
  entryPoints: {
    bellwether: 'src/cli/main.ts',
    // These two are for scripts/postinstall.mjs.
    'install-native': 'src/cli/install-native.ts',
    'node-version': 'src/cli/node-version.ts',
    [`check-process-${id}`]: 'src/content/stores/check-process.ts',
    [`network-process-${id}`]: 'src/content/transfer/network/network-process.ts',
    [`extract-process-${id}`]: 'src/search/extract/extract-process.ts',
    [`embed-process-${id}`]: 'src/search/embed/embed-process.ts',
    [`index-process-${id}`]: 'src/search/local/index-process.ts',
    [`opensearch-process-${id}`]: 'src/search/opensearch/opensearch-process.ts',
    [`snapshot-process-${id}`]: 'src/fleet/filecoin/snapshot-process.ts',
    [`guard-process-${id}`]: 'src/cli/lock/guard-process.ts',
    [`history-process-${id}`]: 'src/fleet/monitoring/history/history-process.ts',
    ...(asked.entry === undefined ? {} : { [parse(asked.entry).name]: asked.entry }),
  },
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  // Native code cannot be bundled. It is copied, and search works without it.
  external: ['onnxruntime-node', 'usearch'],
  splitting: true,
  chunkNames: 'chunk-[hash]',
  platform: 'node',
  target: 'node26',
  format: 'esm',
  banner: { js: banner },
  define: {
    __BELLWETHER_VERSION__: JSON.stringify(version),
    __BELLWETHER_BUILD__: JSON.stringify(id),
    // Otherwise ws looks for its optional native helpers.
    'process.env.WS_NO_BUFFER_UTIL': 'true',
    'process.env.WS_NO_UTF_8_VALIDATE': 'true',
  },
  legalComments: 'none',
  logLevel: 'warning',
  // Each thread keeps the text of what it loaded. Names and lines stay, for stack traces.
  minifySyntax: true,
  minifyWhitespace: true,
  lineLimit: 200,
  plugins: [
    builtinsAsUsed,
    withoutUnusedParts,
    oneCopyOfEachVersion(),
    oneLanguage,
    ...(planted === null ? [] : [planted.plugin]),
  ],
};
const { metafile, outputFiles } = await build(options);
outputFiles.push(...(await buildQuick(options, metafile, id)));
const parts = await buildAgent(options, metafile, id);
outputFiles.push(...parts.flatMap((part) => part.outputFiles));
planted?.check();
if (outdir === 'dist') {
  const [ofWeb] = await Promise.all([buildWeb(root, made), buildClient(root, made)]);
  const ofAgent = [metafile, ...parts.map((part) => part.metafile)]
    .flatMap(({ outputs }) => Object.values(outputs))
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .map(([path]) => resolve(root, path));
  writeNotices(root, made, [...ofAgent, ...ofWeb, ...nativeManifests(root)]);
}
// A full disk must not leave half a program under a good one's name; the entry comes last.
mkdirSync(made, { recursive: true });
if (outdir === 'dist') copyNative(root, made, asked.offline);
copyPdfium(root, made);
const entry = join(made, 'bellwether.mjs');
const files = outputFiles.sort((a, b) => Number(a.path === entry) - Number(b.path === entry));
try {
  for (const { path, contents } of files)
    writeFileSync(`${path}.tmp`, contents, { flush: true, mode: path === entry ? 0o755 : 0o644 });
} catch (thrown) {
  for (const { path } of files) rmSync(`${path}.tmp`, { force: true });
  throw thrown;
}
for (const { path } of files) renameSync(`${path}.tmp`, path);
sweep(made, there, files.map(({ path }) => basename(path)).sort(), await agentRuns());
emptyCache(made);
if (outdir === 'dist') await fillCache(made);
