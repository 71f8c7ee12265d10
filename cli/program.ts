import { exitStatus, SwarmError } from "../lib/errors.ts";
import { buildVersion } from "../lib/version.ts";
import { givenFlags, isHelpShown, SwarmCommand, UsageError } from "./command.ts";
import { addCompose } from "./commands/compose/index.ts";
import { systemSwarmdAdvice } from "./system-swarmd.ts";
import type { Context } from "./context.ts";
import { errorText, QuietExit } from "./exit.ts";
import { ContextOption } from "./flags/context-option.ts";
import { HostOption } from "./flags/host-option.ts";
import { prepareOutput } from "./flags/output.ts";
import { TeamOption } from "./flags/team-option.ts";
import { tlsOptions } from "./flags/tls-options.ts";
import { usageLine, fullName } from "./help.ts";
import { notingMissing, suggestServices, type MissingServices } from "./missing-services.ts";
import { sharingClients } from "./shared-clients.ts";

/**
 * Builds the command tree of `swarm`. Most commands have only a name and a description; the rest is loaded when
 * they run (see {@link SwarmCommand.later}).
 */
export function buildProgram(context: Context): SwarmCommand {
  const root = new SwarmCommand("swarm");
  root.description("Manage a swarm of machines and the services it runs");
  root.configureOutput({ writeOut: (text) => context.out.write(text) });
  root.version(buildVersion(), "-v, --version", "Print the version and exit");
  root.addOption(new HostOption());
  root.addOption(new ContextOption());
  root.addOption(new TeamOption());
  for (const option of tlsOptions()) root.addOption(option);
  root.hook("preAction", (_, command) => prepareOutput(command as SwarmCommand, context));
  addGroups(root, context);
  addVerbs(root, context);
  addCompose(root, context);
  return root;
}

function addGroups(root: SwarmCommand, context: Context): void {
  root.laterGroup(
    "access",
    "Open the swarm to colleagues, and give them roles",
    async (command) => {
      (await import("./commands/access/index.ts")).addAccessCommands(command, context);
    },
  );
  root.laterGroup("token", "Manage tokens for CI and other programs", async (command) => {
    (await import("./commands/token.ts")).addTokenCommands(command, context);
  });
  root.laterGroup("backup", "Back up and restore data, and the swarm itself", async (command) => {
    (await import("./commands/backup/index.ts")).addBackup(command, context);
  });
  root.laterGroup("config", "Manage configuration files for services", async (command) => {
    (await import("./commands/config/index.ts")).addConfigCommands(command, context);
  });
  root.laterGroup("context", "Manage contexts: named addresses of swarms", async (command) => {
    (await import("./commands/context/index.ts")).addContextCommands(command, context);
  });
  root.laterGroup("secret", "Manage passwords and keys for services", async (command) => {
    (await import("./commands/secret/index.ts")).addSecretCommands(command, context, "secret");
  });
  root.laterGroup("image", "Manage the images on the nodes", async (command) => {
    (await import("./commands/image/index.ts")).addImageCommands(command, context);
  });
  root.laterGroup("migrate", "Move a Docker swarm to Skep, or back", async (command) => {
    (await import("./commands/migrate.ts")).addMigrateCommands(command, context);
  });
  root.laterGroup("network", "Manage networks", async (command) => {
    (await import("./commands/network/index.ts")).addNetworkCommands(command, context);
  });
  root.laterGroup("node", "Manage nodes: the machines of the swarm", async (command) => {
    (await import("./commands/node/index.ts")).addNodeCommands(command, context);
  });
  root.laterGroup("proxy", "Serve services over HTTPS", async (command) => {
    (await import("./sites/proxy-commands.ts")).addProxyCommands(command, context);
  });
  root.laterGroup("team", "Manage teams and their quotas", async (command) => {
    (await import("./commands/team.ts")).addTeamCommands(command, context);
  });
  root.laterGroup("notify", "Send the doctor's findings to webhooks", async (command) => {
    (await import("./commands/notify/index.ts")).addNotifyCommands(command, context);
  });
  root.laterGroup("service", "Create, scale and update services", async (command) => {
    (await import("./commands/service/index.ts")).addServiceCommands(command, context);
  });
  root.laterGroup("stack", "Manage applications made of several services", async (command) => {
    (await import("./commands/stack/index.ts")).addStackCommands(command, context);
  });
  root.laterGroup("task", "Inspect tasks, and run commands in them", async (command) => {
    (await import("./commands/task/index.ts")).addTaskCommands(command, context);
  });
  root.laterGroup("volume", "Manage the volumes on the nodes", async (command) => {
    (await import("./commands/volume/index.ts")).addVolumeCommands(command, context);
  });
}

