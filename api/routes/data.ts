/** Images and local volumes of all nodes. The leader does the work (`manager/data`). */
import type { SwarmImages, SwarmVolumes } from "../../lib/docker-api/data-types.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  PruneClass,
  type AccessOutput,
  type Inventory,
  type PlanMovesWork,
  type SwarmWork,
  type UserVolumeWork,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { looseFlag } from "../query.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, param, type Reply, type Route } from "../route.ts";
import { execTakeover } from "../task-access/exec.ts";
import { openAccess } from "../task-access/open.ts";
import {
  movesPlanJson,
  keptImageJson,
  nodeImageJson,
  nodeVolumeJson,
  PRUNE_CLASSES,
  unaskedJson,
} from "../translate/data.ts";
import { wantsUpgrade, type Takeover, type UpgradeRoute } from "../upgrades.ts";
import { mustBeSafeWithLeader } from "./older-leader.ts";

const RUNTIMES = ["", "docker", "process"];

/** Has the leader do `work`, and returns the lists that it sends. */
export async function inventoriesOf(
  request: ApiRequest,
  work: SwarmWork,
): Promise<readonly Inventory[]> {
  const parts: Inventory[] = [];
  for await (const output of openAccess(request, { kind: "work", work }).outputs)
    if (output.kind === "inventory") parts.push(output.inventory);
  return parts;
}

async function listKeptImages(request: ApiRequest): Promise<Reply> {
  const { consistency, call } = request;
  const { images } = await request.control().listKeptImages({ consistency }, call);
  return json(images.map(keptImageJson));
}

async function listImages(request: ApiRequest): Promise<Reply> {
  const reference = request.query.get("reference") ?? "";
  const parts = await inventoriesOf(request, { kind: "listImages", listImages: { reference } });
  return json({
    Images: parts.flatMap(({ images }) => images.map(nodeImageJson)),
    Unasked: parts.flatMap(({ unasked }) => unasked.map(unaskedJson)),
  } satisfies SwarmImages);
}

async function listVolumes(request: ApiRequest): Promise<Reply> {
  const { query } = request;
  const asked = {
    name: query.get("name") ?? "",
    node: query.get("node") ?? "",
    withSizes: looseFlag(query, "size"),
    recorded: looseFlag(query, "recorded"),
    troubled: looseFlag(query, "troubled"),
  };
  const parts = await inventoriesOf(request, { kind: "listVolumes", listVolumes: asked });
  return json({
    Volumes: parts.flatMap(({ volumes }) => volumes.map(nodeVolumeJson)),
    Unasked: parts.flatMap(({ unasked }) => unasked.map(unaskedJson)),
    HasRecords: parts.some(({ hasRecords }) => hasRecords),
  } satisfies SwarmVolumes);
}

/** The volume in the path, on `?node=` in `?runtime=`. */
function volumeIn(request: ApiRequest): UserVolumeWork {
  const runtime = request.query.get("runtime") ?? "";
  if (!RUNTIMES.includes(runtime)) throw badRequest("runtime must be docker or process");
  const volume = { runtime, name: param(request, "name") };
  return make("UserVolumeWork", { volume, node: request.query.get("node") ?? "" });
}

async function removeVolume(request: ApiRequest): Promise<Reply> {
  const force = looseFlag(request.query, "force");
  const pruneClass = PRUNE_CLASSES.parse(request.query.get("prune") ?? "", PruneClass.KEPT);
  if (force && pruneClass !== PruneClass.KEPT) throw badRequest("use either force or prune");
  const asked = { ...volumeIn(request), force, pruneClass };
  if (!force) await mustBeSafeWithLeader(request, asked, (work) => inventoriesOf(request, work));
  await inventoriesOf(request, { kind: "removeVolume", removeVolume: asked });
  return empty(204);
}

/** The connection carries the frames of `work`, as for an exec. The last frame reports success. */
export function takeOver(request: ApiRequest, work: SwarmWork): Promise<Takeover> {
  const access = openAccess(request, { kind: "work", work });
  async function* withEnd(): AsyncIterable<AccessOutput> {
    yield* access.outputs;
    yield { kind: "exit", exit: 0 };
  }
  return execTakeover({ ...access, outputs: withEnd() });
}

