import { stat } from "node:fs/promises";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { restoreVolume } from "../../../client/calls/volumes.ts";
import { ByteReader } from "../../../lib/byte-reader.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { openBackup } from "../../backup/open-backup.ts";
import { addPassphraseFlag, type PassphraseFlags } from "../../backup/passphrase.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { boolFlag } from "../../flags/option.ts";
import { addPlaceFlags, type PlaceFlags } from "./place.ts";

interface RestoreFlags extends PlaceFlags, PassphraseFlags {
  readonly overwrite?: boolean;
  readonly quiet?: boolean;
  readonly stop?: boolean;
}

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/** `swarm volume restore VOLUME FILE`. */
export function addVolumeRestore(command: SwarmCommand, context: Context): void {
  command
    .argument("VOLUME")
    .argument("file|-")
    .addOption(boolFlag("overwrite", "Replace the data that the volume has"))
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .addOption(boolFlag("stop", "Stop the tasks that use the volume while its data is replaced"));
  addPassphraseFlag(addPlaceFlags(command)).action(
    async (name: string, file: string, flags: RestoreFlags) => {
      const { node, runtime, stop, overwrite } = flags;
      const api = await apiOf(command, context);
      // A wrong passphrase is refused here, before anything is prepared on the node.
      const reader = new ByteReader(await openBackup(file, flags, context));
      const isGzip = await reader.beginsWith(GZIP_MAGIC);
      const archive = isGzip ? gunzipped(reader.rest(), file) : reader.rest();
      const sizeBytes = file === "-" ? 0 : (await stat(file)).size;
      using work = dataWorkOf(api, context, flags);
      await restoreVolume(work, { name, node, runtime }, { archive, sizeBytes, stop, overwrite });
    },
  );
}

async function* gunzipped(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
): AsyncIterable<Uint8Array> {
  try {
    // Its errors are thrown by the loop.
    yield* pipeline(Readable.from(chunks), createGunzip({ chunkSize: 1 << 18 }), () => {});
  } catch (cause) {
    if (isSwarmError(cause)) throw cause;
    throw new SwarmError("invalid", `${file} is damaged: ${messageOf(cause)}`, { cause });
  }
}