function addVerbs(root: SwarmCommand, context: Context): void {
  root.later("apply", "Show what a stack file would change, and deploy it", async (command) => {
    (await import("./commands/apply.ts")).addApply(command, context);
  });
  root.later("ca", "Display and rotate the root CA", async (command) => {
    (await import("./commands/ca.ts")).addCa(command, context);
  });
  root.later("completion", "Print the completion script of a shell", async (command) => {
    (await import("./commands/completion.ts")).addCompletion(command, context);
  });
  const complete = async (command: SwarmCommand): Promise<void> => {
    (await import("./commands/completion.ts")).addComplete(command, root, context);
  };
  root.later("__complete", "", complete, { hidden: true });
  root.later("dashboard", "Show the swarm in a browser", async (command) => {
    (await import("./commands/dashboard.ts")).addDashboard(command, context);
  });
  const dial = async (command: SwarmCommand): Promise<void> => {
    (await import("./commands/dial-stdio.ts")).addDialStdio(command, context);
  };
  root.later("dial-stdio", "", dial, { hidden: true });
  root.later("doctor", "Diagnose the swarm, and suggest what to do", async (command) => {
    (await import("./commands/doctor.ts")).addDoctor(command, context);
  });
  root.later("events", "Show what happens in the swarm, as it happens", async (command) => {
    (await import("./commands/events.ts")).addEvents(command, context);
  });
  root.later("help", "Show all commands, or the help of one", async (command) => {
    (await import("./commands/help.ts")).addHelp(command, root, context);
  });
  root.later("history", "Show what was changed, and who did it", async (command) => {
    (await import("./commands/history.ts")).addHistory(command, context);
  });
  root.later("info", "Display information about the swarm and this node", async (command) => {
    (await import("./commands/info.ts")).addInfo(command, context);
  });
  root.later("init", "Initialize a swarm", async (command) => {
    (await import("./commands/init.ts")).addInit(command, context);
  });
  root.later(
    "install",
    "Set up this machine: systemd, kernel limits, completion",
    async (command) => {
      (await import("./commands/install.ts")).addInstall(command, context);
    },
  );
  root.later("join", "Join a swarm as a node and/or manager", async (command) => {
    (await import("./commands/join.ts")).addJoin(command, context);
  });
  root.later("join-token", "Manage join tokens", async (command) => {
    (await import("./commands/join-token/index.ts")).addJoinToken(command, context);
  });
  root.later("leave", "Leave the swarm", async (command) => {
    (await import("./commands/leave.ts")).addLeave(command, context);
  });
  root.later("invite", "Let a colleague or CI work on a project", async (command) => {
    (await import("./commands/invite.ts")).addInvite(command, context);
  });
  root.later("login", "Log in to a swarm with an invitation or a token", async (command) => {
    (await import("./commands/login.ts")).addLogin(command, context);
  });
  root.later("logout", "Revoke the current login, and remove its contexts", async (command) => {
    (await import("./commands/login.ts")).addLogout(command, context);
  });
  root.later("whoami", "Show your name, role and team", async (command) => {
    (await import("./commands/login.ts")).addWhoami(command, context);
  });
  root.later("logs", "Fetch the logs of services or tasks, or of this project", async (command) => {
    (await import("./commands/service/logs.ts")).addProjectOrServiceLogs(command, context);
  });
  root.later("ps", "List the tasks of the swarm, or of some services", async (command) => {
    (await import("./commands/ps.ts")).addPs(command, context);
  });
  root.later(
    "recover",
    "Regain the quorum after losing most managers for good",
    async (command) => {
      (await import("./commands/recover.ts")).addRecover(command, context);
    },
  );
  root.later("rejoin", "Reconnect this node after an address has changed", async (command) => {
    (await import("./commands/rejoin.ts")).addRejoin(command, context);
  });
  root.later("run", "Run a command in a one-off task of a service", async (command) => {
    (await import("./commands/run.ts")).addRun(command, context);
  });
  root.later(
    "status",
    "Show projects, backups, nodes and what needs attention",
    async (command) => {
      (await import("./commands/status.ts")).addStatus(command, context);
    },
  );
  root.later("top", "Show nodes, services and waiting tasks, live", async (command) => {
    (await import("./commands/top.ts")).addTop(command, context);
  });
  root.later("uninstall", "Remove what 'swarm install' set up", async (command) => {
    (await import("./commands/uninstall.ts")).addUninstall(command, context);
  });
  root.later("unlock", "Unlock a manager that autolock has locked", async (command) => {
    (await import("./commands/unlock.ts")).addUnlock(command, context);
  });
  root.later("unlock-key", "Manage the unlock key", async (command) => {
    (await import("./commands/unlock-key.ts")).addUnlockKey(command, context);
  });
  root.later("update", "Change the settings of the swarm", async (command) => {
    (await import("./commands/update.ts")).addUpdate(command, context);
  });
  root.later("upgrade", "Upgrade Skep on all nodes, one at a time, over SSH", async (command) => {
    (await import("./commands/upgrade.ts")).addUpgrade(command, context);
  });
  root.later("version", "Show the versions of this program and of swarmd", async (command) => {
    (await import("./commands/version.ts")).addVersion(command, context);
  });
}

