import { ago } from "../../../lib/ago.ts";
import { byName } from "../../../lib/by-name.ts";
import type { VolumeBackup } from "../../../contract/api/data-types.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { namesText } from "../../../lib/counted.ts";
import { hasReason, invalid, onCode } from "../../../lib/errors.ts";
import { writeCopy } from "../../../lib/proved-file.ts";
import { write } from "../../../lib/stream-write.ts";
import { formatBytes } from "../../../lib/units.ts";
import { verifyArchive } from "../../../contract/volume-archive/archive.ts";
import { openArchive } from "../../backup/open-archive.ts";
import { addPassphraseFlag, type PassphraseFlags } from "../../backup/passphrase.ts";
import { subjectOf } from "../../backup/subject.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { warnOfSkipped } from "../../data/inventory.ts";
import { replicaNamed } from "../../data/replica-name.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import {
  OBJECT,
  renderListing,
  type Listing,
  type ListOptions,
  type Row,
} from "../../render/listing.ts";
import { printable } from "../../render/printable.ts";
import { actionOnEach } from "../../verbs/each.ts";
import { send, callTo, type Api } from "../../../client/api.ts";
import { listServices } from "../../../client/calls/services.ts";
import { stackFilters } from "../../../client/stack/stack-objects.ts";
import { localVolumes } from "../../../contract/views/volumes.ts";
import { operation } from "../../../client/calls/operation.ts";

interface FileFlags {
  readonly force?: boolean;
  readonly node?: string;
}

const LISTING: Listing<VolumeBackup> = {
  table:
    "{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.SourceNode}}\t{{.StoredOn}}\t{{.Set}}\t{{.Drill}}\t{{.Added}}\t{{.Kept}}",
  headers: {
    ID: "ID",
    CreatedSince: "CREATED",
    Size: "SIZE",
    Added: "ADDED",
    Kind: "KIND",
    SourceNode: "FROM NODE",
    StoredOn: "STORED ON",
    Set: "SET",
    Drill: "DRILL",
    Kept: "KEPT",
    Volume: "VOLUME",
    DataID: "LINEAGE",
  },
  quiet: "{{.ID}}",
  wide: { KIND: (backup) => kindOf(backup).Kind, LINEAGE: ({ DataID }) => DataID },
};

/**
 * The result of the backup's own drill (a test restore, with the service's check), or else when its service has last
 * passed one.
 */
function drillText(backup: VolumeBackup, service: Service | undefined, nowMs: number): string {
  const {
    PassedAt,
    PassedSets = [],
    FailedSets = [],
    Failure,
    WasOffsite,
  } = service?.DrillStatus ?? {};
  const set = backup.Set ?? backup.ID;
  const when = (time: string): string => ago(time, nowMs).toLowerCase();
  const source = WasOffsite ? " (off-site)" : "";
  if (Failure?.Set === set) return `failed ${when(Failure.At)}`;
  if (FailedSets.includes(set)) return "failed";
  if (!service?.Spec.Labels?.["skep.backup.check"]) return "-";
  if (PassedAt === undefined) return "- (none has passed)";
  return PassedSets.includes(set)
    ? `passed ${when(PassedAt)}${source}`
    : `- (last pass ${when(PassedAt)})`;
}

function kindOf({ StoredOn }: VolumeBackup): { readonly Added: string; readonly Kind: string } {
  // Only nodes know how much space a backup has added. The off-site repository stores unchanged data once, whether the
  // backup was full or incremental.
  if (StoredOn.every(({ NodeID }) => NodeID === "off-site")) return { Added: "-", Kind: "-" };
  const added = StoredOn.flatMap(({ Added }) => Added ?? []);
  const full = StoredOn.flatMap(({ Node, FullReason }) =>
    FullReason ? `full on ${Node}: ${FullReason}` : [],
  );
  const kinds = added.length > 0 ? ["incremental", ...full] : full;
  return {
    Added: added.length > 0 ? formatBytes(Math.min(...added)) : "all",
    Kind: printable(kinds.join("; ")) || "full",
  };
}

/** The backups of each volume, the newest last. */
function rowsOf(
  backups: readonly VolumeBackup[],
  services: readonly Service[],
  nowMs: number,
): readonly Row[] {
  const named = new Map(services.map((service) => [service.Spec.Name, service]));
  return backups
    .toSorted((a, b) => byName(a.ID, b.ID))
    .map((backup) => ({
      [OBJECT]: backup,
      ID: backup.ID,
      CreatedSince: ago(backup.CreatedAt, nowMs),
      Size: formatBytes(backup.Size),
      ...kindOf(backup),
      SourceNode: backup.SourceNode || "-",
      StoredOn: [
        ...new Set(
          backup.StoredOn.map(({ Node, Damage }) => (Damage ? `${Node} (damaged)` : Node)),
        ),
      ]
        .toSorted(byName)
        .join(", "),
      Set: `${backup.Set ?? "-"}${backup.IsSetIncomplete ? " (incomplete)" : ""}`,
      Drill: drillText(backup, named.get(backup.Service), nowMs),
      Kept: `${backup.KeptFor ?? "-"}${backup.IsRequested ? " (requested)" : ""}`,
      Volume: backup.Volume,
      DataID: backup.DataID,
    }));
}

/**
 * The backups under the service's name, and those of its volumes that were saved with other services which share them.
 */
