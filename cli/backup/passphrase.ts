import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import { readText, type Context } from "../context.ts";
import { textFlag } from "../flags/option.ts";

/** Sources of a passphrase. It is never an argument, because other users can see those. */
export interface PassphraseFlags {
  readonly passphraseFile?: string;
}

export function addPassphraseFlag(command: SwarmCommand): SwarmCommand {
  const about = "Read the passphrase from a file, - for standard input (default: ask for it)";
  return command.addOption(textFlag("passphrase-file", about, "file"));
}

function checked(passphrase: string): string {
  if (passphrase !== "") return passphrase;
  throw invalid("the passphrase is empty: type one, or use --passphrase-file");
}

async function fromFile(file: string, context: Context): Promise<string> {
  return checked((await readText(file, context)).replace(/\r?\n$/, ""));
}

/** Returns the passphrase of an encrypted file. `file` names it in the prompt. */
export async function knownPassphrase(
  file: string,
  { passphraseFile }: PassphraseFlags,
  context: Context,
): Promise<string> {
  if (passphraseFile !== undefined) return fromFile(passphraseFile, context);
  if (file === "-")
    throw invalid("the backup comes from standard input and is encrypted: use --passphrase-file");
  // A manager with autolock names its default backups of the state after the key that encrypts them.
  const what = /\.key-\w+\.backup$/.test(file) ? "Unlock key" : "Passphrase";
  return checked(await context.ask(`${what} of ${file}: `, context.signal, true));
}

/** The passphrase to encrypt with; undefined unless a flag asks for encryption. The prompt asks for it twice. */
export async function newPassphrase(
  { encrypt, passphraseFile }: PassphraseFlags & { readonly encrypt?: boolean },
  context: Context,
): Promise<string | undefined> {
  if (passphraseFile !== undefined) return fromFile(passphraseFile, context);
  if (!encrypt) return undefined;
  const first = checked(await context.ask("Passphrase: ", context.signal, true));
  if (!context.terminal.isInputTTY) return first;
  if ((await context.ask("Repeat the passphrase: ", context.signal, true)) === first) return first;
  throw invalid("the two passphrases differ: try again");
}
