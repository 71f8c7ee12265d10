import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";

interface BackupCommand {
  readonly description: string;
  readonly load: () => Promise<(command: SwarmCommand, context: Context) => void>;
}

/** In the order of the help. */
type Commands = Readonly<Record<string, BackupCommand>>;

const COMMANDS: Commands = {
  ls: {
    description: "List the backups of volumes: all, or those of a service or project",
    load: async () => (await import("../volume/backups.ts")).addBackupLs,
  },
  create: {
    description: "Back up the volumes of a service or project now",
    load: async () => (await import("../service/backup.ts")).addBackupCreate,
  },
  restore: {
    description: "Return the volumes of a service or project to a backup, or undo that",
    load: async () => (await import("./restore.ts")).addBackupRestore,
  },
  files: {
    description: "List the files in a backup of a service, or restore some of them",
    load: async () => (await import("../service/files.ts")).addServiceFiles,
  },
  drill: {
    description: "Test the latest backup of a service with its check, on a restored copy",
    load: async () => (await import("../service/backup.ts")).addServiceDrill,
  },
  recover: {
    description: "Restore the volumes of a lost node, or those that a node lacks",
    load: async () => (await import("../volume/recover.ts")).addVolumeRecover,
  },
  save: {
    description: "Write one of the listed backups to a file",
    load: async () => (await import("../volume/backups.ts")).addBackupSave,
  },
  rm: {
    description: "Delete listed backups, or whole sets",
    load: async () => (await import("../volume/backups.ts")).addBackupRm,
  },
  operations: {
    description: "List running and recent backups, restores, recoveries and moves",
    load: async () => (await import("../volume/operations.ts")).addVolumeOperations,
  },
};

const VOLUME_COMMANDS: Commands = {
  save: {
    description: "Write a volume to a tar archive",
    load: async () => (await import("../volume/backup.ts")).addVolumeBackup,
  },
  restore: {
    description: "Fill a volume from a tar archive",
    load: async () => (await import("../volume/restore.ts")).addVolumeRestore,
  },
  verify: {
    description: "Verify the archive of a volume, offline",
    load: async () => (await import("../volume/backups.ts")).addVolumeVerify,
  },
};

const STATE_COMMANDS: Commands = {
  save: {
    description: "Write the swarm's state to a file, without volume data",
    load: async () => (await import("./save-state.ts")).addSaveState,
  },
  restore: {
    description: "Restore a swarm from a backup of its state",
    load: async () => (await import("../restore.ts")).addRestore,
  },
  verify: {
    description: "Verify a backup of the state and show its content, offline",
    load: async () => (await import("./verify.ts")).addBackupVerify,
  },
};

/** Words that people try after `swarm backup`, by the command that does the job. */
const GUESSES: Readonly<Record<string, readonly string[]>> = {
  ls: ["list", "show", "status", "info", "inspect", "ps", "history"],
  create: ["add", "make", "now", "run", "start"],
  rm: ["remove", "delete", "prune"],
  drill: ["check", "test"],
  "state verify": ["verify"],
  "--help": ["help"],
};

function addCommands(group: SwarmCommand, commands: Commands, context: Context): void {
  for (const [name, { description, load }] of Object.entries(commands))
    group.later(name, description, async (command) => (await load())(command, context));
}

/** A word that is no command is most likely the service to back up, or the file to write. */
function adviceOn(word: string): string {
  const meant = Object.keys(GUESSES).find((name) => GUESSES[name]?.includes(word));
  if (meant) return `Did you mean "swarm backup ${meant}"?`;
  return [
    `To back up the data of a service or project: swarm backup create ${/^\w[\w-]*$/.test(word) ? word : "SERVICE"}`,
    "To write the swarm's state, with its secrets but without that data: swarm backup state save FILE",
  ].join("\n");
}

/**
 * The error for an unknown word in a group where people look for the commands of `swarm backup`. The usual suggestion
 * goes by spelling, and would offer `remove` for `restore`.
 */
export function backupAdvice(word: string, usual: string): string {
  return word.startsWith("backup") || Object.hasOwn(COMMANDS, word)
    ? `unknown command '${word}'\nBackups have their own commands. See "swarm backup --help"`
    : usual;
}

export function addBackup(backup: SwarmCommand, context: Context): void {
  backup.explainUnknown = (word, usual) => `${usual}\n${adviceOn(word)}`;
  addCommands(backup, COMMANDS, context);
  backup.laterGroup(
    "offsite",
    "Manage the copies of backups in a restic repository",
    async (offsite) => {
      (await import("./offsite.ts")).addOffsite(offsite, context);
    },
  );
  backup.laterGroup("volume", "Save one volume to a tar archive, or fill it from one", (group) =>
    Promise.resolve(addCommands(group, VOLUME_COMMANDS, context)),
  );
  backup.laterGroup("state", "Save or restore the swarm itself, without volume data", (group) =>
    Promise.resolve(addCommands(group, STATE_COMMANDS, context)),
  );
}
