import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const root = import.meta.dirname;

// Without this flag V8 occasionally crashes a process with many threads; see src/cli/main.ts.
const needsFlag = process.arch === 'x64' && process.versions.node.startsWith('24.');
const execArgv = needsFlag ? ['--no-memory-protection-keys'] : [];

// Only the search tests load the embedding model. Agents inherit this.
process.env.BELLWETHER_INDEX_EMBEDDER = 'none';

/** Tests of modules. The timeouts only end a test that hangs. */
const modules: Options = {
  // Every worker thread of a store strips the types of its sources. The cache does that only once.
  env: { NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/compiled') },
  setupFiles: ['test/seed-fast-check.ts'],
  testTimeout: 60_000,
  hookTimeout: 30_000,
  expect: { poll: { timeout: 30_000 } },
  maxWorkers: 2,
};
const slowModules: Options = { ...modules, testTimeout: 120_000, hookTimeout: 60_000 };

/** Tests that start agents. Their waits have deadlines that report the state of each node. */
const agents: Options = { testTimeout: 300_000, hookTimeout: 120_000, maxWorkers: 1 };
const slowAgents: Options = { ...agents, testTimeout: 600_000, hookTimeout: 300_000 };

/**
 * Files that share a worker load each module once. A file gets its own worker if it, or a helper
 * that it imports, mocks something or changes the process.
 */
function needsIsolation(file: string): boolean {
  const changesProcess = /\bvi\.|\bglobalThis\b|'node:v8'|\bprocess\.(on|chdir|env\.\w+ \S*= )/;
  const files = new Set([file]);
  for (const next of files) {
    const text = readFileSync(join(root, next), 'utf8');
    if (changesProcess.test(text)) return true;
    for (const [, path = ''] of text.matchAll(/^(?:import|\}) .*from '(\..+\.ts)';$/gm)) {
      const imported = join(dirname(next), path);
      if (imported.startsWith('test/')) files.add(imported);
    }
  }
  return false;
}

/**
 * A test file belongs to the first project whose pattern it matches. The last one takes the rest, so
 * a file that is in none of these folders and has none of these suffixes runs in `npm test`.
 */
const projects: [name: string, files: RegExp | ((file: string) => boolean), options: Options][] = [
  // .ci/long
  ['filecoin', /^test\/filecoin\//, agents],
  ['opensearch', /^test\/opensearch\//, slowAgents],
  ['sites', /^test\/sites\//, slowAgents],
  ['containers', /^test\/containers\//, slowAgents],
  ['daemons-long', /^test\/daemons\/.*\.long\.test\.ts$/, agents],
  ['disk-faults', /^test\/disk-faults\/.*\.long\.test\.ts$/, slowAgents],
  ['e2e-long', /\.long\.test\.ts$/, slowAgents],
  // .ci/run
  ['upgrade', /^test\/(upgrade\/|formats\/agent\.)/, { ...agents, maxWorkers: 2 }],
  ['daemons', /^test\/daemons\//, agents],
  ['e2e-solo', /\.solo\.test\.ts$/, agents],
  ['e2e', /^test\/e2e\//, { ...agents, maxWorkers: 2 }],
  ['sim', /^test\/sim\//, slowModules],
  ['integration', /\.integration\.test\.ts$/, slowModules],
  // npm test
  ['smoke', /^test\/smoke\//, agents],
  ['unit-isolated', needsIsolation, modules],
  ['unit', /./, { ...modules, isolate: false }],
];

const filesByProject = Map.groupBy(
  globSync('test/**/*.test.ts', { cwd: root }),
  (file) =>
    projects.find(([, files]) => (files instanceof RegExp ? files.test(file) : files(file)))?.[0],
);

export default defineConfig({
  test: {
    projects: projects.map(([name, , options], i) => ({
      test: {
        name,
        execArgv,
        include: filesByProject.get(name) ?? [],
        // Projects run one after another, from the last to the first: nothing runs beside agents.
        sequence: { groupOrder: projects.length - i },
        ...options,
      },
    })),
  },
});
