/**
 * Which module defines which commands. A command line loads only the module of its first word,
 * because loading all of them takes several times as long as Node takes to start.
 */
import type { Command } from 'commander';
import type { Act, Run } from './command.ts';
import type { Io } from './io.ts';

/** The keys list the names and aliases of the commands that a module adds. */
type Modules<Add> = Readonly<Record<string, () => Promise<Add>>>;

/** These commands call an agent, and get the common options. */
const connecting: Modules<(program: Command, act: Act) => void> = {
  'status members nodes leader': async () =>
    (await import('./commands/status.ts')).addStatusCommands,
  top: async () => (await import('./commands/top.ts')).addTopCommand,
  ui: async () => (await import('./commands/ui.ts')).addUiCommand,
  events: async () => (await import('./commands/events.ts')).addEventsCommand,
  'support-bundle': async () =>
    (await import('./commands/support-bundle.ts')).addSupportBundleCommand,
  health: async () => (await import('./commands/health.ts')).addHealthCommand,
  alerts: async () => (await import('./commands/alert.ts')).addAlertCommands,
  'what-if': async () => (await import('./commands/what-if.ts')).addWhatIfCommand,
  doctor: async () => (await import('./doctor/doctor-command.ts')).addDoctorCommand,
  'add get': async () => (await import('./commands/content.ts')).addContentCommands,
  'ls cat du': async () => (await import('./commands/files.ts')).addFileCommands,
  'put rm mv cp mkdir': async () => (await import('./commands/edit.ts')).addEditCommands,
  'pin usage gc': async () => (await import('./commands/pin.ts')).addPinCommands,
  adopt: async () => (await import('./commands/adopt.ts')).addAdoptCommand,
  name: async () => (await import('./commands/name.ts')).addNameCommands,
  sync: async () => (await import('./commands/sync.ts')).addSyncCommand,
  public: async () => (await import('./commands/public.ts')).addPublicCommand,
  suspended: async () => (await import('./commands/suspended.ts')).addSuspendedCommand,
  share: async () => (await import('./commands/share.ts')).addShareCommands,
  search: async () => (await import('./commands/search.ts')).addSearchCommand,
  graph: async () => (await import('./commands/graph.ts')).addGraphCommands,
  index: async () => (await import('./commands/shared-index.ts')).addIndexCommands,
  daemon: async () => (await import('./commands/daemon.ts')).addDaemonCommands,
  'switchover drain undrain leave forget pause resume safe-to-stop': async () =>
    (await import('./commands/operation.ts')).addOperationCommands,
  'why why-not': async () => (await import('./commands/why.ts')).addWhyCommands,
  'token role revoke': async () => (await import('./commands/identity.ts')).addIdentityCommands,
  'api-token audit': async () => (await import('./commands/api-token.ts')).addApiTokenCommands,
  'network-key': async () => (await import('./commands/network-key.ts')).addNetworkKeyCommands,
  authority: async () => (await import('./commands/authority.ts')).addAuthorityCommands,
  lock: async () => (await import('./lock/command.ts')).addLockCommand,
  mcp: async () => (await import('./commands/mcp.ts')).addMcpCommand,
};

/** These commands declare all their options themselves. */
const standalone: Modules<(program: Command, io: Io, exit: Run, act: Act) => void> = {
  'backup restore': async () => (await import('./commands/backups.ts')).addBackupCommands,
  'recover rejoin repair': async () => (await import('./commands/recovery.ts')).addRecoveryCommands,
  agent: async () => (await import('./commands/agent.ts')).addAgentCommand,
  'init join': async () => (await import('./commands/join.ts')).addJoinCommands,
  kubernetes: async () => (await import('./kubernetes/command.ts')).addKubernetesCommands,
  config: async () => (await import('./commands/config.ts')).addConfigCommands,
  demo: async () => (await import('./demo/command.ts')).addDemoCommand,
  update: async () => (await import('./commands/update.ts')).addUpdateCommand,
  sim: async () => (await import('./commands/sim.ts')).addSimCommand,
};

function load<Add>(modules: Modules<Add>, word: string | undefined): Promise<Add[]> {
  const chosen = Object.entries(modules).filter(
    ([words]) => word === undefined || words.split(' ').includes(word),
  );
  return Promise.all(chosen.map(([, loadOne]) => loadOne()));
}

export const hasModule = (word: string): boolean =>
  Object.keys({ ...connecting, ...standalone }).some((words) => words.split(' ').includes(word));

/** Adds the commands of the module that defines `word`, or without it those of all modules. */
export async function addCommands(
  program: Command,
  io: Io,
  exit: Run,
  word?: string,
): Promise<void> {
  const [{ actFor, addCommonOptions }, first, second] = await Promise.all([
    import('./act.ts'),
    load(connecting, word),
    load(standalone, word),
  ]);
  const act = actFor(io, exit);
  for (const add of first) add(program, act);
  program.commands.forEach(addCommonOptions);
  for (const add of second) add(program, io, exit, act);
}
