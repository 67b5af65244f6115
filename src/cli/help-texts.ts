/** What the help says beyond each command's own description: topics, examples and look-alikes. */

export interface Topic {
  /** The word after `help`. No command has this name. */
  readonly name: string;
  readonly heading: string;
  readonly summary: string;
  readonly commands: string;
}

/** In the order shown. */
export const topics: readonly Topic[] = [
  {
    name: 'start',
    heading: 'Get started',
    summary: 'create a cluster, add machines and check the set-up',
    commands: 'demo init agent token join ui doctor completion',
  },
  {
    name: 'watch',
    heading: 'Watch the cluster',
    summary: 'members, health, alerts, events and why a node leads',
    commands: 'status top members usage leader health alerts events why why-not what-if',
  },
  {
    name: 'content',
    heading: 'Store and find content',
    summary: 'pins, names, public sites, secret links and search',
    commands: 'add sync get ls cat du pin name public share search graph index mcp',
  },
  {
    name: 'edit',
    heading: 'Edit a name',
    summary: 'change single files in a name, a folder with versions',
    commands: 'put rm mv cp mkdir',
  },
  {
    name: 'operate',
    heading: 'Operate',
    summary: 'daemons, settings, maintenance, updates, locks and removing nodes',
    commands:
      'daemon config lock gc switchover drain undrain pause resume safe-to-stop update leave ' +
      'forget',
  },
  {
    name: 'access',
    heading: 'Control access',
    summary: 'tokens for applications, roles, keys and the audit log',
    commands: 'api-token audit role revoke authority network-key',
  },
  {
    name: 'backups',
    heading: 'Back up and recover',
    summary: 'back up, restore, and recover a node or the quorum',
    commands: 'backup restore suspended repair recover rejoin support-bundle',
  },
  {
    name: 'more',
    heading: 'More',
    summary: 'take over an ipfs-cluster, Kubernetes and the simulator',
    commands: 'adopt kubernetes sim version help',
  },
];

/** The commands of `--help`, each with a summary that fits one line. */
export const everyday: Readonly<Record<string, string>> = {
  demo: 'try a cluster of five agents on this machine',
  init: 'create a cluster',
  agent: "run this machine's agent",
  join: "add this machine, with a token from 'token create'",
  status: 'show the leader, the members and what needs attention',
  leader: 'show who leads',
  members: 'list the members with their roles and ranks',
  health: 'show the health scores, and what lowers them',
  daemon: 'list, start and restart kubo, ipfs-cluster and Lotus',
  lock: 'run a command on one machine at a time',
  ui: 'sign in to the dashboard',
  add: 'store files or folders',
};

/** Commands that are easy to confuse, and what each is for. Each one's help names the others. */
export const lookAlikes: readonly Readonly<Record<string, string>>[] = [
  {
    token: 'lets machines join the cluster',
    'api-token': 'lets an application or a person use the HTTP API',
  },
  {
    leave: 'removes the running node that you ask, after moving its copies',
    forget: 'removes a member whose machine is gone for good',
    revoke: 'removes a member that is not trusted, and refuses its key',
  },
  {
    repair: 'mends the damaged data folder of one stopped node',
    recover: 'continues from a surviving node after the quorum is lost for good',
    rejoin: 'brings a stopped node into the cluster that recover has continued',
    restore: 'makes a new cluster from a backup, or brings content back from one',
  },
  {
    rm: 'removes files from a name, and makes a new version of it',
    'pin rm': 'unpins a CID, so that its copies are deleted',
    'name rm': 'removes a whole name with all its versions',
  },
  {
    add: 'stores a file or folder once, as a pin',
    sync: 'makes a name equal to a local folder, as a new version',
    put: 'uploads files into a name, and keeps its other files',
  },
  {
    share: 'makes a secret link that expires',
    public: 'lists what --public has opened to everyone',
  },
];

