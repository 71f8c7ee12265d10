import { invalid } from "../../lib/errors.ts";
import { unsealed } from "../../contract/sealed-stream.ts";
import type { Context } from "../context.ts";
import { knownPassphrase, type PassphraseFlags } from "./passphrase.ts";

/** Opens a backup and decrypts it if necessary, asking for the passphrase. `-` is standard input. */
export async function openBackup(
  file: string,
  flags: PassphraseFlags,
  context: Context,
): Promise<AsyncIterable<Uint8Array>> {
  if (file === "-" && flags.passphraseFile === "-")
    throw invalid(
      "the backup and its passphrase cannot both come from standard input: name a file for one of them",
    );
  const mustBeSealed = flags.passphraseFile !== undefined;
  const passphrase = (): Promise<string> => knownPassphrase(file, flags, context);
  return unsealed(await context.openFile(file), passphrase, { mustBeSealed });
}
