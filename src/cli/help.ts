/** Groups the commands by task in `--help`, and adds examples. */
import type { Command, HelpConfiguration } from 'commander';

/** In the order shown. A command that is not named here comes last. */
const groups: Readonly<Record<string, string>> = {
  'Get started:': 'demo init token join agent ui doctor completion',
  'Watch the cluster:': 'status top members usage leader health alerts events why why-not what-if',
  'Store and find content:': 'add sync get ls cat du pin name public share search graph index mcp',
  'Edit a name:': 'put rm mv cp mkdir',
  'Operate:':
    'daemon config gc switchover drain undrain pause resume safe-to-stop update leave forget',
  'Control access:': 'api-token audit role revoke authority network-key',
  'Back up and recover:': 'backup restore repair recover rejoin support-bundle',
};

const examples: Readonly<Record<string, readonly string[]>> = {
  '': [
    'demo',
    'add ~/reports --wait',
    'search cooling costs',
    'top --url http://a:9099,http://b:9099',
  ],
  add: ['add report.pdf photos/ --min 3 --wait', 'add --car site.car --name site'],
  sync: ['sync dist site --public --wait', 'sync ~/notes notes --watch'],
  put: ['put beach.jpg @family/photos/', 'put ~/scans @family/papers'],
  cp: ['cp @family/photos/beach.jpg @site/images/', 'cp OLD_CID/notes.txt @family/'],
  get: ['get CID/notes/todo.txt -o -'],
  ls: ['ls --sort size', 'ls photos/2019'],
  cat: ['cat notes/todo.txt'],
  share: ['share @family/2019 --for 7d', 'share rm ID'],
  search: ['search how to restore a backup', 'search invoice --media-type application/pdf'],
  pin: ['pin add CID --name site --wait', 'pin ls --state under-replicated --watch'],
  name: ['name set site CID', 'name rollback site', 'get @site/index.html'],
  index: ['index status', 'index import embeddings vectors.jsonl'],
  graph: ['graph neighbors CID/readme.md --direction both'],
  events: ['events -f --type member'],
  'what-if': ['what-if lose worker-1 worker-2', 'what-if --zone rack-a', 'what-if add --bytes 4TB'],
  daemon: ['daemon ls --watch', 'daemon restart ipfs'],
  drain: ['drain worker-2 --reason "new disk"'],
  completion: [
    'completion bash >> ~/.bash_completion',
    'completion zsh > ~/.zfunc/_bellwether',
    'completion fish > ~/.config/fish/completions/bellwether.fish',
  ],
};

/** Commander leaves descriptions unbroken beside a wide first column, so that is kept narrow. */
export const narrowHelp: HelpConfiguration = {
  minWidthToWrap: 16,
  subcommandTerm: (command) => [command.name(), ...command.aliases()].join('|'),
};

export function arrangeHelp(program: Command): void {
  const order = Object.values(groups).join(' ').split(' ');
  const placeOf = (command: Command): number => order.indexOf(command.name()) >>> 0;
  (program.commands as Command[]).sort((a, b) => placeOf(a) - placeOf(b));
  program.commandsGroup('More:').helpCommand(true);
  for (const command of [program, ...program.commands]) {
    const name = command === program ? '' : command.name();
    const [heading = 'More:'] =
      Object.entries(groups).find(([, names]) => names.split(' ').includes(name)) ?? [];
    command.helpGroup(heading);
    const lines = examples[name]?.map((example) => `  bellwether ${example}`);
    if (lines !== undefined) command.addHelpText('after', `\nExamples:\n${lines.join('\n')}`);
  }
}
