/** The sections of `swarm --help`, which must fit one screen: a new command displaces another. */
export const DAILY_COMMANDS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Form a swarm and run services": {
    init: "Start a swarm, with this machine as its first manager",
    join: "Add this machine, with a token from 'swarm join-token'",
    node: "List and manage nodes; 'node add' sets up machines over SSH",
    service: "Create, update, scale and roll back services",
  },
  "Work with the Compose project in this folder": {
    up: "Deploy it; --plan only shows what would change",
    logs: "Show the output of its services",
    exec: "Run a command in a service",
    down: "Remove its services, but not their data",
    compose: "Use the other commands of docker compose, such as stop and run",
    "proxy enable": "Serve HTTPS, with Let's Encrypt",
  },
  "Watch and protect": {
    status: "See each project's health, release and last backup",
    dashboard: "See the swarm and its logs in a browser",
    doctor: "Find out what is wrong, and what to do",
    backup: "List, make and restore backups",
  },
};

/** The sections of `swarm help all`. Every top-level command is in exactly one. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly string[]>> = {
  "Set up a swarm": ["install", "init", "join-token", "join", "node"],
  "Work with a project": ["up", "down", "stop", "start", "restart", "exec", "compose"],
  "Run applications": ["service", "stack", "run", "cp"],
  "Provide what applications need": ["proxy", "network", "volume", "image", "secret", "config"],
  "See what is running": ["status", "ps", "logs", "top", "dashboard", "info"],
  "Find problems": ["doctor", "task", "events", "history", "notify"],
  "Share the swarm": ["invite", "access", "team", "token"],
  "Maintain the swarm": ["update", "upgrade", "ca", "unlock", "unlock-key", "leave", "uninstall"],
  "Back up and recover": ["backup", "recover", "rejoin"],
  "Come from Docker's swarm mode": ["migrate", "apply"],
  "Set up this client": ["login", "logout", "whoami", "context", "completion", "version", "help"],
};

/** Commands that are easily confused, with what sets each apart. The help of one lists the others of its set. */
const CONFUSABLE: readonly Readonly<Record<string, string>>[] = [
  {
    update: "change the settings of the swarm",
    upgrade: "install another version of Skep on the nodes",
    "node reboot": "patch and reboot the nodes' machines",
    "service update": "change a service, such as its image",
  },
  {
    "backup restore": "return the data of a service or project to a backup",
    "backup recover": "restore a lost node's volumes on other nodes",
    "backup volume restore": "fill one volume from an archive",
    "backup state restore": "rebuild the swarm from a file, without data",
    "backup offsite restore": "rebuild the swarm and its data from the repository",
    recover: "regain the quorum from a surviving manager",
    rejoin: "reconnect a node after an address has changed",
  },
  {
    "backup create": "back up a service's data now, on the nodes",
    "backup save": "write such a backup to a file",
    "backup volume save": "write the present data of one volume to a file",
    "backup state save": "write the swarm's state to a file, without data",
  },
  {
    "backup drill": "check that a service starts from its backup",
    "backup volume verify": "check the archive of a volume",
    "backup state verify": "check a file with the swarm's state",
  },
  { join: "add this machine to a swarm", "node add": "add other machines, over SSH" },
  {
    "node drain": "move the tasks off a node, which stays a member",
    "node evict": "replace the tasks of a disconnected node now",
    "node retire": "move everything off a node, and remove it",
    "node rm": "remove another node from the swarm",
    leave: "take this node out of the swarm",
  },
  {
    up: "deploy a project: the usual way",
    "stack deploy": "deploy a stack file of Docker's swarm mode",
    apply: "the same, after showing the changes and asking",
  },
  { run: "run a command in a new task", "service exec": "run a command in a running task" },
  {
    restart: "stop all tasks of a service, and start them again",
    "service restart": "replace its tasks one by one",
  },
  { "service move": "move one replica with its data", "service rebalance": "even out the tasks" },
  {
    events: "follow what happens now",
    history: "list who changed what",
    "service history": "list the revisions of one service",
  },
  {
    "token create": "let a program use the API",
    invite: "let a person or CI work on a project",
    "access invite": "let a person log in",
    "join-token create": "let a machine join",
  },
  {
    top: "watch the whole swarm",
    "task top": "list the processes of one task",
    "compose top": "list the processes of a project",
  },
  { ps: "list the tasks of the swarm", "compose ps": "list the containers of a project" },
  {
    "service wait": "wait until a service runs",
    "compose wait": "wait until a service has ended",
  },
  { unlock: "enter the key on a locked manager", "unlock-key": "print or rotate the key" },
];

/** The commands that may be confused with `name`, such as `swarm update`, and what each is for. */
export function seeAlso(name: string): readonly (readonly [command: string, purpose: string])[] {
  const own = name.replace(/^swarm /, "");
  return CONFUSABLE.filter((set) => own in set)
    .flatMap((set) => Object.entries(set).filter(([other]) => other !== own))
    .map(([other, purpose]) => [`swarm ${other}`, purpose]);
}

/** Commands that people know from other tools, and those that do the job here. */
export const GUESSES: ReadonlyMap<string, string> = new Map([
  ["deploy", '"swarm up"'],
  [
    "restore",
    '"swarm backup restore SERVICE", or for the swarm itself "swarm backup state restore"',
  ],
  ["rollback", '"swarm stack rollback STACK" or "swarm service rollback SERVICE"'],
  ["scale", '"swarm service scale SERVICE=REPLICAS"'],
]);
