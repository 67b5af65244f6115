// Builds the dashboard from web/ into OUTDIR/web. The files have fixed names, which the agent serves.
import { join } from 'node:path';
import { build } from 'vite';

/** Returns the paths of the modules that went into it. */
export async function buildWeb(root, outdir) {
  const { output } = await build({
    configFile: false,
    root: join(root, 'web'),
    logLevel: 'warn',
    base: './',
    experimental: { renderBuiltUrl: (file) => `ui/${file}` },
    build: {
      outDir: join(outdir, 'web'),
      emptyOutDir: false,
      assetsInlineLimit: 0,
      modulePreload: false,
      target: 'es2023',
      // Older targets would lose the theme switch, which relies on light-dark().
      cssTarget: ['chrome123', 'firefox120', 'safari17.5'],
      rolldownOptions: {
        output: {
          entryFileNames: 'app.js',
          assetFileNames: ({ names: [name] }) => (name.endsWith('.css') ? 'app.css' : name),
        },
      },
    },
  });
  return output.flatMap(({ moduleIds = [] }) => moduleIds);
}