function pushImage(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const name = body.text("Name");
  if (name === "") throw badRequest("Name must name an image");
  const own = body.has("Upload") ? body.object("Upload") : undefined;
  const upload = own && {
    id: own.text("ID"),
    os: own.text("OS"),
    architecture: own.text("Architecture"),
    layers: own.texts("Layers"),
  };
  const push = {
    name,
    nodes: body.texts("Nodes"),
    upload: upload ? make("NodeImage", upload) : null,
    toOneNode: body.flag("ToOneNode") ?? false,
  };
  return takeOver(request, { kind: "pushImage", pushImage: push });
}

function move(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const asked = {
    service: param(request, "id"),
    slot: body.unsigned("Slot"),
    node: body.text("Node"),
    overwrite: body.flag("Overwrite") ?? false,
    leaveData: body.flag("LeaveData") ?? false,
  };
  return takeOver(request, { kind: "move", move: asked });
}

async function planMoves(request: ApiRequest, asked: Fields<PlanMovesWork>): Promise<Reply> {
  const work = { kind: "planMoves", planMoves: make("PlanMovesWork", asked) } as const;
  const [inventory] = await inventoriesOf(request, work);
  return json(movesPlanJson(inventory?.plan ?? make("MovesPlan")));
}

function planMove(request: ApiRequest): Promise<Reply> {
  const { query } = request;
  const slot = query.get("slot") ?? "0";
  if (!/^\d{1,15}$/.test(slot)) throw badRequest("slot must be a number");
  const [service, node] = [param(request, "id"), query.get("node") ?? ""];
  return planMoves(request, { service, slot: Number(slot), node });
}

function planDrain(request: ApiRequest): Promise<Reply> {
  const withoutData = !looseFlag(request.query, "withData");
  return planMoves(request, { node: param(request, "id"), withoutData });
}

function backUp(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const asked = { stop: body.flag("Stop") ?? false, command: body.text("Command") };
  return takeOver(request, { kind: "backup", backup: { ...volumeIn(request), ...asked } });
}

function restore(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const asked = {
    stop: body.flag("Stop") ?? false,
    overwrite: body.flag("Overwrite") ?? false,
    sizeBytes: body.unsigned("Size"),
  };
  return takeOver(request, { kind: "restore", restore: { ...volumeIn(request), ...asked } });
}

function choose(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const { volume, node } = volumeIn(request);
  if (node === "") throw badRequest("node must name the node whose copy is chosen");
  const asked = {
    service: body.text("Service"),
    slot: body.unsigned("Slot"),
    empty: body.flag("Empty") ?? false,
  };
  return takeOver(request, { kind: "chooseVolume", chooseVolume: { volume, node, ...asked } });
}

/** Routes that take over their connection. */
export const dataUpgrades: readonly UpgradeRoute[] = [
  { method: "POST", path: "/skep/v1/images/push", open: pushImage },
  { method: "POST", path: "/skep/v1/services/:id/move", open: move },
  { method: "POST", path: "/skep/v1/volumes/:name/choose", open: choose },
  { method: "POST", path: "/skep/v1/volumes/:name/backup", open: backUp },
  { method: "POST", path: "/skep/v1/volumes/:name/restore", open: restore },
];

export const dataRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/images/kept", handle: listKeptImages },
  { method: "GET", path: "/skep/v1/images", untimed: true, handle: listImages },
  { method: "GET", path: "/skep/v1/volumes", untimed: true, handle: listVolumes },
  { method: "DELETE", path: "/skep/v1/volumes/:name", untimed: true, handle: removeVolume },
  { method: "GET", path: "/skep/v1/services/:id/move-plan", untimed: true, handle: planMove },
  { method: "GET", path: "/skep/v1/nodes/:id/drain-plan", untimed: true, handle: planDrain },
  ...dataUpgrades.map(({ method, path }) => ({ method, path, handle: wantsUpgrade })),
];
