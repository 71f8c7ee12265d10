import type { Command } from "commander";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";

interface ComposeCommand {
  readonly description: string;
  /** Whether `swarm NAME` is this command too. @default false */
  readonly hasShortForm?: true;
  readonly load: () => Promise<(command: SwarmCommand, context: Context) => void>;
}

const COMMANDS: Readonly<Record<string, ComposeCommand>> = {
  build: {
    description: "Build the images of this project for the next swarm up",
    load: async () => (await import("./build.ts")).addComposeBuild,
  },
  create: {
    description: "Deploy services without starting them",
    load: async () => (await import("./up.ts")).addComposeCreate,
  },
  rm: {
    description: "Remove stopped services, but not their data",
    load: async () => (await import("./rm.ts")).addComposeRm,
  },
  cp: {
    description: "Copy files between a service and this machine",
    hasShortForm: true,
    load: async () => (await import("./cp.ts")).addComposeCp,
  },
  down: {
    description: "Remove the services of this project, but not their data",
    hasShortForm: true,
    load: async () => (await import("./down.ts")).addComposeDown,
  },
  exec: {
    description: "Run a command in a running service of the project",
    hasShortForm: true,
    load: async () => (await import("./exec.ts")).addComposeExec,
  },
  kill: {
    description: "Stop services by killing their tasks",
    load: async () => (await import("./stop.ts")).addComposeKill,
  },
  pull: {
    description: "Check this project's images at their registries, and say which have changed",
    load: async () => (await import("./pull.ts")).addComposePull,
  },
  restart: {
    description: "Stop services of this project, and start them again",
    hasShortForm: true,
    load: async () => (await import("./stop.ts")).addComposeRestart,
  },
  run: {
    description: "Run a one-off command of a service, with its volumes and dependencies",
    load: async () => (await import("./run.ts")).addComposeRun,
  },
  start: {
    description: "Start the stopped services of this project",
    hasShortForm: true,
    load: async () => (await import("./stop.ts")).addComposeStart,
  },
  stop: {
    description: "Stop services of this project, and keep their data and settings",
    hasShortForm: true,
    load: async () => (await import("./stop.ts")).addComposeStop,
  },
  config: {
    description: "Print the Compose files as one, with their variables replaced",
    load: async () => (await import("./config.ts")).addComposeConfig,
  },
  images: {
    description: "List the images of the containers",
    load: async () => (await import("./facts.ts")).addComposeImages,
  },
  logs: {
    description: "Show the output of the services",
    load: async () => (await import("./logs.ts")).addComposeLogs,
  },
  ls: {
    description: "List the projects of the swarm",
    load: async () => (await import("./ls.ts")).addComposeLs,
  },
  port: {
    description: "Print the address at which a port is published",
    load: async () => (await import("./facts.ts")).addComposePort,
  },
  ps: {
    description: "List the containers of the project",
    load: async () => (await import("./ps.ts")).addComposePs,
  },
  up: {
    description: "Run the Compose project in this folder, or some of its services",
    hasShortForm: true,
    load: async () => (await import("./up.ts")).addComposeUp,
  },
  top: {
    description: "List the processes of the containers",
    load: async () => (await import("./facts.ts")).addComposeTop,
  },
  version: {
    description: "Print the version of Skep",
    load: async () => (await import("./version.ts")).addComposeVersion,
  },
  volumes: {
    description: "List the volumes of the project",
    load: async () => (await import("./facts.ts")).addComposeVolumes,
  },
  wait: {
    description: "Wait until services have ended, and exit with their status",
    load: async () => (await import("./facts.ts")).addComposeWait,
  },
};

const NO_PAUSE = 'a swarm replaces tasks that do not answer. Use "swarm stop" and "swarm start"';

/** Compose's other commands, each with the reason or with what does the job here. */
const REFUSED: ReadonlyMap<string, string> = new Map([
  ["attach", 'use "swarm compose logs -f SERVICE", or "swarm exec SERVICE COMMAND"'],
  ["bridge", "a swarm runs Compose files as they are"],
  ["commit", 'tasks are replaceable. Build the image with "swarm compose build"'],
  ["convert", 'use "swarm compose config"'],
  ["events", 'use "swarm events"'],
  ["export", 'use "swarm cp SERVICE:PATH -"'],
  ["pause", NO_PAUSE],
  ["publish", "a swarm reads projects from files, not from registries"],
  ["push", '"swarm up --build" sends images to the nodes. For a registry, use "docker push"'],
  ["scale", 'use "swarm service scale SERVICE=REPLICAS", or deploy.replicas in the file'],
  ["stats", 'use "swarm task stats SERVICE"'],
  ["unpause", NO_PAUSE],
  ["watch", 'a swarm runs images. Deploy a change with "swarm up --build"'],
]);

/** The names of the commands that are also commands of `swarm` itself. */
export const SHORT_FORMS: readonly string[] = Object.keys(COMMANDS).filter(
  (name) => COMMANDS[name]?.hasShortForm,
);

/** Whether `command` is one of `swarm compose`, or its short form. */
export function isOfCompose(command: Command): boolean {
  const { parent } = command;
  return parent?.parent ? parent.name() === "compose" : SHORT_FORMS.includes(command.name());
}

async function addProjectFlags(command: SwarmCommand): Promise<void> {
  (await import("../../compose/project-flags.ts")).addProjectFlags(command);
}

/** Adds `swarm compose`, with the commands of `docker compose`, and their short forms. */
export function addCompose(root: SwarmCommand, context: Context): void {
  root.laterGroup("compose", "Work with a project, as docker compose does", async (compose) => {
    compose.sharesFlags = true;
    compose.refusedCommands = REFUSED;
    await addProjectFlags(compose);
    const { addDisplayFlags, displayContext, dryRunFlag } =
      await import("../../compose/display-flags.ts");
    addDisplayFlags(compose);
    for (const [name, { description, load }] of Object.entries(COMMANDS))
      compose.later(name, description, async (command) => {
        (await load())(command, displayContext(command, context));
        if (!command.options.some(({ long }) => long === "--dry-run"))
          command.addOptions(...dryRunFlag());
      });
  });
  for (const [name, { description, hasShortForm, load }] of Object.entries(COMMANDS))
    if (hasShortForm)
      root.later(name, description, async (command) => {
        (await load())(command, context);
        await addProjectFlags(command);
      });
}
