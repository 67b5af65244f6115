/**
 * Checks the structure of the source: which module may import which, what pure code may not use,
 * and that the unit tests mirror the source folders.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');

/** Code without I/O, timers, clock or randomness of its own, so that the simulator can run it. */
const pureLayers: Record<string, readonly string[]> = {
  base: [],
  wire: ['base'],
  wording: ['base', 'wire'],
  consensus: ['base', 'wire', 'wording'],
  catalog: ['base', 'wire', 'consensus'],
  prediction: ['base', 'wire', 'wording', 'consensus', 'catalog'],
  'node/trust/rules': ['base', 'wire'],
  'health/rules': ['base', 'wire', 'wording', 'prediction', 'daemons/supervise'],
  'replication/plan': ['base', 'wire', 'wording', 'catalog'],
  'replication/machine': ['base', 'wire', 'catalog'],
  'replication/holder': ['base', 'wire', 'catalog', 'replication/machine'],
  'replication/leader': [
    'base',
    'wire',
    'catalog',
    'prediction',
    'replication/machine',
    'replication/plan',
  ],
  'daemons/supervise': ['base', 'wire', 'wording'],
  'search/plan': ['base', 'wire', 'search'],
  'names/edit': [
    'base',
    'wire',
    'catalog',
    'replication/machine',
    'replication/plan',
    'search/plan',
  ],
  'locks/rules': ['base', 'wire'],
  'fleet/rules': ['base', 'wire'],
  'fleet/filecoin/rules': ['base', 'wire', 'wording'],
  'monitoring/rules': ['base', 'wire', 'wording', 'prediction'],
};
const pure = Object.keys(pureLayers);
const belowNode = [
  'base',
  'wire',
  'wording',
  'system',
  'consensus',
  'catalog',
  'prediction',
  'store',
  'mesh',
  'content',
];
const features = [
  'daemons',
  'node',
  'health',
  'replication',
  'operations',
  'fleet',
  'search',
  'monitoring',
  'locks',
];
const contentFeatures = ['pins', 'publish', 'names', 's3', 'backup'];
const belowPins = ['base', 'wire', 'system', 'catalog', 'content', 'node'];
const belowApis = [
  'base',
  'wire',
  'wording',
  'system',
  'catalog',
  'mesh',
  'content',
  ...features,
  'status',
  ...contentFeatures,
];

/** A layer may import from itself and from the layers named here, with their subfolders. */
const layers: Record<string, readonly string[]> = {
  ...pureLayers,
  system: ['base', 'wire'],
  'mesh/pnet': ['base', 'wire'],
  mesh: ['base', 'wire', 'system'],
  store: ['base', 'wire', 'system', 'consensus', 'catalog'],
  content: ['base', 'wire', 'system', 'mesh/pnet', 'node/datadir', 'daemons'],
  daemons: ['base', 'wire', 'wording', 'system'],
  node: [...belowNode, 'daemons'],
  health: [...belowNode, 'daemons', 'node'],
  replication: [...belowNode, 'daemons', 'node', 'health'],
  operations: [...belowNode, 'daemons', 'node', 'health', 'replication'],
  fleet: [...belowNode, 'daemons', 'node', 'health', 'replication', 'operations'],
  search: [...belowNode, 'node', 'health'],
  monitoring: [...belowNode, 'daemons', 'node', 'health', 'replication'],
  locks: [...belowNode, 'node'],
  client: ['base'],
  mcp: ['base', 'wire', 'system', 'daemons', 'search', 'client'],
  status: [...belowNode, ...features],
  pins: [
    ...belowPins,
    'daemons',
    'health',
    'replication',
    'operations',
    'fleet',
    'search',
    'status',
  ],
  publish: [...belowPins, 'health/rules', 'pins'],
  names: [...belowPins, 'daemons', 'replication', 'search/plan', 'pins', 'publish'],
  s3: [...belowPins, 'pins', 'names'],
  backup: [...belowPins, 'store', 'replication', 'operations', 'pins', 'publish', 'names'],
  's3/http': [...belowPins, 'wording', 'status', 'pins', 's3', 'http'],
  http: [...belowApis, 'mcp', 'client'],
  agent: [...belowApis, 'store', 'consensus', 'http', 'client'],
  cli: [
    'base',
    'wire',
    'wording',
    'system',
    'prediction',
    'content/formats',
    ...features,
    'status',
    ...contentFeatures,
    'agent',
    'http',
    'mcp',
    'client',
    'sim',
  ],
  sim: pure,
};

const isBelow = (path: string, folder: string): boolean => path.startsWith(`src/${folder}/`);

/** The innermost layer that holds a file. */
const layerOf = (path: string): string =>
  Object.keys(layers)
    .filter((layer) => isBelow(path, layer))
    .sort((a, b) => b.length - a.length)[0] ?? '';

