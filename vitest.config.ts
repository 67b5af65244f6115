import { globSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { isBuilt } from './test/e2e/program.ts';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const root = import.meta.dirname;
const cores = availableParallelism();

// Only the search tests load the embedding model. Agents inherit this.
process.env.BELLWETHER_INDEX_EMBEDDER = 'none';

const workers = isBuilt() ? ['test/bundled-workers.ts'] : [];
const setups = ['test/seed-fast-check.ts', ...workers];
/** Each worker strips the types of the sources that it loads. The cache does that only once. */
const cached = { NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/compiled') };

/** Tests of modules. The timeouts only end a test that hangs. */
const modules: Options = {
  env: cached,
  setupFiles: setups,
  testTimeout: 60_000,
  hookTimeout: 30_000,
  expect: { poll: { timeout: 30_000 } },
  maxWorkers: cores,
};
/** Node loads the sources itself. Vite's runner would make each use of an import a getter call. */
const native: Options = { experimental: { viteModuleRunner: false, nodeLoader: false } };
const resets = [...setups, 'test/reset-terminal.ts'];
const shared: Options = { ...modules, ...native, isolate: false, setupFiles: resets };
const sharedWithStubs: Options = { ...shared, setupFiles: [...resets, 'test/restore-stubs.ts'] };
const slow: Options = { testTimeout: 120_000, hookTimeout: 60_000 };
const slowModules: Options = { ...modules, ...slow };
/** For a stage that gets only the time which others leave. */
const atLowPriority: Options = {
  testTimeout: 900_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 300_000 } },
};

/** Tests that start agents. Their waits have deadlines that report the state of each node. */
const agents: Options = {
  ...native,
  setupFiles: workers,
  testTimeout: 300_000,
  hookTimeout: 120_000,
  expect: { poll: { interval: 150 } },
  maxWorkers: 1,
};
/** These stages are bound by the processor. `createCluster` says what a lean cluster leaves out. */
const leanAgents: Options = {
  ...agents,
  env: { ...cached, BELLWETHER_LEAN: '1' },
  isolate: false,
  maxWorkers: cores,
};
const slowAgents: Options = { ...agents, testTimeout: 600_000, hookTimeout: 300_000 };

/** Whether the test file, or a helper that it imports, has this pattern. */
const containing =
  (pattern: RegExp) =>
  (file: string): boolean => {
    const files = new Set([file]);
    for (const next of files) {
      const text = readFileSync(join(root, next), 'utf8');
      if (pattern.test(text)) return true;
      for (const [, path = ''] of text.matchAll(/^(?:import|\}) .*from '(\..+\.ts)';$/gm)) {
        const imported = join(dirname(next), path);
        if (imported.startsWith('test/')) files.add(imported);
      }
    }
    return false;
  };

/** Only Vite's runner can replace or reload a module. */
const replacesModules = containing(/\bvi\.(mock|doMock|hoisted|resetModules)\b/);
/** Such a file gets its own worker. The others share one, and so load each module once. */
const changesProcess = containing(/\bglobalThis\b|'node:v8'|\bprocess\.(on|chdir|env\.\w+ = )/);
/** In a shared worker, the fake clock also gets the timers that an earlier file's code still sets. */
const seesAllTimers = containing(/\bvi\.(getTimerCount|run\w+Timers|advanceTimersToNextTimer)/);
const needsOwnWorker = (file: string): boolean => changesProcess(file) || seesAllTimers(file);
const isIntegration = (file: string): boolean => file.endsWith('.integration.test.ts');
/** These integration tests spend most of their time on timeouts, and leave the processor idle. */
const waiting = [
  'api/client/liveness',
  'content/transfer/tls/tls-transport',
  'daemons/lotus/lotus',
  'daemons/managed-daemon',
  'daemons/process',
  'cluster/mesh/ask-peer-id',
  'cluster/mesh/mesh',
  'cluster/mesh/pnet/protector',
  'cluster/access/tls',
  'fleet/federation/federation',
  'fleet/federation/mirror',
].map((name) => join('test/unit', `${name}.integration.test.ts`));
/** The same for these tests with agents. They wait for grace times, rounds and timeouts. */
const waitingAgents = [
  'e2e/operations-by-states',
  'e2e/last-states',
  'e2e/dropped-packets',
  'e2e/lotus-renewal',
  'daemons/one-pinset',
  'daemons/shut-out',
  'daemons/judged-by-work',
  'daemons/held-removals',
  'daemons/troubles',
].map((name) => join('test', `${name}.test.ts`));
/** These unit tests compute for seconds. They run with the simulator, so `npm test` stays quick. */
const computing = [
  'files/backup/make-snapshot',
  'content/ipld/malformed-sizes',
  'content/ipld/objects/list-objects',
  'content/ipld/unixfs-import',
  'fleet/federation/shared-pinset',
  'cluster/health/rules/failure-detector',
  'replication/leader/last-states',
  'replication/leader/reconciler',
  'replication/plan/placement',
  'search/jobs/layers',
  'search/jobs/packs',
  'search/local/queries',
  'base/wire/encoding/hot-schema',
].map((name) => join('test/unit', `${name}.test.ts`));
const isSimulation = (file: string): boolean =>
  /^test\/(sim|property|virtual-cluster)\/|\.sim\.test\.ts$/.test(file) || computing.includes(file);
