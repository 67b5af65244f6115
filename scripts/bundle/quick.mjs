// Bundles the commands that only look, such as `ls` and `status`, a second time as one file. From
// the main bundle they would load dozens of small chunks, which takes longer than their work.
import { build } from 'esbuild';
import { restFromMain } from './rest-from-main.mjs';

/** The modules of the commands that src/cli/main.ts sends here. */
const included = /^src\/cli\/(io|program|act|connection|commands\/(files|status))\.ts$/;

/**
 * These commands need TLS and its like only for an https URL. Loading them at the first call saves
 * a tenth of the time. Only their functions and constructors can be imported.
 */
const builtinsAtFirstCall = {
  name: 'builtins-at-first-call',
  setup(b) {
    b.onResolve({ filter: /^node:(crypto|https|tls|zlib)$/ }, ({ path }) => ({
      path,
      namespace: 'late',
    }));
    b.onLoad({ filter: /.*/, namespace: 'late' }, ({ path }) => {
      const own = process.getBuiltinModule(path);
      const names = Object.keys(own).filter((name) => typeof own[name] === 'function');
      const functions = names.map(
        (name) => `export function ${name}(...args) {
          const real = process.getBuiltinModule('${path}').${name};
          return new.target ? new real(...args) : real(...args);
        }`,
      );
      return { contents: `${functions.join('\n')}\nexport default { ${names.join(', ')} };` };
    });
  },
};

/** `options` and `metafile` are those of the main bundle. Returns the output files. */
export async function buildQuick(options, metafile, id) {
  // Whatever else is imported on demand, such as the hand-over to an update, stays where it is.
  const rest = restFromMain(options.absWorkingDir, metafile, (source) => !included.test(source));
  const { outputFiles } = await build({
    ...options,
    entryPoints: { [`quick-${id}`]: 'src/cli/run.ts' },
    splitting: false,
    plugins: [rest, builtinsAtFirstCall, ...options.plugins],
  });
  return outputFiles;
}
