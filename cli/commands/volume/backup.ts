import { invalid } from "../../../lib/errors.ts";
import { writeProved } from "../../../lib/proved-file.ts";
import { sealed, unsealed } from "../../../contract/sealed-stream.ts";
import { write } from "../../../lib/stream-write.ts";
import { formatBytes } from "../../../lib/units.ts";
import { verifyArchive } from "../../../contract/volume-archive/archive.ts";
import { addPassphraseFlag, newPassphrase, type PassphraseFlags } from "../../backup/passphrase.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { addPlaceFlags, CURRENT_COPY, type PlaceFlags } from "./place.ts";
import { callTo } from "../../../client/api.ts";
import { operation } from "../../../client/calls/operation.ts";

interface BackupFlags extends PlaceFlags, PassphraseFlags {
  readonly encrypt?: boolean;
  readonly exec?: string;
  readonly force?: boolean;
  readonly quiet?: boolean;
  readonly stop?: boolean;
}

export function addVolumeBackup(command: SwarmCommand, context: Context): void {
  command
    .argument("VOLUME")
    .argument("file|-")
    .addOptions(
      boolFlag("encrypt", "Encrypt the file with a passphrase"),
      textFlag(
        "exec",
        "Shell command or JSON array to run first, in the task that uses it",
        "command",
      ),
      boolFlag(
        "f,force",
        "Replace the file if it exists; with --stop, disregard skep.min-available",
      ),
      boolFlag("q,quiet", "Suppress progress output"),
      boolFlag("stop", "Stop the tasks that write to the volume, instead of pausing them"),
    );
  addPassphraseFlag(addPlaceFlags(command, CURRENT_COPY)).action(
    async (name: string, file: string, flags: BackupFlags) => {
      const size = await backUp(name, file, flags, command, context);
      if (file !== "-") context.out.write(`Backed up ${name} to ${file} (${formatBytes(size)}).\n`);
    },
  );
}

/** Returns the size of the file. */
async function backUp(
  name: string,
  path: string,
  flags: BackupFlags,
  command: SwarmCommand,
  context: Context,
): Promise<number> {
  const { signal, clock } = context;
  if (path === "-" && context.out.isTTY)
    throw invalid("standard output is a terminal: redirect it, or name a file");
  const api = await apiOf(command, context);
  const passphrase = await newPassphrase(flags, context);
  const random = await context.random();
  using work = dataWorkOf(api, context, flags);
  const query = { node: flags.node, runtime: flags.runtime };
  // `--force` overrides skep.min-available only together with `--stop`: a script that only wants to replace its file
  // has not agreed to an outage.
  const Force = flags.stop && flags.force;
  const input = { name, query, body: { Stop: flags.stop, Command: flags.exec, Force } };
  const archive = operation(work, callTo("POST /skep/v1/volumes/:name/backup", input));
  const content = passphrase === undefined ? archive : sealed(archive, passphrase, random);
  if (path !== "-") {
    const verify = (written: AsyncIterable<Uint8Array>): Promise<unknown> =>
      verifyArchive(unsealed(written, () => Promise.resolve(passphrase ?? "")));
    const file = { path, replace: flags.force === true, signal };
    return (await writeProved(file, content, verify, { clock, random })).size;
  }
  context.out.requireReader?.();
  for await (const chunk of content) await write(context.terminal.output, chunk, signal);
  return 0;
}
