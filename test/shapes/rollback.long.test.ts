import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { containersOf } from "../../model/containers.ts";
import { isAvailable, isOnNode } from "../../model/task-state.ts";
import { rollBack } from "../api/roll-back.ts";
import { fateOf, Machines } from "./machines.ts";
import { SimCluster } from "./sim/cluster.ts";

const SETTLE_MS = 120_000;

/** The second release changes `web` and `worker`, removes `old`, and adds `cache`. */
const RELEASES = [
  ["old:1-good", "web:1-good", "worker:1-good"],
  ["cache:2-good", "web:2-good", "worker:2-good"],
] as const;

async function deploy(cluster: SimCluster, images: readonly string[]): Promise<void> {
  const lines = images.map((image) => `  ${image.split(":")[0]}: { image: "${image}" }\n`);
  const Files = [{ Path: "c", Data: btoa(`services:\n${lines.join("")}`) }];
  await send(cluster.client().api, "POST /skep/v1/stacks/:name", {
    name: "app",
    body: { Files, ComposeFiles: ["c"], Prune: true, ResolveImage: "never" },
  });
  await settle(cluster);
}

/** The images of the services, of the running tasks, and of the latest release. */
function imagesIn({ view }: SimCluster): readonly (readonly string[])[] {
  const templates = [
    [...view.service.all()].map(({ spec }) => spec!.task),
    [...view.task.all()].filter(isOnNode).map(({ spec }) => spec),
  ];
  return [
    ...templates.map((all) => all.map((one) => containersOf(one)[0]!.image).toSorted()),
    view.stack.get("app")!.releases.at(-1)!.images,
  ];
}

async function settle(cluster: SimCluster): Promise<void> {
  const isDone = (): boolean =>
    cluster.view.stack.get("app")!.releases.at(-1)!.state === "done" &&
    [...cluster.view.task.all()].filter(isOnNode).every(isAvailable) &&
    new Set(imagesIn(cluster).map(String)).size === 1;
  for (let ms = 0; !isDone(); ms += 500) {
    assert.ok(ms < SETTLE_MS, `the release does not end: ${imagesIn(cluster).join(" / ")}`);
    await cluster.sleep(500);
  }
}

/** Kills the victim at the leader's write with that number. Returns false if the rollback is done before that. */
async function killAt(victim: "client" | "leader", moment: number): Promise<boolean> {
  let onPropose: (() => void) | undefined;
  const machines: Machines = new Machines(() => cluster.nodes);
  const cluster = new SimCluster(
    { seed: 1, policy: "wait" },
    {
      onChange: () => {},
      onRequest: () => {},
      onRead: () => {},
      onPropose: () => onPropose?.(),
      commandHangs: () => false,
      fateOf: (task, random) => fateOf(task, random, false),
      hostPathsOf: (nodeId) => machines.hostPathsOf(nodeId),
    },
  );
  const client = new AbortController();
  let fault: Promise<void> | undefined;
  await cluster.drive(async () => {
    for (const images of RELEASES) await deploy(cluster, images);
    let moments = 0;
    onPropose = (): void => {
      if (moments++ !== moment) return;
      // The caller is the leader itself, which cannot be ended in the middle of a function.
      fault = cluster
        .sleep(0)
        .then(() => (victim === "leader" ? cluster.changeLeader(true) : client.abort()));
    };
    const { isDone, text } = await cluster.command(({ api }) => rollBack(api, "app"), client);
    assert.ok(isDone || fault, text);
    await settle(cluster);
    onPropose = undefined;
    await fault;
    await settle(cluster);
    // Only the write of the request itself may be lost.
    const allowed = isDone ? RELEASES.slice(0, 1) : RELEASES;
    assert.ok(allowed.map(String).includes(String(imagesIn(cluster)[0])), `after moment ${moment}`);
  });
  return fault !== undefined;
}

describe("the rollback of a stack", function () {
  this.timeout(120_000);
  for (const victim of ["client", "leader"] as const)
    it(`ends in the old release or the requested one, if the ${victim} is killed`, async () => {
      let moment = 0;
      while (await killAt(victim, moment)) moment++;
      assert.ok(moment > 10, `it has only ${moment} moments`);
    });
});