/** How a command ended: its exit status, and the error that ended it, if any. */
export interface Outcome {
  readonly status: number;
  readonly error?: unknown;
}

/** Runs one command line. Errors are printed to `err`. */
export async function runProgram(argv: readonly string[], context: Context): Promise<Outcome> {
  const missing: MissingServices = new Map();
  const sharing = sharingClients(context);
  const program = buildProgram(notingMissing(sharing, missing));
  program.hook("preAction", async (_, command) => {
    if (command.args.length === 0 && givenFlags(command).length === 0) return;
    await (await import("./short-names.ts")).resolveServiceNames(command as SwarmCommand, sharing);
  });
  try {
    if (argv.length === 0) {
      program.outputHelp();
      return { status: 0 };
    }
    if (argv.some((word) => word.includes("\0")))
      throw new SwarmError("invalid", "an argument contains a NUL character");
    await program.parseAsync([...argv], { from: "user" });
    return { status: 0 };
  } catch (error) {
    const status = await reportError(error, context);
    if (!context.signal.aborted) await suggestServices(missing, context);
    if (status === 0) return { status };
    return { status, error: error instanceof QuietExit ? (error.cause ?? error) : error };
  }
}

async function reportError(error: unknown, context: Context): Promise<number> {
  if (isHelpShown(error)) return 0;
  if (error instanceof QuietExit) return error.exit;
  if (context.signal.aborted) return exitStatus(context.signal.reason);
  if (error instanceof UsageError) {
    const { command } = error;
    const usage = `Usage:  ${usageLine(command)}`;
    const more = `Run '${fullName(command)} --help' for more information`;
    context.err.write(`swarm: ${error.message}\n\n${usage}\n\n${more}\n`);
    return error.exit;
  }
  context.err.write(
    `swarm: ${(await systemSwarmdAdvice(error, context)) ?? errorText(error, context.env)}\n`,
  );
  return exitStatus(error);
}
