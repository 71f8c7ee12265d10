/** Images and local volumes of all nodes. The leader does the work (`manager/volumes`). */
import type { MovesPlan } from "../../contract/api/data-types.ts";
import type { VolumeQuery } from "../../contract/api/request-types.ts";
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
import { badRequest } from "../request-error.ts";
import type { Decoded } from "../route-input.ts";
import { empty, json, type Reply, type Takeover, type Handlers } from "../route.ts";
import { execTakeover } from "../task-access/exec.ts";
import { openAccess } from "../task-access/open.ts";
import {
  movesPlanJson,
  keptImageJson,
  nodeImageJson,
  nodeVolumeJson,
  PRUNE_CLASSES,
  skippedJson,
} from "../translate/data.ts";
import { checkExecs } from "../access/scope.ts";
import { watchVolumeOwner } from "../access/volumes.ts";
import { checkSeen, dataFingerprint } from "../../model/fingerprint.ts";
import { findService } from "./services.ts";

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

function volumeIn(name: string, { node, runtime }: Decoded<VolumeQuery>): UserVolumeWork {
  return make("UserVolumeWork", { volume: { runtime, name }, node });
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

async function planMoves(
  request: ApiRequest,
  asked: Fields<PlanMovesWork>,
): Promise<Reply<MovesPlan>> {
  const work = { kind: "planMoves", planMoves: make("PlanMovesWork", asked) } as const;
  const [inventory] = await inventoriesOf(request, work);
  return json(movesPlanJson(inventory?.plan ?? make("MovesPlan")));
}

/** The ids of the team's tasks that mount the volume. Throws 403 if the caller may not run a command in one of them. */
async function tasksForCommand(
  request: ApiRequest,
  name: string,
  node: string,
): Promise<readonly string[]> {
  const listVolumes = make("ListVolumesWork", { name, node });
  const parts = await inventoriesOf(request, { kind: "listVolumes", listVolumes });
  const ids = parts
    .flatMap(({ volumes }) => volumes)
    .flatMap(({ users }) => users)
    .flatMap(({ taskId }) => taskId || []);
  await checkExecs(request, ids);
  return ids;
}

export const dataRoutes = {
  "POST /skep/v1/images/push": (request, { body }) => {
    const { Name: name, Nodes: nodes, Upload: own, ToOneNode: toOneNode } = body;
    const image = own && {
      id: own.ID,
      os: own.OS,
      architecture: own.Architecture,
      layers: own.Layers,
    };
    const push = { name, nodes, toOneNode, upload: image ? make("NodeImage", image) : null };
    return takeOver(request, { kind: "pushImage", pushImage: push });
  },

  "POST /skep/v1/images/build": (request, { body }) => {
    const { Name: name, Options: options, Variables: variables, URL: url } = body;
    const buildImage = { name, options, variables, url };
    return takeOver(request, { kind: "buildImage", buildImage });
  },

  "POST /skep/v1/services/:id/move": async (request, { id: ref, query: { seen }, body }) => {
    if (seen) checkSeen([await findService(request, ref)], [seen]);
    const asked = {
      service: ref,
      slot: body.Slot,
      node: body.Node,
      from: body.From,
      overwrite: body.Overwrite,
      leaveData: body.LeaveData,
      force: body.Force,
    };
    return takeOver(request, { kind: "move", move: asked });
  },

  "POST /skep/v1/volumes/:name/choose": (request, { name, query, body }) => {
    const { volume, node } = volumeIn(name, query);
    if (node === "") throw badRequest("node must name the node whose copy is chosen");
    const asked = { service: body.Service, slot: body.Slot, empty: body.Empty, force: body.Force };
    return takeOver(request, { kind: "chooseVolume", chooseVolume: { volume, node, ...asked } });
  },

  "POST /skep/v1/volumes/:name/backup": async (request, { name, query, body }) => {
    await watchVolumeOwner(request, name);
    const commandTaskIds =
      request.person.team && body.Command ? await tasksForCommand(request, name, query.node) : [];
    const asked = { stop: body.Stop, command: body.Command, commandTaskIds, force: body.Force };
    return takeOver(request, { kind: "backup", backup: { ...volumeIn(name, query), ...asked } });
  },

  "POST /skep/v1/volumes/:name/restore": async (request, { name, query, body }) => {
    await watchVolumeOwner(request, name);
    const asked = {
      stop: body.Stop,
      overwrite: body.Overwrite,
      sizeBytes: body.Size,
      force: body.Force,
    };
    const restore = { ...volumeIn(name, query), ...asked };
    return request.person.team
      ? takeOver(request, { kind: "fillVolume", fillVolume: restore })
      : takeOver(request, { kind: "restore", restore });
  },

  "GET /skep/v1/images/kept": async ({ control, consistency, call }) => {
    const { images } = await control().listKeptImages({ consistency }, call);
    return json(images.map(keptImageJson));
  },

  "GET /skep/v1/images": async (request, { query }) => {
    const parts = await inventoriesOf(request, { kind: "listImages", listImages: query });
    return json({
      Images: parts.flatMap(({ images }) => images.map(nodeImageJson)),
      SkippedNodes: skippedJson(parts),
    });
  },

  "GET /skep/v1/volumes": async (request, { query: { size, ...filter } }) => {
    const asked = { ...filter, withSizes: size };
    const parts = await inventoriesOf(request, { kind: "listVolumes", listVolumes: asked });
    const all = parts.flatMap(({ volumes }) => volumes);
    return json({
      Volumes: all.map(nodeVolumeJson),
      Fingerprint: filter.recorded && filter.node ? dataFingerprint(all) : undefined,
      SkippedNodes: skippedJson(parts),
      HasRecords: true,
    });
  },

  "DELETE /skep/v1/volumes/:name": async (request, { name, query }) => {
    const { force } = query;
    const pruneClass = PRUNE_CLASSES.parse(query.prune, PruneClass.KEPT);
    if (force && pruneClass !== PruneClass.KEPT) throw badRequest("use either force or prune");
    const asked = { ...volumeIn(name, query), force, pruneClass };
    await inventoriesOf(request, { kind: "removeVolume", removeVolume: asked });
    return empty();
  },

  "GET /skep/v1/services/:id/move-plan": (request, { id, query }) =>
    planMoves(request, { service: id, ...query }),

  "GET /skep/v1/nodes/:id/drain-plan": (request, { id, query }) =>
    planMoves(request, { node: id, withoutData: !query.withData }),
} satisfies Handlers;
