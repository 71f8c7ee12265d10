/** Resolves the tags of a deployment's images, with the rights of the caller. */
import type { Distribution } from "../../contract/api/engine-types.ts";
import { OWN_ROUTES } from "../../contract/routes/table.ts";
import { Limit } from "../../lib/limit.ts";
import { make } from "../../proto/codec.ts";
import { allows, rightToEngine } from "../access/rights.ts";
import type { ApiRequest } from "../api-request.ts";
import { SilentEngineError } from "../local/engine-watch.ts";
import { refusalOf } from "../local/local-engine.ts";
import { NO_ENGINE, noEngine } from "../local/local-paths.ts";
import { forbidden, RequestError } from "../request-error.ts";
import { inventoriesOf } from "../routes/data.ts";
import { keptImageJson, nodeImageJson } from "../translate/data.ts";
import { ifNodesFail } from "./snapshot.ts";
import { findPin, type FoundPin, type ImageSources } from "../../contract/find-pin.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { linked } from "../../lib/abort.ts";
import { onCode, unavailable } from "../../lib/errors.ts";
import type { ImageLookup, Pins } from "../../manager/stacks/planner/images.ts";
import type { Node } from "../../contract/api/types.ts";

/** Tags that are resolved at once. */
const LOOKUPS_MAX = 8;

/** What this node's engine gets from the registry. */
async function askRegistry(
  { person, modules: { passthrough }, call: { signal } }: ApiRequest,
  { image, auth }: ImageLookup,
): Promise<Distribution> {
  const path = `/distribution/${encodeURIComponent(image).replaceAll("%3A", ":")}/json`;
  if (!allows(person, rightToEngine("GET", path)))
    throw forbidden(`${person.name} may not look up an image of that name`);
  if (!passthrough) throw noEngine(path, NO_ENGINE);
  if ((await passthrough.glance("/_ping", signal)) === "silent")
    throw new SilentEngineError("it cannot ask the registry");
  const headers = auth ? { "X-Registry-Auth": auth } : undefined;
  const reply = await passthrough.call({ method: "GET", path, headers }, signal);
  if (reply.status !== 200) throw refusalOf(reply);
  return reply.body as Distribution;
}

function sourcesFor(
  request: ApiRequest,
  lookup: ImageLookup,
  nodes: readonly Node[],
): ImageSources {
  const { person, call, consistency } = request;
  const mayList = allows(person, OWN_ROUTES["GET /skep/v1/images"].right);
  return {
    distribution: () =>
      askRegistry(request, lookup).catch((error: unknown) => {
        if (error instanceof RequestError) return unavailable(error.message);
        throw error;
      }),
    copies: async (reference) => {
      const work = {
        kind: "listImages",
        listImages: make("ListImagesWork", { reference }),
      } as const;
      const parts = mayList ? await inventoriesOf(request, work).catch(ifNodesFail) : [];
      return (parts ?? []).flatMap(({ images }) => images.map(nodeImageJson));
    },
    kept: () =>
      request
        .control()
        .listKeptImages({ consistency }, call)
        .then(({ images }) => images.map(keptImageJson), onCode([])),
    nodeName: (id) => Promise.resolve(nodes.filter(({ ID }) => ID === id).map(nodeName)[0] ?? id),
  };
}

export async function findPins(
  request: ApiRequest,
  lookups: ReadonlyMap<string, ImageLookup>,
  nodes: readonly Node[],
): Promise<Pins> {
  const limit = new Limit(LOOKUPS_MAX);
  // All lookups listen to this signal. On an ordinary one, Node would warn of too many listeners.
  using link = linked(request.call.signal);
  const found = [...lookups].map(async ([key, one]) => {
    const find = (): Promise<FoundPin> =>
      findPin(sourcesFor(request, one, nodes), one.image, one.before);
    return [key, await limit.run(find, link.signal)] as const;
  });
  return new Map(await Promise.all(found));
}
