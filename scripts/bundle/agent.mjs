// Bundles the agent and each of its threads apart from the commands. esbuild makes a chunk for each
// set of entries that share code, so from the main bundle a start would load some 500 files.
import { join, relative } from 'node:path';
import { build } from 'esbuild';
import { restFromMain } from './rest-from-main.mjs';

const threads = {
  'catalog-worker': 'src/store/catalog-worker.ts',
  'content-worker': 'src/content/thread/content-worker.ts',
};

/** The modules of the commands that src/cli/main.ts sends here. */
const commands = /^src\/cli\/(act|commands\/(agent|join))\.ts$/;
const isOtherCommand = (source, importer) =>
  importer.endsWith('command-modules.ts') && !commands.test(source);

/** What these folders import on demand is needed only by a running agent. */
const ofAgent = /^src\/(agent|http|monitoring|node|pinset|search)\//;

/**
 * Makes the agent's optional parts import the agent, so that they do not split its code into
 * chunks. They never run without it.
 */
const agentInOneChunk = (root) => ({
  name: 'agent-in-one-chunk',
  setup(b) {
    b.onResolve({ filter: /\.ts$/ }, ({ path, kind, importer, resolveDir }) => {
      const from = relative(root, importer);
      if (kind !== 'dynamic-import' || !ofAgent.test(from) || from.includes('/native/'))
        return null;
      return { path: relative(root, join(resolveDir, path)), namespace: 'part' };
    });
    b.onLoad({ filter: /.*/, namespace: 'part' }, ({ path }) => ({
      contents: `import './src/agent/agent.ts'; export * from './${path}';`,
      resolveDir: root,
    }));
  },
});

/** `options` and `metafile` are those of the main bundle. Returns the results of the builds. */
export function buildAgent(options, metafile, id) {
  const root = options.absWorkingDir;
  const apart = (name, source, plugins = []) =>
    build({
      ...options,
      entryPoints: { [`${name}-${id}`]: source },
      // Equal chunks of two bundles must not have one name: a process may load both.
      chunkNames: `chunk-${name}-[hash]`,
      plugins: [...plugins, ...options.plugins],
    });
  return Promise.all([
    apart('agent', 'src/cli/run.ts', [
      restFromMain(root, metafile, isOtherCommand),
      agentInOneChunk(root),
    ]),
    ...Object.entries(threads).map(([name, source]) => apart(name, source)),
  ]);
}