/** What pure code may not use. */
const bans: readonly (readonly [RegExp, string])[] = [
  [/\basync\b|\bawait\b|\bPromise\b/, 'async'],
  [/\bDate\b/, 'Date'],
  [/\bMath\.random\b/, 'Math.random'],
  [/\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b/, 'timers'],
  [/\bprocess\.|\bperformance\./, 'process'],
  [/\bconsole\.|from 'pino'/, 'a logger'],
  [/from 'node:(fs|net|http|child_process|worker_threads|os|dns|tls)/, 'a Node I/O module'],
];

/** Packages that only some folders may import. */
const owners: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(libp2p$|@libp2p\/|@chainsafe\/)/, ['mesh', 'content/transfer', 'content/ipns']],
  [/^(ipfs-unixfs|blockstore-fs|@ipld\/)/, ['content']],
  [/^fastify/, ['http', 's3/http']],
  [/^commander/, ['cli']],
];

const columnsMax = 100;

interface Source {
  readonly path: string;
  readonly layer: string;
  readonly text: string;
  readonly lines: readonly string[];
}

function filesBelow(folder: string): string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) => join(entry.parentPath, entry.name));
}

const sources: readonly Source[] = filesBelow(join(root, 'src')).map((path) => {
  const text = readFileSync(path, 'utf8');
  const shown = relative(root, path);
  return { path: shown, layer: layerOf(shown), text, lines: text.split('\n') };
});