const stubs = containing(/\bvi\.(?!fn|waitFor)/);

/**
 * A test file belongs to the first project whose pattern it matches. The last one takes the rest, so
 * a file that is in none of these folders and has none of these suffixes runs in `npm test`.
 */
const projects: [name: string, files: RegExp | ((file: string) => boolean), options: Options][] = [
  // .ci/long
  ['lotus-chain', /^test\/filecoin\/fleet\//, slowAgents],
  ['filecoin', /^test\/filecoin\//, agents],
  ['opensearch', /^test\/opensearch\//, slowAgents],
  ['s3', /^test\/s3\//, slowAgents],
  ['ipfs-network', /^test\/ipfs-network\//, slowAgents],
  ['sites', /^test\/sites\//, slowAgents],
  ['systemd', /^test\/systemd\//, slowAgents],
  ['month', /^test\/month\//, slowAgents],
  ['containers', /^test\/containers\//, slowAgents],
  ['daemons-long', /^test\/daemons\/.*\.long\.test\.ts$/, agents],
  ['disk-faults', /^test\/disk-faults\/.*\.long\.test\.ts$/, slowAgents],
  ['modules-long', /^test\/unit\/.*\.long\.test\.ts$/, slowModules],
  ['e2e-long', /\.long\.test\.ts$/, slowAgents],
  // .ci/run
  ['agents-waiting', (file) => waitingAgents.includes(file), leanAgents],
  [
    'upgrade',
    /^test\/(upgrade\/|formats\/(agent|stopped-cluster|early-nodes)\.)/,
    { ...agents, env: cached, maxWorkers: cores },
  ],
  ['daemons', /^test\/daemons\//, leanAgents],
  ['e2e-solo', /\.solo\.test\.ts$/, agents],
  ['e2e', /^test\/e2e\//, leanAgents],
  ['integration-waiting', (file) => waiting.includes(file), { ...slowModules, ...native }],
  ['integration-mocked', (file) => isIntegration(file) && replacesModules(file), slowModules],
  [
    'integration-isolated',
    (file) => isIntegration(file) && needsOwnWorker(file),
    { ...slowModules, ...native },
  ],
  ['integration', isIntegration, { ...sharedWithStubs, ...slow }],
  ['sim', isSimulation, { ...slowModules, ...native, ...atLowPriority }],
  // npm test
  ['smoke', /^test\/smoke\//, agents],
  ['unit-mocked', replacesModules, modules],
  ['unit-isolated', needsOwnWorker, { ...modules, ...native }],
  ['unit-stubbed', stubs, sharedWithStubs],
  ['unit', /./, shared],
];

const filesByProject = Map.groupBy(
  globSync('test/**/*.test.ts', { cwd: root }),
  (file) =>
    projects.find(([, files]) => (files instanceof RegExp ? files.test(file) : files(file)))?.[0],
);

/** The projects of one family share their workers, so that none idles between them. */
const familyOf = (name: string): string =>
  ['e2e', 'daemons', 'upgrade'].includes(name)
    ? 'agents'
    : (/^(unit|integration(?!-waiting))/.exec(name)?.[0] ?? name);
const families = projects.map(([name]) => familyOf(name));

/**
 * The slowest files of each stage, which start first so that the workers end together. Without the
 * times of an earlier run, vitest would go by the sizes of the files.
 */
const slowest = [
  'formats/agent',
  'e2e/operations-by-states',
  'e2e/last-states',
  'daemons/one-pinset',
  'e2e/dropped-packets',
  'e2e/busy-buckets',
  'e2e/disk-sweep',
  'e2e/shared',
  'e2e/backup-target',
  'daemons/forgotten-pins',
  'e2e/copies',
  'e2e/content',
  'upgrade/rolling',
  'e2e/placement',
  'e2e/bad-disk',
  'e2e/twins',
  'daemons/files-page',
  'daemons/engine-collection',
  'e2e/backup-abandoned',
  'daemons/mirror-rules',
  'e2e/edit-faults',
  'sim/replication',
  'conformance/content.integration',
  'formats/formats.integration',
].map((name) => join('test', `${name}.test.ts`));

class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const placeOf = ({ moduleId }: TestSpecification): number => {
      const at = slowest.indexOf(relative(root, moduleId));
      return at < 0 ? slowest.length : at;
    };
    return (await super.sort(files)).sort((a, b) => placeOf(a) - placeOf(b));
  }
}

export default defineConfig({
  test: {
    sequence: { sequencer: SlowestFirst },
    projects: projects.map(([name, , options]) => ({
      test: {
        name,
        include: filesByProject.get(name) ?? [],
        // Families run one after another, from the last to the first: nothing runs beside agents.
        sequence: { groupOrder: families.length - families.indexOf(familyOf(name)) },
        ...options,
      },
    })),
  },
});
