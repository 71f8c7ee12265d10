import type { ApiVersion } from "../api-version.ts";
import { can, withoutDropped } from "../version-changes.ts";
import { some, type Json } from "./common.ts";

/** The kinds of objects in `GET /system/df`, by the word that selects them. */
export type UsageType = "image" | "container" | "volume" | "build-cache";

/** What counts as disk usage of one object. */
interface Item {
  /** Bytes; -1 if unknown. */
  readonly size: number;
  /** Whether something uses it, so that pruning would leave it. */
  readonly isActive: boolean;
}

/** The lists of an engine older than API 1.52, as far as they are read here. */
interface OldUsage {
  readonly LayersSize?: number;
  readonly Images?: readonly { Size: number; SharedSize: number; Containers: number }[] | null;
  readonly Containers?: readonly { SizeRw?: number; State: string }[] | null;
  readonly Volumes?: readonly { UsageData?: { Size: number; RefCount: number } }[] | null;
  readonly BuildCache?: readonly { Size: number; InUse: boolean; Shared: boolean }[] | null;
}

const ACTIVE_STATES: ReadonlySet<string> = new Set(["running", "paused", "restarting"]);

function sum(items: readonly Item[]): number {
  return items.reduce((total, { size }) => total + Math.max(0, size), 0);
}

function total(items: readonly Item[], list: unknown, isVerbose: boolean): Json {
  return {
    ActiveCount: some(items.filter(({ isActive }) => isActive).length),
    TotalCount: some(items.length),
    Reclaimable: some(sum(items.filter(({ isActive }) => !isActive))),
    TotalSize: some(sum(items)),
    Items: isVerbose ? some(list) : undefined,
  };
}

/** Image layers are shared, so the engine reports only their total size. */
function imageTotal({ LayersSize: size = 0, Images }: OldUsage, isVerbose: boolean): Json {
  const items = (Images ?? []).map((image) => ({
    size: image.Size < 0 || image.SharedSize < 0 ? 0 : image.Size - image.SharedSize,
    isActive: image.Containers > 0,
  }));
  const used = sum(items.filter(({ isActive }) => isActive));
  return {
    ...total(items, Images, isVerbose),
    Reclaimable: some(Math.max(0, size - used)),
    TotalSize: some(size),
  };
}

function containerTotal({ Containers }: OldUsage, isVerbose: boolean): Json {
  const items = (Containers ?? []).map(({ SizeRw: size = 0, State }) => ({
    size,
    isActive: ACTIVE_STATES.has(State),
  }));
  return total(items, Containers, isVerbose);
}

function volumeTotal({ Volumes }: OldUsage, isVerbose: boolean): Json {
  const items = (Volumes ?? []).map(({ UsageData: usage }) => ({
    size: usage?.Size ?? 0,
    isActive: (usage?.RefCount ?? 0) > 0,
  }));
  return total(items, Volumes, isVerbose);
}

function cacheTotal({ BuildCache }: OldUsage, isVerbose: boolean): Json {
  const items = (BuildCache ?? []).map(({ Size, InUse, Shared }) => ({
    size: Shared ? 0 : Size,
    isActive: InUse,
  }));
  return total(items, BuildCache, isVerbose);
}

/** For each type: the fields of older versions, the field with the totals, and how these are counted. */
const TYPES: Readonly<
  Record<
    UsageType,
    readonly [readonly string[], string, (usage: OldUsage, isVerbose: boolean) => Json]
  >
> = {
  image: [["LayersSize", "Images"], "ImageUsage", imageTotal],
  container: [["Containers"], "ContainerUsage", containerTotal],
  volume: [["Volumes"], "VolumeUsage", volumeTotal],
  "build-cache": [["BuildCache"], "BuildCacheUsage", cacheTotal],
};

/** The words by which `GET /system/df` selects types. */
export const USAGE_TYPES: ReadonlySet<string> = new Set(Object.keys(TYPES));

export function diskUsageJson(
  old: Json,
  version: ApiVersion | undefined,
  { types, isVerbose }: { readonly types: readonly UsageType[]; readonly isVerbose: boolean },
): Json {
  const wanted = types.length > 0 ? types : (Object.keys(TYPES) as UsageType[]);
  const chosen = wanted.map((type) => TYPES[type]);
  const fields = new Set(chosen.flatMap(([names]) => names));
  const lists = Object.fromEntries(Object.entries(old).filter(([name]) => fields.has(name)));
  const kept = withoutDropped(version, "disk usage", types.length > 0 ? lists : old);
  if (!can(version, "disk usage totals")) return kept;
  const totals = chosen.map(([, name, count]) => [name, count(old, isVerbose)]);
  // A client that asks for details reads them from the totals, so it does not need the older fields.
  return { ...(isVerbose ? {} : kept), ...Object.fromEntries(totals) };
}
