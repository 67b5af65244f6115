/**
 * The entry point. It refuses an older Node with one line, so its static imports must load on any.
 */
import { nodeRefusal, platformRefusal } from './node-version.ts';

// The log's fsync shares libuv's thread pool with all file operations of the content thread, which
// could occupy the default four threads.
process.env.UV_THREADPOOL_SIZE ??= '16';

const runsAgent = process.argv[2] === 'agent' || process.argv[2] === 'join';

/**
 * Re-executes an agent in place with three settings that are read only at process start:
 * - A fixed mmap threshold. Otherwise glibc stops returning large buffers to the system, and an
 *   agent that served a 1 GB file keeps 1 GB.
 * - Two malloc arenas. With one for each thread, memory that one has freed is lost to the others.
 * - A bound for V8's young generation.
 */
async function startAnew(): Promise<void> {
  const { env, execPath, execArgv, argv, platform } = process;
  const isSet = env.MALLOC_MMAP_THRESHOLD_ !== undefined;
  if (isSet || platform !== 'linux' || !runsAgent || !process.execve) return;
  const { agentNodeFlags } = await import('#base/system/heap-flags.ts');
  // An update passes the flags of the earlier program on.
  const added = agentNodeFlags().filter((flag) => !execArgv.includes(flag));
  const settings = { MALLOC_ARENA_MAX: '2', ...env, MALLOC_MMAP_THRESHOLD_: '131072' };
  process.execve(execPath, [execPath, ...added, ...execArgv, ...argv.slice(1)], settings);
}

/**
 * Hides the join token from the process list. It contains the network key, and `join` keeps running
 * as the agent.
 */
function hideJoinToken(): void {
  const words = process.argv.slice(2);
  if (words[0] !== 'join') return;
  const shown = words.map((word) => (word.startsWith('bw1_') ? 'bw1_...' : word));
  process.title = ['bellwether', ...shown].join(' ');
}

declare const __BELLWETHER_BUILD__: string;

/** These commands have a bundle of one file. See scripts/bundle/quick.mjs. */
const quick = /^(version|--version|-V|status|members|nodes|leader|ls|cat|du)$/;
const streaming = /^(backup|restore)$/;

/** Loads the bundle with this name, or the sources. */
async function loadBundle(name: string): Promise<typeof import('./run.ts')> {
  if (typeof __BELLWETHER_BUILD__ !== 'string') return import('./run.ts');
  return import(new URL(`${name}-${__BELLWETHER_BUILD__}.mjs`, import.meta.url).href);
}

async function load(): Promise<typeof import('./run.ts')> {
  if (quick.test(process.argv[2] ?? '')) return loadBundle('quick');
  const { leaveRoomForBuffers, setFirstHeapFlags } = await import('#base/system/heap-flags.ts');
  setFirstHeapFlags(runsAgent);
  if (streaming.test(process.argv[2] ?? '')) {
    const { limitYoungGeneration } = await import('#base/system/young-generation.ts');
    limitYoungGeneration({ startsBusy: true });
    leaveRoomForBuffers();
  }
  return runsAgent ? loadBundle('agent') : import('./run.ts');
}

const refusal =
  platformRefusal(process.platform, process.arch) ?? nodeRefusal(process.versions.node);
if (refusal === null) {
  await startAnew();
  hideJoinToken();
  const { run } = await load();
  await run();
} else {
  process.stderr.write(`bellwether: ${refusal}\n`);
  process.exitCode = 1;
}
