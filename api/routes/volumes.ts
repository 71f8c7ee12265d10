import { assert } from "../../lib/assert.ts";
import { onCode } from "../../lib/errors.ts";
import type { ResponseOf } from "../../contract/routes/table.ts";
import type { Volume } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { pageNotFound } from "../api-version.ts";
import { labelFilters, matchesLabels, parseFilters, passes, type Filters } from "../filters.ts";
import { askLocal, glanceLocal, passOn, refuseLocal } from "../local/ask-local.ts";
import { SilentEngineError } from "../local/engine-watch.ts";
import { NO_ENGINE, noEngine } from "../local/local-paths.ts";
import { mustBeUnneeded } from "../local/needed-volumes.ts";
import { looseFlag, versionOf } from "../query.ts";
import { badRequest, RequestError } from "../request-error.ts";
import { empty, json, param, type Handlers, type ReplyTo } from "../route.ts";
import { can } from "../version-changes.ts";
import { readVolumeSpec, readVolumeUpdate, volumeJson } from "../translate/volume.ts";
import { pruneVolumes } from "./prune-volumes.ts";
import { teamVolumes } from "../access/volumes.ts";

const FILTER_KEYS = ["name", "driver", "label", "dangling"];

function matches(
  { Name, Driver, Labels }: ResponseOf<"GET /volumes/:name">,
  filters: Filters,
): boolean {
  return (
    passes(filters, "name", (part) => Name.includes(part)) &&
    passes(filters, "driver", (driver) => driver === Driver) &&
    passes(filters, "dangling", (word) => word === "false" || word === "0") &&
    matchesLabels(Labels ?? {}, labelFilters(filters, "label"))
  );
}

/** Whether this node and the client's version support cluster volumes. */
function knowsCluster({ modules, version }: ApiRequest): boolean {
  return can(version, "cluster volumes") && modules.control() !== undefined;
}

/** The cluster volume that `ref` refers to; undefined when there is none. */
async function find(request: ApiRequest, ref: string): Promise<Volume | undefined> {
  if (!knowsCluster(request)) return undefined;
  const { control, consistency, call } = request;
  const found = await control()
    .getVolume({ ref, consistency }, call)
    .catch(onCode(undefined, "not-found"));
  return found?.volume ?? undefined;
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /volumes">> {
  const filters = parseFilters(request.query, FILTER_KEYS);
  const own = await teamVolumes(request);
  if (own && filters.has("dangling"))
    throw badRequest(
      "a team's volumes cannot be filtered by dangling: use swarm volume ls --unused",
    );
  if (own)
    return json({ Volumes: own.filter((volume) => matches(volume, filters)), Warnings: null });
  const reply = await glanceLocal(request, "/volumes");
  if (reply === "silent")
    throw new SilentEngineError(
      'its volumes cannot be listed ("swarm volume ls" shows what the swarm knows)',
    );
  const local = reply === "none" ? undefined : reply;
  if (local) refuseLocal(local);
  const { Volumes, Warnings = null } = (local?.body ?? {}) as Partial<ResponseOf<"GET /volumes">>;
  const { consistency, call } = request;
  const query = { filter: null, page: null, consistency };
  const { volumes } = knowsCluster(request)
    ? await request.control().listVolumes(query, call)
    : { volumes: [] };
  const shown = volumes.map(volumeJson).filter((volume) => matches(volume, filters));
  return json({ Volumes: [...(Volumes ?? []), ...shown], Warnings });
}

/** The local engine's reply about a volume; undefined when it has no such volume. */
async function ofLocal(request: ApiRequest, method: string, name: string) {
  const path = `/volumes/${encodeURIComponent(name)}`;
  const reply = await askLocal(request, { method, path });
  return reply?.status === 404 ? undefined : reply;
}

/** Docker's message depends on whether it also searched the cluster volumes. */
function notFound(request: ApiRequest, name: string): RequestError {
  const text = knowsCluster(request) ? `volume ${name} not found` : `get ${name}: no such volume`;
  return new RequestError(404, text);
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /volumes/:name">> {
  const name = param(request, "name");
  const own = await teamVolumes(request);
  const found = own?.find(({ Name, ClusterVolume }) => Name === name || ClusterVolume?.ID === name);
  if (found) return json(found);
  if (own) throw notFound(request, name);
  const local = await glanceLocal(request, `/volumes/${encodeURIComponent(name)}`);
  if (typeof local !== "string" && local.status !== 404) return passOn(local);
  const volume = await find(request, name);
  if (volume) return json(volumeJson(volume));
  if (local === "silent")
    throw new SilentEngineError(`it is unknown whether it has volume ${name}`);
  throw notFound(request, name);
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /volumes/create">> {
  const { body, version } = request;
  if (can(version, "cluster volumes") && body.has("ClusterVolumeSpec")) {
    const spec = readVolumeSpec(body);
    const { volume } = await request.control().createVolume({ spec }, request.call);
    assert(volume, "a response to createVolume has a volume");
    return json(volumeJson(volume));
  }
  const path = "/volumes/create";
  const local = await askLocal(request, { method: "POST", path, body: body.raw });
  if (!local) throw noEngine(path, NO_ENGINE);
  return passOn(local);
}

async function update(request: ApiRequest): Promise<ReplyTo<"PUT /volumes/:name">> {
  if (!can(request.version, "cluster volumes")) throw pageNotFound();
  const name = param(request, "name");
  const version = versionOf(request.query, "swarm object");
  const control = request.control();
  const volume = await find(request, name);
  if (!volume?.spec) throw notFound(request, name);
  const spec = readVolumeUpdate(request.body, volume.spec);
  await control.updateVolume({ id: volume.id, version, spec }, request.call);
  return empty();
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /volumes/:name">> {
  const name = param(request, "name");
  const force = looseFlag(request.query, "force");
  const existing = await ofLocal(request, "GET", name);
  if (existing && !force) await mustBeUnneeded(request, name);
  // With `force`, the engine reports success even for a volume that it does not have.
  const isOfCluster = force && !existing && (await find(request, name)) !== undefined;
  if (!isOfCluster) {
    const local = await ofLocal(request, "DELETE", name);
    if (local) return passOn(local);
    if (!(await find(request, name))) throw notFound(request, name);
  }
  await request.control().removeVolume({ ref: name, force }, request.call);
  return empty();
}

export const volumeRoutes = {
  "GET /volumes": listAll,
  "GET /volumes/:name": inspect,
  "POST /volumes/create": create,
  "PUT /volumes/:name": update,
  "DELETE /volumes/:name": remove,
  "POST /volumes/prune": pruneVolumes,
} satisfies Handlers;
