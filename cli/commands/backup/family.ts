/** The commands of `swarm backup`, and the older spellings under which they still run. */
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { fullName } from "../../help.ts";

interface BackupCommand {
  readonly usual: string;
  readonly older: string;
  readonly description: string;
  readonly load: () => Promise<(command: SwarmCommand, context: Context) => void>;
}

/** In the order of the help. */
export const BACKUP_COMMANDS: readonly BackupCommand[] = [
  {
    usual: "swarm backup ls",
    older: "swarm volume backups",
    description: "List the backups of services' volumes on all nodes",
    load: async () => (await import("../volume/backups.ts")).addBackupLs,
  },
  {
    usual: "swarm backup create",
    older: "swarm service backup",
    description: "Back up the volumes of a service now, as its schedule would",
    load: async () => (await import("../service/backup.ts")).addServiceBackup,
  },
  {
    usual: "swarm backup restore",
    older: "swarm service restore",
    description: "Return the volumes of a service to one of its backups",
    load: async () => (await import("../service/backup.ts")).addServiceRestore,
  },
  {
    usual: "swarm backup files",
    older: "swarm service files",
    description: "List the files in a backup of a service, or restore some of them",
    load: async () => (await import("../service/files.ts")).addServiceFiles,
  },
  {
    usual: "swarm backup drill",
    older: "swarm service drill",
    description: "Test the latest backup of a service with its check, on a restored copy",
    load: async () => (await import("../service/backup.ts")).addServiceDrill,
  },
  {
    usual: "swarm backup recover",
    older: "swarm volume recover",
    description: "Restore the volumes of a lost node, or those that a node lacks",
    load: async () => (await import("../volume/recover.ts")).addVolumeRecover,
  },
  {
    usual: "swarm backup save",
    older: "swarm volume backups save",
    description: "Write one of the listed backups to a file",
    load: async () => (await import("../volume/backups.ts")).addBackupSave,
  },
  {
    usual: "swarm backup rm",
    older: "swarm volume backups rm",
    description: "Delete listed backups, or whole sets",
    load: async () => (await import("../volume/backups.ts")).addBackupRm,
  },
  {
    usual: "swarm backup operations",
    older: "swarm volume operations",
    description: "List running and recent backups, restores and recoveries",
    load: async () => (await import("../volume/operations.ts")).addVolumeOperations,
  },
  {
    usual: "swarm backup volume save",
    older: "swarm volume backup",
    description: "Write a volume to a tar archive",
    load: async () => (await import("../volume/backup.ts")).addVolumeBackup,
  },
  {
    usual: "swarm backup volume restore",
    older: "swarm volume restore",
    description: "Fill a volume from a tar archive",
    load: async () => (await import("../volume/restore.ts")).addVolumeRestore,
  },
  {
    usual: "swarm backup volume verify",
    older: "swarm volume backups verify",
    description: "Verify the archive of a volume, offline",
    load: async () => (await import("../volume/backups.ts")).addVolumeVerify,
  },
  {
    usual: "swarm backup state save",
    // This is the group itself, so `addBackup` gives it the older meaning.
    older: "swarm backup FILE",
    description: "Write the swarm's state to a file, without volume data",
    load: async () => (await import("./save-state.ts")).addSaveState,
  },
  {
    usual: "swarm backup state restore",
    older: "swarm restore",
    description: "Restore a swarm from a backup of its state",
    load: async () => (await import("../restore.ts")).addRestore,
  },
  {
    usual: "swarm backup state verify",
    older: "swarm backup verify",
    description: "Verify a backup of the state and show its content, offline",
    load: async () => (await import("./verify.ts")).addBackupVerify,
  },
];

/** Adds those of {@link BACKUP_COMMANDS} whose usual or older spelling is the name of `parent` and one more word. */
export function addBackupCommands(parent: SwarmCommand, context: Context): void {
  const below = new RegExp(`^${fullName(parent)} ([a-z]+)$`);
  for (const { usual, older, description, load } of BACKUP_COMMANDS)
    for (const spelling of [usual, older]) {
      const name = below.exec(spelling)?.[1];
      if (name === undefined) continue;
      const complete = async (command: SwarmCommand): Promise<void> => {
        (await load())(command, context);
        addBackupCommands(command, context);
      };
      const hidden = spelling === older;
      const command = parent.later(name, description, complete, { hidden });
      if (hidden) command.usualSpelling = usual;
    }
}