/** The commands that this one, such as `pin rm`, may be mistaken for. */
export function lookAlikesOf(name: string): [name: string, purpose: string][] {
  const group = lookAlikes.find((one) => Object.hasOwn(one, name)) ?? {};
  return Object.entries(group).filter(([other]) => other !== name);
}

export const examples: Readonly<Record<string, readonly string[]>> = {
  add: ['add report.pdf photos/ --min 3 --wait', 'add --car site.car --name site'],
  sync: ['sync dist site --public --wait', 'sync ~/notes notes --watch'],
  put: ['put beach.jpg @family/photos/', 'put ~/scans @family/papers'],
  cp: ['cp @family:41/notes.txt @family/', 'cp @family/photos/beach.jpg @site/images/'],
  get: ['get CID/notes/todo.txt -o -'],
  ls: ['ls --sort size', 'ls photos/2019'],
  cat: ['cat notes/todo.txt', 'cat @family:41/notes.txt'],
  share: ['share @family/2019 --for 7d', 'share rm ID'],
  search: ['search how to restore a backup', 'search invoice --media-type application/pdf'],
  pin: ['pin add CID --name site --wait', 'pin ls --state under-replicated --watch'],
  name: [
    'name set site CID',
    'name history @site/index.html',
    'name rollback site',
    'get @site/index.html',
  ],
  index: ['index status', 'index import embeddings vectors.jsonl'],
  graph: ['graph neighbors CID/readme.md --direction both'],
  status: ['status --node worker-1', 'status --check'],
  events: ['events -f --type member', 'events --all -f'],
  lock: ['lock reindex -- ./reindex.sh', 'lock nightly --no-wait --hold 1h -- ./report.sh'],
  'what-if': ['what-if lose worker-1 worker-2', 'what-if --zone rack-a', 'what-if add --bytes 4TB'],
  daemon: ['daemon ls --watch', 'daemon restart ipfs'],
  backup: [
    'backup --to s3://bucket/cluster --key-file backup.key',
    'backup schedule --to /mnt/backup/cluster --key-file /root/backup.key',
    'backup ls --from /mnt/backup/cluster --key-file backup.key',
    'backup cluster.backup',
  ],
  restore: [
    'restore --from /mnt/backup/cluster --key-file backup.key --only @family/photos',
    'restore --from s3://bucket/cluster --key-file backup.key --data /var/lib/bellwether',
  ],
  drain: ['drain worker-2 --reason "new disk"'],
  completion: [
    'completion bash >> ~/.bash_completion',
    'completion zsh > ~/.zfunc/_bellwether',
    'completion fish > ~/.config/fish/completions/bellwether.fish',
  ],
};

/** Advice for users who look for a file's versions under another command. */
export const versionsAdvice =
  "'bellwether name history @NAME/path' lists the versions of a file, " +
  "'bellwether cp @NAME:VERSION/path @NAME/path' puts one back, and " +
  "'bellwether name rollback NAME' does so for a whole name";

/** Words that people try as commands. The nearest spelling would mislead them. */
const naturalWords: Readonly<Record<string, string>> = {
  'history versions rollback undo revert': versionsAdvice,
  'start run serve up':
    "'bellwether agent' runs this machine's agent, and 'bellwether daemon start' starts a daemon",
  'stop restart down':
    "End an agent with Ctrl-C or systemctl, after 'bellwether safe-to-stop'. " +
    "'bellwether daemon stop' and 'daemon restart' act on a daemon",
  'logs log':
    "'bellwether events' shows what happened, and 'bellwether daemon logs' a daemon's log",
  'watch monitor': "'bellwether top' and 'bellwether events -f' watch the cluster",
  'info peers': "'bellwether status' shows the cluster, and 'bellwether members' its members",
};

export function adviceOnWord(word: string): string | null {
  return (
    Object.entries(naturalWords).find(([words]) => words.split(' ').includes(word))?.[1] ?? null
  );
}
