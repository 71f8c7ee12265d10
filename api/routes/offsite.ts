/** The off-site copies of backups. The leader does the work (`manager/backups/offsite`). */
import type { Offsite, OffsiteContents, OffsiteRequest } from "../../contract/api/offsite-types.ts";
import { checkAccess, localPathOf } from "../../contract/offsite/repository.ts";
import { isOnNetwork, readMounts, type MountedFileSystem } from "../../lib/mount-table.ts";
import { briefDuration } from "../../lib/units.ts";
import { offsiteMinAgeMs } from "../../model/backup-retention.ts";
import { make } from "../../proto/codec.ts";
import type { OffsiteSpec, OffsiteStatus } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import type { Decoded } from "../route-input.ts";
import { empty, json, type Handlers } from "../route.ts";
import { some } from "../translate/common.ts";
import { timeOf } from "../translate/data.ts";
import { inventoriesOf, takeOver } from "./data.ts";

/** Throws `invalid` for settings that cannot be passed to restic. */
export function readOffsite({ Repository, Password, Env }: Decoded<OffsiteRequest>): OffsiteSpec {
  const spec = { repository: Repository, password: Password, env: Env };
  checkAccess(spec);
  return spec;
}

/** Whether the repository would be lost with the machine that has these mounts. */
export function isOnOwnDisk(repository: string, mounts: readonly MountedFileSystem[]): boolean {
  const directory = localPathOf(repository);
  return directory !== undefined && !isOnNetwork(directory, mounts);
}

function checkStatusJson({ readAtMs, damage, ...status }: OffsiteStatus): Offsite {
  const latestMs = Math.max(...readAtMs);
  const lastRead = readAtMs.filter((ms) => ms === latestMs);
  return {
    ...(readAtMs.length > 0 && {
      ReadPercent: Math.round((100 * lastRead.length) / readAtMs.length),
      AllReadSince: timeOf(Math.min(...readAtMs)),
    }),
    IsAppendOnly: status.isAppendOnly || undefined,
    Damage: damage
      ? {
          FoundAt: new Date(damage.foundAtMs).toISOString(),
          Cause: damage.cause,
          Unreadable: [...new Set(Object.values(damage.unreadable))].sort(),
        }
      : undefined,
    RepairedAt: timeOf(status.repairedAtMs),
    FullCopies: some(status.fullCopies),
    SnapshotCount: status.snapshotCount || undefined,
  };
}

export async function offsiteStatus({ control, consistency, call }: ApiRequest): Promise<Offsite> {
  const { offsite } = await control().getOffsite({ consistency }, call);
  if (!offsite?.spec) return {};
  const { spec, status, setAtMs, isRestoring, restoredAtMs } = offsite;
  const { cluster } = await control().getCluster({ consistency }, call);
  return {
    Repository: spec.repository,
    SetAt: timeOf(setAtMs),
    CopiedAt: timeOf(status?.copiedAtMs ?? 0),
    CheckedAt: timeOf(status?.checkedAtMs ?? 0),
    MinAge: briefDuration(offsiteMinAgeMs(cluster) * 1e6),
    ...(status && checkStatusJson(status)),
    Error: some(status?.error ?? ""),
    Warning: some(status?.warning ?? ""),
    RestoredAt: timeOf(restoredAtMs.at(-1) ?? 0),
    RestoringSince: isRestoring ? timeOf(restoredAtMs.at(-1) ?? 0) : undefined,
  };
}

export async function offsiteContents({
  control,
  consistency,
  call,
}: ApiRequest): Promise<OffsiteContents> {
  const { offsite } = await control().getOffsite({ consistency }, call);
  if (!offsite?.spec) return { IsSet: false, ImageIDs: [] };
  // These lists have only what the caller may see.
  const { images } = await control().listKeptImages({ consistency }, call);
  const visible = new Set(images.map(({ imageId }) => imageId));
  const { copiedAtMs = 0, imageIds = [], lackingServiceIds = [] } = offsite.status ?? {};
  const ImageIDs = imageIds.filter((id) => visible.has(id));
  const filter = make("ListFilter", { ids: lackingServiceIds });
  const { services: lacking = [] } =
    lackingServiceIds.length > 0
      ? await control().listServices({ filter, page: null, consistency }, call)
      : {};
  const mounts = process.platform === "linux" ? readMounts() : [];
  return {
    IsSet: true,
    CopiedAt: timeOf(copiedAtMs),
    ImageIDs,
    LackingServiceIDs: some(lacking.map(({ id }) => id)),
    IsRestoring: offsite.isRestoring || undefined,
    IsOnOwnDisk: isOnOwnDisk(offsite.spec.repository, mounts) || undefined,
  };
}

export const offsiteRoutes = {
  "GET /skep/v1/offsite": async (request) => json(await offsiteStatus(request)),

  "GET /skep/v1/offsite/contents": async (request) => json(await offsiteContents(request)),

  "POST /skep/v1/offsite": (request, { body }) =>
    takeOver(request, { kind: "setOffsite", setOffsite: { spec: readOffsite(body) } }),

  "POST /skep/v1/offsite/copy": (request) =>
    takeOver(request, { kind: "copyOffsite", copyOffsite: {} }),

  "POST /skep/v1/offsite/restore-images": (request) =>
    takeOver(request, { kind: "restoreImages", restoreImages: {} }),

  "DELETE /skep/v1/offsite": async (request) => {
    await inventoriesOf(request, { kind: "setOffsite", setOffsite: { spec: null } });
    return empty();
  },
} satisfies Handlers;