/** The text without comments and strings, so that prose may name what code may not use. */
function code(text: string): string {
  return text
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ' '))
    .replace(/(^|[^:'"`])\/\/.*$/gm, '$1')
    .replace(/'(?:[^'\\\n]|\\.)*'/g, "''");
}

function importsOf(text: string): string[] {
  return [...text.matchAll(/(?:from|import)\s*\(?\s*'([^']+)'/g)].map((match) => match[1] ?? '');
}

test('every source file belongs to a layer in the import table', () => {
  const unknown = sources
    .filter((source) => !(source.layer in layers))
    .map((source) => source.path);
  expect(unknown).toEqual([]);
});

test('imports go down only', () => {
  const wrong: string[] = [];
  for (const source of sources) {
    for (const target of importsOf(source.text)) {
      if (target.startsWith('.')) {
        const path = join(dirname(source.path), target);
        const allowed = [source.layer, ...(layers[source.layer] ?? [])].some((layer) =>
          isBelow(path, layer),
        );
        if (!allowed) wrong.push(`${source.path} imports ${target}`);
      }
      for (const [pattern, allowed] of owners) {
        if (pattern.test(target) && !allowed.some((folder) => isBelow(source.path, folder)))
          wrong.push(`${source.path} imports ${target}: only ${allowed.join(', ')} may`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

/** The source files that a file imports, with their paths from the root. */
const targetsOf = ({ path, text }: Source): string[] =>
  importsOf(text)
    .filter((target) => target.startsWith('.'))
    .map((target) => join(dirname(path), target));

test('no files import each other in a circle, outside consensus/', () => {
  const waiting = new Map(
    sources
      .filter(({ layer }) => layer !== 'consensus')
      .map((source) => [source.path, targetsOf(source)]),
  );
  // Files that import nothing that is left, or that nothing imports, are in no circle.
  for (let size = 0; size !== waiting.size;) {
    size = waiting.size;
    const imported = new Set([...waiting.values()].flat());
    for (const [path, targets] of waiting)
      if (!imported.has(path) || !targets.some((target) => waiting.has(target)))
        waiting.delete(path);
  }
  expect([...waiting.keys()]).toEqual([]);
});

/** What an API may not do. The timers that it has end with their response. */
const apiBans: readonly (readonly [RegExp, string])[] = [
  [/\bpropose\b|\bproposerOf\b|\bcommit\(/, 'proposes'],
  [/\bcreateReconcileLoop\b|\bcreatePinset\b|\.loops\b/, 'runs a loop'],
  [/\bDatabaseSync\b|\bopenDatabase\b|\bcreatePublicContent\b/, 'has a database'],
  [/(?<!each)\.handle\(/, "calls a route's handler"],
];
const responseTimers = ['src/http/server/access.ts', 'src/http/v1/event.ts'];

test('http/ only translates', () => {
  const apis = sources.filter(({ layer }) => layer === 'http' || layer === 's3/http');
  const wrong = apis.flatMap(({ path, text }) =>
    apiBans.flatMap(([pattern, what]) => (pattern.test(code(text)) ? `${path} ${what}` : [])),
  );
  expect(wrong).toEqual([]);
  const timers = apis.filter(({ text }) => /\bsetInterval\b/.test(code(text)));
  expect(timers.map(({ path }) => path).sort()).toEqual(responseTimers);
});

test('no API imports the routes of another', () => {
  const apiOf = (path: string) => /^src\/http\/(v1|gateway|compat\/\w+)\//.exec(path)?.[1];
  const hasRoutes = new Set(
    sources.flatMap(({ path, text }) => (/\bRoute\b/.test(code(text)) ? path : [])),
  );
  const wrong = sources
    .filter(({ path }) => isBelow(path, 'http') && path !== 'src/http/server/routes.ts')
    .flatMap((source) =>
      targetsOf(source)
        .filter((target) => ![undefined, apiOf(source.path)].includes(apiOf(target)))
        .filter((target) => hasRoutes.has(target))
        .map((target) => `${source.path} imports ${target}`),
    );
  expect(wrong).toEqual([]);
});

test('the folders of content/ import only from those below them', () => {
  const order = ['formats', 'stores', 'transfer', 'pins', 'top level', 'thread'];
  const rankOf = (path: string) =>
    order.indexOf(/^src\/content\/(\w+)\//.exec(path)?.[1] ?? 'top level');
  const wrong = sources
    .filter(({ layer }) => layer === 'content')
    .flatMap(({ path, text }) =>
      importsOf(text)
        .filter((target) => target.startsWith('.'))
        .map((target) => join(dirname(path), target))
        // The engine's interface has the types that all folders share.
        .filter((target) => isBelow(target, 'content') && target !== 'src/content/api.ts')
        .filter((target) => rankOf(target) > rankOf(path))
        .map((target) => `${path} imports ${target}`),
    );
  expect(wrong).toEqual([]);
});

test('pure code has no I/O, clock or randomness', () => {
  const wrong: string[] = [];
  for (const source of sources) {
    if (!pure.includes(source.layer)) continue;
    for (const [pattern, what] of bans) {
      const bare = what.startsWith('a ') ? source.text : code(source.text);
      const line = bare.split('\n').findIndex((text) => pattern.test(text));
      if (line >= 0) wrong.push(`${source.path}:${line + 1} uses ${what}`);
    }
  }
  expect(wrong).toEqual([]);
});

test('the rules of pins, names, buckets and publishing wait for nothing, and read no clock', () => {
  const rules = sources.filter(({ path }) =>
    /^src\/(pins|names|s3|publish)\/(?!edit\/)(\w+\/)?(rules|placement)\.ts$/.test(path),
  );
  const impure = /\b(async|await|Promise|deps|performance|random)\b|Date\.now|Date\(\)/;
  expect(rules.length).toBeGreaterThan(0);
  expect(rules.filter(({ text }) => impure.test(code(text))).map(({ path }) => path)).toEqual([]);
});

test('comments and strings, which the formatter leaves alone, fit its line width', () => {
  const wrong: string[] = [];
  for (const { path, lines } of sources) {
    lines.forEach((line, i) => {
      if (line.length > columnsMax && !line.includes('http'))
        wrong.push(`${path}:${i + 1}: ${line.length} columns`);
    });
  }
  expect(wrong).toEqual([]);
});

test('one file reads the space of a disk, because its unit is easy to get wrong', () => {
  const readers = sources.filter(({ text }) => /\bstatfs(Sync)?\b/.test(code(text)));
  expect(readers.map(({ path }) => path)).toEqual(['src/system/disk-space.ts']);
});

test('no file has a marker for later work, a skipped test or a swallowed error', () => {
  const wrong: string[] = [];
  const all = [
    ...sources.map((source) => source.path),
    ...filesBelow(join(root, 'test')).map((path) => relative(root, path)),
  ];
  for (const path of all) {
    if (path === 'test/tidy.test.ts') continue;
    const text = readFileSync(join(root, path), 'utf8');
    text.split('\n').forEach((line, i) => {
      if (/\b(TODO|FIXME|XXX)\b|@ts-(ignore|expect-error|nocheck)|\bas any\b|: any\b/.test(line))
        wrong.push(`${path}:${i + 1}: ${line.trim()}`);
      // What the machine lacks is the one reason to leave a test out: test/machine.ts.
      if (/\b(it|test|describe|context)\.(skip|todo|only|runIf)/.test(line))
        wrong.push(`${path}:${i + 1}: ${line.trim()}`);
      if (/catch *(\([a-zA-Z_]*\))? *\{ *\}/.test(line))
        wrong.push(`${path}:${i + 1}: an error is swallowed`);
    });
  }
  expect(wrong).toEqual([]);
});

test('every source file opens by saying what it owns', () => {
  const wrong = sources
    .filter((source) => !/^(#!.*\n)?\/\*\*/.test(source.text))
    .map((source) => source.path);
  expect(wrong).toEqual([]);
});

test('unit tests mirror the source folders', () => {
  const wrong = filesBelow(join(root, 'test/unit'))
    .map((path) => relative(join(root, 'test/unit'), path))
    .filter((path) => !existsSync(join(root, 'src', dirname(path))));
  expect(wrong).toEqual([]);
});

test('the image names its user by number: Kubernetes takes no name for one that is not root', () => {
  const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8');
  const [, user, group] = /^USER (\d+):(\d+)$/m.exec(dockerfile) ?? [];
  expect(dockerfile).toContain(`groupadd --gid ${group} bellwether`);
  expect(dockerfile).toContain(`useradd --uid ${user} --gid ${group} `);
});
