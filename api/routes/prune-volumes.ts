/** `POST /volumes/prune`, which spares the volumes that services need. */
import type { ApiRequest } from "../api-request.ts";
import { formatVersion } from "../api-version.ts";
import { filterValues, matchesLabels, parseFilters, withFilter } from "../filters.ts";
import { passOn, readLocal, refuseLocal, requireLocal } from "../local/ask-local.ts";
import { neededHere } from "../local/needed-volumes.ts";
import { GO_FALSE, GO_TRUE } from "../query.ts";
import { badRequest } from "../request-error.ts";
import { json, type Reply } from "../route.ts";
import { can } from "../version-changes.ts";

const ANONYMOUS_ONLY = "pruning of anonymous volumes only";
const PRUNE = { method: "POST", path: "/volumes/prune" } as const;

interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly UsageData?: { readonly Size: number } | null;
}

/** The value of the filter `all`. Throws 400 with the engine's texts. */
function wantsAll(query: URLSearchParams): boolean {
  const values = filterValues(query, "all");
  const [word = "false", other] = values;
  if (other !== undefined)
    throw badRequest(`invalid filter 'all=[${values.join(" ")}]': only one value is expected`);
  if (GO_TRUE.has(word) || GO_FALSE.has(word)) return GO_TRUE.has(word);
  throw badRequest(`invalid filter 'all': strconv.ParseBool: parsing "${word}": invalid syntax`);
}

async function readVolumes(
  request: ApiRequest,
  path: string,
  query: Readonly<Record<string, string>>,
): Promise<readonly EngineVolume[]> {
  return (await readLocal<{ Volumes?: EngineVolume[] | null }>(request, path, query)).Volumes ?? [];
}

/** What the engine would prune with `all`: local volumes without options and containers, that pass the filters. */
async function candidatesOf(request: ApiRequest): Promise<readonly EngineVolume[]> {
  const filters = parseFilters(request.query, ["all", "label", "label!"]);
  const wanted = filters.get("label") ?? [];
  const unwanted = filters.get("label!");
  const dangling = await readVolumes(request, "/volumes", { filters: '{"dangling":["true"]}' });
  return dangling.filter(
    ({ Driver, Options, Labels }) =>
      Driver === "local" &&
      Object.keys(Options ?? {}).length === 0 &&
      matchesLabels(Labels ?? {}, wanted) &&
      !(unwanted && matchesLabels(Labels ?? {}, unwanted)),
  );
}

/** The engine's filters cannot exclude the needed volumes by name, so the unneeded ones are removed one by one. */
async function pruneUnneeded(request: ApiRequest): Promise<Reply> {
  const candidates = await candidatesOf(request);
  const measured =
    candidates.length === 0 ? [] : await readVolumes(request, "/system/df", { type: "volume" });
  const sizes = new Map(measured.map(({ Name, UsageData }) => [Name, UsageData?.Size ?? 0]));
  // Ask the leader again: measuring may take long, and the answer must also cover volumes created since the first time.
  const needed = new Set((await neededHere(request)).map(({ name }) => name));
  const deleted: string[] = [];
  for (const { Name } of candidates.filter((one) => !needed.has(one.Name))) {
    const call = { method: "DELETE", path: `/volumes/${encodeURIComponent(Name)}` };
    const reply = await requireLocal(request, call, new URLSearchParams());
    // It was removed meanwhile, or a container now uses it.
    if (reply.status === 404 || reply.status === 409) continue;
    refuseLocal(reply);
    deleted.push(Name);
  }
  const SpaceReclaimed = deleted.reduce((sum, name) => sum + Math.max(0, sizes.get(name) ?? 0), 0);
  return json({ VolumesDeleted: deleted, SpaceReclaimed });
}

/**
 * Leaves pruning to the engine, unless that could remove a volume that a service needs, or a named volume that the
 * client's API version would spare.
 */
export async function pruneVolumes(request: ApiRequest): Promise<Reply> {
  const { version, query, modules, call } = request;
  await modules.passthrough?.greet(call.signal);
  const engine = modules.passthrough?.versions?.max;
  const isOldEngine = engine !== undefined && !can(engine, ANONYMOUS_ONLY);
  const isOldClient = version === undefined ? isOldEngine : !can(version, ANONYMOUS_ONLY);
  if (!isOldClient && !wantsAll(query)) {
    if (!isOldEngine) return { kind: "local" };
    throw badRequest(
      `the container engine, whose API is ${formatVersion(engine)}, would also prune volumes that ` +
        "have a name. To prune those too, add the filter all=true",
      { reason: "not-supported" },
    );
  }
  if (modules.passthrough && (await neededHere(request)).length > 0) return pruneUnneeded(request);
  if (isOldClient || !isOldEngine) return { kind: "local" };
  return passOn(await requireLocal(request, PRUNE, withFilter(query, "all", [])));
}
