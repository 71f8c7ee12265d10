import { SwarmError } from "../lib/errors.ts";
import { readInput } from "../lib/read-input.ts";
import { textOf } from "../lib/text-file.ts";
import type { BackupPlace } from "../manager/data/backup-schedule.ts";

interface PlaceOptions {
  readonly dir: string;
  readonly passphraseFile?: string | undefined;
}

/** Where scheduled backups go. The passphrase is read for each one, so that it can be changed. */
export function backupPlaceOf({ dir, passphraseFile: file }: PlaceOptions): BackupPlace {
  return {
    dir,
    async passphrase() {
      if (file === undefined) return undefined;
      const passphrase = textOf(await readInput(file), file).replace(/\r?\n$/, "");
      if (passphrase !== "") return passphrase;
      throw new SwarmError("invalid", `${file} is empty: write the passphrase for backups into it`);
    },
  };
}
