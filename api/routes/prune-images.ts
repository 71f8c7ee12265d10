/** `POST /images/prune`, which spares the images that the swarm needs and no registry has. */
import { isSwarmError } from "../../lib/errors.ts";
import type { ApiRequest } from "../api-request.ts";
import { matchesLabels, parseFilters } from "../filters.ts";
import { readLocal, refuseLocal, requireLocal } from "../local/ask-local.ts";
import { badRequest, RequestError } from "../request-error.ts";
import { json, type Handlers, type ReplyTo } from "../route.ts";

interface ListedImage {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Size: number;
  /** -1 if it is not known. */
  readonly SharedSize: number;
}

interface ListedContainer {
  readonly ImageID: string;
}

/** An element of the engine's reply to a removal. */
interface Removed {
  readonly Untagged?: string;
  readonly Deleted?: string;
}

/** The engine's ids of the images to keep. Throws 503 if the leader does not answer. */
async function neededHere({ modules, call }: ApiRequest): Promise<ReadonlySet<string>> {
  const { node, passthrough } = modules;
  if (!passthrough || node.localState().state === "inactive") return new Set();
  try {
    return new Set(await node.neededImages(call.signal));
  } catch (error) {
    if (call.signal.aborted || !isSwarmError(error)) throw error;
    throw new RequestError(
      503,
      `no image was removed: the swarm's leader cannot tell which ones services need (${error.message}). ` +
        'Try again later, or remove single images with "docker image rm"',
    );
  }
}

/** What the engine would prune: the images without containers that pass the filters. */
async function candidatesOf(request: ApiRequest): Promise<readonly ListedImage[]> {
  const filters = parseFilters(request.query, ["dangling", "label", "label!", "until"]);
  const dangling = filters.get("dangling") ?? ["true"];
  const isOnlyDangling = dangling.every((word) => word === "true" || word === "1");
  if (!isOnlyDangling && !dangling.every((word) => word === "false" || word === "0"))
    throw badRequest(`invalid filter 'dangling=[${dangling.join(" ")}]'`);
  const passed = { dangling: isOnlyDangling ? ["true"] : undefined, until: filters.get("until") };
  const query = { filters: JSON.stringify(passed), "shared-size": "1" };
  const images = await readLocal<ListedImage[]>(request, "/images/json", query);
  const containers = await readLocal<ListedContainer[]>(request, "/containers/json", { all: "1" });
  const used = new Set(containers.map(({ ImageID }) => ImageID));
  const wanted = filters.get("label") ?? [];
  const unwanted = filters.get("label!");
  return images.filter(
    ({ Id, Labels }) =>
      !used.has(Id) &&
      matchesLabels(Labels ?? {}, wanted) &&
      !(unwanted && matchesLabels(Labels ?? {}, unwanted)),
  );
}

/** Removes an image's tags; removing the last one deletes the image. */
async function remove(
  request: ApiRequest,
  { Id, RepoTags, RepoDigests }: ListedImage,
): Promise<readonly Removed[]> {
  const names = [...(RepoTags ?? []), ...(RepoDigests ?? [])];
  const removed: Removed[] = [];
  for (const name of [...names.filter((one) => !one.startsWith("<none>")), Id]) {
    const call = { method: "DELETE", path: `/images/${name}` };
    const reply = await requireLocal(request, call, new URLSearchParams());
    // A container or another image now uses it.
    if (reply.status === 409) break;
    if (reply.status === 404) continue;
    refuseLocal(reply);
    removed.push(...(reply.body as unknown as readonly Removed[]));
    if (removed.some(({ Deleted }) => Deleted === Id)) break;
  }
  return removed;
}

/** The engine's filters cannot exclude the needed images by id, so the unneeded ones are removed one by one. */
async function prune(request: ApiRequest): Promise<ReplyTo<"POST /images/prune">> {
  if ((await neededHere(request)).size === 0) return { kind: "local" };
  const candidates = await candidatesOf(request);
  // Ask the leader again, so that its answer also covers images that have arrived since the first time.
  const needed = await neededHere(request);
  const ImagesDeleted: Removed[] = [];
  let SpaceReclaimed = 0;
  for (const image of candidates.filter(({ Id }) => !needed.has(Id))) {
    const removed = await remove(request, image);
    ImagesDeleted.push(...removed);
    if (removed.some(({ Deleted }) => Deleted !== undefined))
      SpaceReclaimed += image.Size - Math.max(0, image.SharedSize);
  }
  return json({ ImagesDeleted, SpaceReclaimed });
}

export const pruneImageRoutes = {
  "POST /images/prune": prune,
} satisfies Handlers;