async function ofService(
  api: Api,
  word: string,
  all: readonly VolumeBackup[],
): Promise<readonly VolumeBackup[]> {
  const { service: id, slot } = replicaNamed(word);
  const service = await send(api, "GET /services/:id", { id }).catch(
    onCode(undefined, "not-found", "invalid"),
  );
  const { SavedWith = [], ImageVolumes = [] } = service?.BackupCoverage ?? {};
  const mounted = [...(service ? localVolumes(service.Spec) : []), ...ImageVolumes];
  const name = service?.Spec.Name ?? id;
  return all.filter(({ ID, Service, Volume }) =>
    Service === name
      ? slot === 0 || ID.startsWith(`${name}.${slot}/`)
      : SavedWith.includes(Service) && mounted.includes(Volume),
  );
}

/**
 * The backups of a project. A leader of 0.6.0 reports no `Stack`, so those of the project's present services count too.
 */
async function ofProject(
  api: Api,
  name: string,
  all: readonly VolumeBackup[],
): Promise<readonly VolumeBackup[]> {
  const services = await listServices(api, stackFilters(name), false);
  return all.filter(
    ({ Stack, Service }) => Stack === name || services.some(({ Spec }) => Spec.Name === Service),
  );
}

/**
 * The backups of the volume, service or project `word`. A volume takes precedence over a service or project of the same
 * name, because a script may delete what this lists.
 */
async function backupsNamed(
  api: Api,
  word: string,
  all: readonly VolumeBackup[],
  context: Context,
): Promise<readonly VolumeBackup[]> {
  const ofVolume = all.filter(({ Volume }) => Volume === word);
  const subject = await subjectOf(api, word, context).catch((error: unknown) => {
    if (ofVolume.length === 0 || !hasReason(error, "ambiguous-name")) throw error;
    return { kind: "service", name: word } as const;
  });
  const { kind, name } = subject;
  const ofSubject =
    kind === "project" ? await ofProject(api, name, all) : await ofService(api, name, all);
  const say = (text: string): void => context.err.write(`${printable(text)}\n`);
  if (ofVolume.length > 0 && ofSubject.some((backup) => !ofVolume.includes(backup)))
    say(`These are the backups of volume ${word}. For the ${kind}, write ${kind}/${name}`);
  if (ofVolume.length > 0) return ofVolume;
  const volumes = [...new Set(all.map(({ Volume }) => Volume))].toSorted(byName);
  if (ofSubject.length === 0 && volumes.length > 0)
    say(`${word} has no backups. These volumes have: ${namesText(volumes)}`);
  return ofSubject;
}

export function addBackupLs(command: SwarmCommand, context: Context): void {
  addFormatFlags(command.argument("[SERVICE|PROJECT|VOLUME]"), "Only display IDs").action(
    async (word: string | undefined, flags: ListOptions) => {
      const api = await apiOf(command, context);
      const { Backups: all, SkippedNodes } = await send(api, "GET /skep/v1/volume-backups");
      const backups = word ? await backupsNamed(api, word, all, context) : all;
      const services = backups.length === 0 ? [] : await send(api, "GET /services");
      const rows = rowsOf(backups, services, context.clock.now());
      context.out.write(renderListing(LISTING, rows, flags));
      warnOfSkipped(SkippedNodes, context);
    },
  );
}

export function addBackupRm(command: SwarmCommand, context: Context): void {
  command.addOption(textFlag("node", "Delete only the files on this node"));
  actionOnEach(command, "BACKUP", context, async (api, id, { node }: FileFlags) => {
    const query = { id, node };
    const [silent] = (await send(api, "DELETE /skep/v1/volume-backups", { query })).SkippedNodes;
    context.out.write(`${id}\n`);
    if (silent) context.err.write(`A file of it may be left: ${printable(silent.Reason)}\n`);
  });
}

export function addBackupSave(command: SwarmCommand, context: Context): void {
  command
    .argument("BACKUP")
    .argument("file|-")
    .addOption(boolFlag("f,force", "Replace the file if it exists"))
    .addOption(textFlag("node", "Read the file on this node"))
    .action(async (id: string, path: string, { node, force = false }: FileFlags) => {
      const { signal, clock } = context;
      if (path === "-" && context.out.isTTY)
        throw invalid("standard output is a terminal: redirect it, or name a file");
      using work = dataWorkOf(await apiOf(command, context), context, {});
      const call = callTo("POST /skep/v1/volume-backups/read", { query: { id, node } });
      const content = operation(work, call);
      if (path === "-") {
        context.out.requireReader?.();
        for await (const chunk of content) await write(context.terminal.output, chunk, signal);
        return;
      }
      const random = await context.random();
      const size = await writeCopy({ path, replace: force, signal }, content, { clock, random });
      context.out.write(`Saved ${id} to ${path} (${formatBytes(size)}).\n`);
    });
}

export function addVolumeVerify(command: SwarmCommand, context: Context): void {
  command.argument("file|-");
  addPassphraseFlag(command).action(async (file: string, flags: PassphraseFlags) => {
    const manifest = await verifyArchive(await openArchive(file, flags, context));
    context.out.write(
      manifest
        ? `The backup of volume ${printable(manifest.volume)} is complete: ${manifest.entries} entries, ${formatBytes(manifest.bytes)}, sha256:${manifest.sha256}\n`
        : "The archive can be restored. It has no manifest, so the content of its files cannot be verified.\n",
    );
  });
}
