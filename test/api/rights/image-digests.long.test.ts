/**
 * An engine gives an image or a layer that it has to any image in a registry that names its digest. So a team's images
 * are private only as long as no route shows their digests to other teams.
 */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { LocalEngine } from "../../../api/local/local-engine.ts";
import { send, type Api, type Call } from "../../../client/api.ts";
import { splitKey } from "../../../contract/routes/route.ts";
import { ROUTES, type RouteKey } from "../../../contract/routes/table.ts";
import { linked } from "../../../lib/abort.ts";
import { systemClock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { DataWork } from "../../../manager/data-work.ts";
import { noteBuilt } from "../../../manager/images/team-images.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { untilStored } from "../../../manager/node-work/until-stored.ts";
import { teamTag } from "../../../model/team-images.ts";
import { make } from "../../../proto/codec.ts";
import type { NodeImage } from "../../../proto/generated.ts";
import { FakeContainerEngine } from "../../fakes/container-engine.ts";
import { openTeamCluster, type TeamCluster } from "../team-cluster.ts";

const [ID, LAYER] = [`sha256:${"1d".repeat(32)}`, `sha256:${"1a".repeat(32)}`] as const;
/** A member may ask with a short ID, which an error then repeats. The engine needs the whole digest. */
const DIGEST = /(?:1d|1a){32}/;
const REFERENCE = `shop:1@${ID}`;
const READS = (Object.keys(ROUTES) as RouteKey[]).filter(
  (key) => key.startsWith("GET ") && !ROUTES[key].traits.includes("upgrades"),
);

/** The reply, or the error's message. */
function replyTo(api: Api, call: Call): Promise<string> {
  return api
    .stream(call)
    .then(text)
    .catch((error: unknown) => {
      if (!isSwarmError(error)) throw error;
      return error.message;
    });
}

describe("the digests of a team's image", () => {
  const life = linked(new AbortController().signal);
  let swarm: TeamCluster;
  let engine: FakeContainerEngine;
  let refs: readonly string[];

  /** The routes whose replies have a digest. */
  async function routesWithDigests(api: Api): Promise<readonly RouteKey[]> {
    const found = new Set<RouteKey>();
    for (const key of READS)
      for (const ref of key.includes("/:") || key === "GET /skep/v1/images" ? refs : [""]) {
        const until = systemClock.now() / 1_000;
        const query = { since: 0, until, all: true, verbose: true, reference: ref };
        const path = splitKey(key).path.replace(/:\w+/, ref);
        if (DIGEST.test(await replyTo(api, { method: "GET", path, query }))) found.add(key);
      }
    return [...found];
  }

  /** Lets the leader's own code list the images, of which every node has only `image`. */
  function serveImages(image: NodeImage): void {
    const { store } = swarm.cluster;
    const open: OpenSession = async function* () {
      yield { kind: "inventory", inventory: make("Inventory", { images: [image] }) };
    };
    const modules = {
      store,
      clock: systemClock,
      log: silentLog,
      nodes: new NodeCalls(store, open),
    };
    const work = new DataWork(modules as never, undefined as never, life.signal);
    swarm.cluster.access = {
      async *open(inputs, call) {
        const { value: first } = await inputs[Symbol.asyncIterator]().next();
        if (first?.ask?.work?.listImages) yield* work.serve(first.ask, inputs, call);
      },
    };
  }

  before(async () => {
    swarm = await openTeamCluster();
    const { store } = swarm.cluster;
    const blueId = store.view.team.resolve("blue").id;
    const tag = teamTag(blueId, "shop:1");
    const image = make("NodeImage", { id: ID, layers: [LAYER], tags: [tag] });
    serveImages(image);
    engine = await FakeContainerEngine.open();
    Object.assign(engine.replies, {
      "/images/json": [{ Id: ID }],
      "/images/shop/json": { Id: ID, RootFS: { Layers: [LAYER] } },
      "/images/shop/history": [{ Id: ID }],
      "/containers/json": [{ Id: "shop", Names: ["/shop"], ImageID: ID, Labels: {} }],
      "/containers/shop/json": { Id: "shop", Image: ID },
      "/system/df": { Images: [{ Id: ID }] },
      "/events": { Type: "image", Action: "load", Actor: { ID, Attributes: {} }, scope: "local" },
    });
    const modules = { clock: systemClock, log: silentLog };
    swarm.cluster.passthrough = new LocalEngine(engine.host, modules);
    await store.update((tx) => {
      noteBuilt(tx, blueId, image);
      tx.create("keptImage", make("KeptImage", { id: REFERENCE, imageId: ID }));
      const spec = make("OffsiteSpec", { repository: "/offsite" });
      const status = make("OffsiteStatus", { imageIds: [ID] });
      tx.create("offsite", make("Offsite", { id: "offsite", spec, status }));
    });
    const Data = btoa(`services: { web: { image: "${REFERENCE}" } }`);
    await send(await swarm.as("operator", "blue"), "POST /skep/v1/stacks/:name", {
      name: "shop",
      body: { Files: [{ Path: "c.yaml", Data }], ComposeFiles: ["c.yaml"], ResolveImage: "never" },
    });
    const task = await untilStored(
      store,
      (view) => [...view.task.all()].find(({ nodeId }) => nodeId !== ""),
      life.signal,
    );
    refs = ["shop", "shop:1", "shop_web", task.id, task.nodeId, tag, "sha256:1d1d1d1d1d1d"];
  });
  after(async () => {
    life.abort();
    await swarm.close();
    await engine.close();
  });

  it("reach its own members", async () => {
    const routes = await routesWithDigests(await swarm.as("operator", "blue"));
    for (const key of [
      "GET /services",
      "GET /skep/v1/images",
      "GET /skep/v1/images/kept",
      "GET /skep/v1/offsite/contents",
    ] as const)
      assert(routes.includes(key), key);
  });

  it("reach a viewer of the whole swarm, also from the engine", async () => {
    const routes = await routesWithDigests(await swarm.as("viewer"));
    for (const key of ["GET /services", "GET /images/:image/json", "GET /events"] as const)
      assert(routes.includes(key), key);
  });

  it("reach no member of another team through any route that reads", async () => {
    for (const role of ["viewer", "operator"] as const)
      assert.deepEqual(await routesWithDigests(await swarm.as(role, "red")), []);
  });

  it("are not what another team's deployment of the same tag resolves to", async () => {
    const Data = btoa('services: { web: { image: "shop:1" } }');
    const body = { Files: [{ Path: "c.yaml", Data }], ComposeFiles: ["c.yaml"] };
    const planOf = async (team: string): Promise<string> =>
      replyTo(await swarm.as("operator", team), {
        method: "POST",
        path: "/skep/v1/stacks/other/plan",
        body,
      });
    assert.match(await planOf("blue"), /(?:1d){6}/);
    assert.doesNotMatch(await planOf("red"), /(?:1d){6}/);
  });
});
