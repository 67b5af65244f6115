/**
 * The entry point. It starts on Node 20 or newer and, if that version is not supported, re-runs the
 * command with the packaged Node 26. It must import nothing that Node 20 cannot load.
 */
import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { nodesWanted, packagedNode, platformRefusal, runsOn } from './node-version.ts';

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
  const { agentNodeFlags } = await import('../system/heap-flags.ts');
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

/** Holds the pid of the launcher, and then also that of the process which it started. */
const launcherVariable = 'BELLWETHER_LAUNCHER';
const launcherCheckMs = 500;

/**
 * Passes on a kill -9 of the launcher, which forwards the other signals itself. A pipe would not
 * survive a restart in place, so the parent's pid is polled. Children ignore the variable.
 */
function endWithLauncher(): void {
  const own = String(process.pid);
  const [launcher, launched = own] = process.env[launcherVariable]?.split(' ') ?? [];
  if (!launcher || launched !== own) return;
  process.env[launcherVariable] = `${launcher} ${own}`;
  setInterval(() => {
    if (String(process.ppid) !== launcher) process.kill(process.pid, 'SIGKILL');
  }, launcherCheckMs).unref();
}

/** Runs the same command line with another Node, and exits with its code. */
async function runBy(node: string): Promise<void> {
  const args = process.argv.slice(1);
  // Replace this process where possible, so that a signal to its pid reaches the agent.
  process.execve?.(node, [node, ...args], process.env);
  const { spawn } = await import('node:child_process');
  const { constants } = await import('node:os');
  const env = { ...process.env, [launcherVariable]: String(process.pid) };
  const child = spawn(node, args, { stdio: 'inherit', env });
  for (const signal of ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => {
      // A terminal's keys reach both processes. The child drops other repeats (signal-echo.ts).
      const isKey = (signal === 'SIGINT' || signal === 'SIGQUIT') && process.stdin.isTTY;
      if (!isKey) child.kill(signal);
    });
  // The first would open Node's debugger here, and the second would end the child too.
  for (const signal of ['SIGUSR1', 'SIGUSR2'] as const) process.on(signal, () => undefined);
  child.on('error', (error) => {
    process.stderr.write(`bellwether: ${node} can't be run: ${error.message}\n`);
    process.exitCode = 1;
  });
  child.on('exit', (code, signal) => {
    process.exitCode = signal === null ? (code ?? 1) : 128 + constants.signals[signal];
  });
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
  const { leaveRoomForBuffers, setFirstHeapFlags } = await import('../system/heap-flags.ts');
  setFirstHeapFlags(runsAgent);
  if (streaming.test(process.argv[2] ?? '')) {
    const { limitYoungGeneration } = await import('../system/young-generation.ts');
    limitYoungGeneration({ startsBusy: true });
    leaveRoomForBuffers();
  }
  return runsAgent ? loadBundle('agent') : import('./run.ts');
}

const refusal = platformRefusal(process.platform, process.arch);
const fits = runsOn(process.versions.node);
const packaged = fits ? null : packagedNode();
// An update may have linked this very Node as the packaged one, which would start itself for ever.
const mayBeLinked = Number.parseInt(process.versions.node, 10) >= 24;
const isSame = mayBeLinked && packaged !== null && realpathSync(packaged) === process.execPath;
const other = isSame ? null : packaged;
if (refusal !== null) {
  process.stderr.write(`bellwether: ${refusal}\n`);
  process.exitCode = 1;
} else if (fits) {
  endWithLauncher();
  await startAnew();
  hideJoinToken();
  const { run } = await load();
  await run();
} else if (other !== null) {
  hideJoinToken();
  await runBy(other);
} else {
  const script = fileURLToPath(new URL('../scripts/postinstall.mjs', import.meta.url));
  process.stderr.write(
    `bellwether: it needs ${nodesWanted}; this is ${process.version}, and npm has not run the ` +
      'script that installs one beside it. Run that as the user who installed the package:\n' +
      `  node '${script.replaceAll("'", "'\\''")}'\n`,
  );
  process.exitCode = 1;
}
