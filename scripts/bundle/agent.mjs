// Bundles the agent and each of its threads apart from the commands, as one script each. V8 can
// cache a script's code after it has run, but not a module's. A small module loads each script.
import { build } from 'esbuild';
import { restFromMain } from './rest-from-main.mjs';

/** The modules of the commands that src/cli/main.ts sends here. */
const commands = /^src\/cli\/(act|commands\/(agent|join))\.ts$/;
const isOtherCommand = (source, importer) =>
  importer.endsWith('command-modules.ts') && !commands.test(source);

/**
 * A thread keeps the text of its whole script. These large parts share no state with the rest, so
 * an agent that needs one takes it from the main bundle.
 */
const seldomUsed = new Set(['src/base/system/undici.ts', 'src/fleet/monitoring/notify/mail.ts']);

/** The source of each script, and the statements of its loader, which `load` evaluates it in. */
const scripts = {
  // The agent saves a missing cache itself, once it has loaded its modules.
  agent: {
    source: 'src/cli/run.ts',
    loader: (load) => `export const { run } = ${load};`,
  },
  'catalog-worker': {
    source: 'src/cluster/log/catalog-worker.ts',
    loader: (load) => `${load}; threadScript().saveIfMissing();`,
  },
  'content-worker': {
    source: 'src/content/thread/content-worker.ts',
    loader: (load) => `endLargeFirstHeap(); ${load}; threadScript().saveIfMissing();`,
  },
};

/** Defines the same names as the banner of the main bundle. */
const opening = `(function (module, bundleRequire, bundleUrl, __filename, __dirname) {
'use strict';
const require = bundleRequire(bundleUrl);`;

export const scriptNames = Object.keys(scripts);

/** The loader reads one byte for each character. esbuild leaves regular expressions unescaped. */
function asAscii({ path, text }) {
  const escapeOf = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return { path, contents: Buffer.from(text.replace(/[^\0-\x7f]/g, escapeOf)) };
}

async function buildScript(options, name, id, rest) {
  const { metafile, outputFiles } = await build({
    ...options,
    entryPoints: { [`${name}-script-${id}`]: scripts[name].source },
    format: 'cjs',
    splitting: false,
    // A cached script can't call import(), so these calls become require().
    supported: { 'dynamic-import': false },
    define: { ...options.define, 'import.meta.url': 'bundleUrl' },
    banner: { js: opening },
    footer: { js: '})' },
    plugins: [rest, ...options.plugins],
  });
  return { metafile, outputFiles: outputFiles.map(asAscii) };
}

function buildLoader({ entryPoints, outdir, ...options }, name, id) {
  const url = `new URL('${name}-script-${id}.mjs', import.meta.url)`;
  const contents = `
    import { runThreadScript, threadScript } from './src/base/system/code-cache.ts';
    import { endLargeFirstHeap } from './src/base/system/heap-flags.ts';
    ${scripts[name].loader(`runThreadScript(${url}, '${name}')`)}`;
  return build({
    ...options,
    stdin: { contents, resolveDir: options.absWorkingDir },
    outfile: `${outdir}/${name}-${id}.mjs`,
    splitting: false,
    banner: {},
  });
}

/** `options` and `metafile` are those of the main bundle. Returns the results of the builds. */
export function buildAgent(options, metafile, id) {
  const isLeftOut = (source, importer) =>
    seldomUsed.has(source) || isOtherCommand(source, importer);
  const rest = restFromMain(options.absWorkingDir, metafile, isLeftOut);
  return Promise.all(
    scriptNames.flatMap((name) => [
      buildScript(options, name, id, rest),
      buildLoader(options, name, id),
    ]),
  );
}
