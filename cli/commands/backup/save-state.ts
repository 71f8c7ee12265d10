import { PassThrough } from "node:stream";
import { isSwarmError, messageOf, SwarmError, unavailable } from "../../../lib/errors.ts";
import type { BackupSummary } from "../../../contract/backup-summary.ts";
import { writeProved } from "../../../lib/proved-file.ts";
import { sealed, unsealed } from "../../../contract/sealed-stream.ts";
import { formatBytes } from "../../../lib/units.ts";
import { write } from "../../../lib/stream-write.ts";
import { callTo, type Api } from "../../../client/api.ts";
import { addPassphraseFlag, newPassphrase, type PassphraseFlags } from "../../backup/passphrase.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { backupText } from "../../render/backup-text.ts";

interface BackupFlags extends PassphraseFlags {
  readonly encrypt?: boolean;
  readonly force?: boolean;
  readonly quiet?: boolean;
}

const IN_CLEAR =
  "The backup contains the swarm's secrets and the key of its CA: protect it from other users, or use --encrypt.\n";
const NO_VOLUMES =
  "This backup has only the swarm's state, and no data of volumes, such as a database. To back up a service's data: swarm backup create SERVICE\n";

export function addSaveState(command: SwarmCommand, context: Context): void {
  command
    .argument("file|-")
    .addOption(boolFlag("encrypt", "Encrypt the file with a passphrase"))
    .addOption(boolFlag("f,force", "Replace the file if it exists"))
    .addOption(boolFlag("q,quiet", "Suppress progress output"));
  addPassphraseFlag(command).action((file: string, flags: BackupFlags) =>
    runBackup(file, flags, command, context),
  );
}

async function runBackup(
  file: string,
  flags: BackupFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  const passphrase = await newPassphrase(flags, context);
  const report = (text: string): void => {
    if (!flags.quiet) context.err.write(text);
  };
  if (file === "-") {
    report(backupText(await toOutput(await readState(api, context), passphrase, context)));
  } else {
    const random = await context.random();
    const state = await readState(api, context);
    const content = passphrase === undefined ? state : sealed(state, passphrase, random);
    const { proof, size } = await writeProved(
      { path: file, replace: flags.force === true, signal: context.signal },
      content,
      (written) => {
        report("The state is written. Verifying it by restoring it in memory.\n");
        const clear = unsealed(written, () => Promise.resolve(passphrase ?? ""));
        return context.proveBackup(clear, context.signal);
      },
      { clock: context.clock, random },
    );
    context.out.write(`Backed up to ${file} (${formatBytes(size)}).\n${backupText(proof)}`);
  }
  if (passphrase === undefined) report(IN_CLEAR);
  report(NO_VOLUMES);
}

async function readState(api: Api, { signal }: Context): Promise<AsyncIterable<Uint8Array>> {
  const body = await api.stream(callTo("GET /skep/v1/backup"));
  return (async function* () {
    try {
      for await (const chunk of body) yield chunk as Uint8Array;
    } catch (cause) {
      signal.throwIfAborted();
      const text = `the manager closed the connection (${messageOf(cause)}): try again, or use another one with -H`;
      throw unavailable(text, { cause });
    }
  })();
}

/**
 * Writes the state to standard output and verifies it at the same time. Output cannot be taken back, so only the
 * exit status says whether the backup is valid.
 */
async function toOutput(
  state: AsyncIterable<Uint8Array>,
  passphrase: string | undefined,
  context: Context,
): Promise<BackupSummary> {
  const { signal, terminal } = context;
  context.out.requireReader?.();
  const copy = new PassThrough();
  const proof = context.proveBackup(copy, signal);
  proof.catch(() => copy.destroy());
  const copied = (async function* () {
    for await (const chunk of state) {
      await write(copy, chunk, signal);
      yield chunk;
    }
    copy.end();
  })();
  const content =
    passphrase === undefined ? copied : sealed(copied, passphrase, await context.random());
  try {
    for await (const chunk of content) await write(terminal.output, chunk, signal);
    return await proof;
  } catch (error) {
    copy.destroy();
    const text = `the output is not a valid backup: ${messageOf(error)}`;
    throw new SwarmError(isSwarmError(error) ? error.code : "internal", text, { cause: error });
  }
}
