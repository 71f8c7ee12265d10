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
  up: {
    description: "Run the Compose project in this folder, or some of its services",
    hasShortForm: true,
    load: async () => (await import("./up.ts")).addComposeUp,
  },
};

/** The names of the commands that are also commands of `swarm` itself. */
export const SHORT_FORMS: readonly string[] = Object.keys(COMMANDS).filter(
  (name) => COMMANDS[name]?.hasShortForm,
);

async function addProjectFlags(command: SwarmCommand): Promise<void> {
  (await import("../../compose/project-flags.ts")).addProjectFlags(command);
}

/** Adds `swarm compose`, with the commands of `docker compose`, and their short forms. */
export function addCompose(root: SwarmCommand, context: Context): void {
  root.laterGroup("compose", "Work with a project, as docker compose does", async (compose) => {
    compose.sharesFlags = true;
    await addProjectFlags(compose);
    for (const [name, { description, load }] of Object.entries(COMMANDS))
      compose.later(name, description, async (command) => (await load())(command, context));
  });
  for (const [name, { description, hasShortForm, load }] of Object.entries(COMMANDS))
    if (hasShortForm)
      root.later(name, description, async (command) => {
        (await load())(command, context);
        await addProjectFlags(command);
      });
}
