import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { warnOfDrill } from "./catalog.ts";
import { noteDamage } from "./found-damage.ts";
import { chooseFiles, setOf } from "../../model/backup-sets.ts";
import { fillFromFile } from "./transfer.ts";
import { inconsistencyOf } from "./live-copies.ts";
import { warnOfConversion } from "./old-backups.ts";

/**
 * Chooses matching backups for the volumes, and unpacks each into a temporary volume beside the real one. Returns the
 * backup that each volume got. If one is damaged, the choice is repeated without it. Other errors may be transient, so
 * they never lead to an older backup set.
 * @param candidates see {@link chooseFiles}, also for `live`
 */
export async function fillFromSets(
  candidates: ReadonlyMap<PlacedVolume, readonly StoredBackup[]>,
  live: ReadonlySet<StoredBackup>,
  modules: DataModules,
  client: Client,
): Promise<ReadonlyMap<PlacedVolume, StoredBackup>> {
  const sound = new Map(candidates);
  const filled = new Map<PlacedVolume, StoredBackup>();
  for (;;) {
    const chosen = chooseFiles(sound, live);
    const lacking = [...sound.keys()].find((to) => !chosen.has(to));
    if (lacking)
      throw new SwarmError(
        "not-found",
        `volume ${lacking.volume.name} has no backup that is sound among those asked for. For other sets: swarm backup ls`,
        { details: { reason: "no-sound-backup", name: lacking.volume.name } },
      );
    const [to, file] = [...chosen].find(([one, its]) => filled.get(one)?.id !== its.id) ?? [];
    if (!to || !file) break;
    const isNewSet = [...filled.values()].every((one) => setOf(one) !== setOf(file));
    if (isNewSet) warnOfDrill(file, modules, client);
    try {
      filled.delete(to);
      await fillFromFile(to, file, modules, client);
      filled.set(to, file);
    } catch (error) {
      if (!isSwarmError(error, "invalid")) throw error;
      const { message } = await noteDamage(file, error, modules, client.signal);
      warn(client, `Backup ${file.id} on ${file.hostname} cannot be used: ${message}`);
      sound.set(
        to,
        (sound.get(to) ?? []).filter((other) => other !== file),
      );
    }
  }
  for (const file of filled.values()) warnOfConversion(file, client);
  for (const file of filled.values()) if (live.has(file)) warn(client, inconsistencyOf(file));
  return filled;
}
