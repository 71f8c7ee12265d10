import assert from "node:assert/strict";
import { once } from "node:events";
import { callTo, send, type Api } from "../../client/api.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { accessOfRun, withVolumesOf } from "../../manager/one-off/run-volumes.ts";
import { noteBuilt } from "../../manager/images/team-images.ts";
import { factsOf } from "../../manager/scheduler/cluster-facts.ts";
import { forbiddenCopyFilter } from "../../manager/scheduler/filters/volume-copies.ts";
import { NodeInfo } from "../../manager/scheduler/node-info.ts";
import { teamTag } from "../../model/team-images.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type { VolumeCopy } from "../../proto/generated.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

const nodeId = "w".repeat(25);
const FOREIGN = /does not belong to team/;

function spec(Name: string, Source: string, mount: object = {}, Image = "app"): ServiceSpec {
  return {
    Name,
    TaskTemplate: {
      ContainerSpec: { Image, Mounts: [{ Type: "volume", Source, Target: "/data", ...mount }] },
    },
  };
}
const create = (api: Api, body: ServiceSpec) => send(api, "POST /services/create", { body });
const names = async (api: Api) =>
  (await send(api, "GET /volumes")).Volumes?.map(({ Name }) => Name) ?? [];

describe("the volumes and images of teams", () => {
  let rig: TeamCluster;
  let admin: Api, red: Api, blue: Api, operator: Api;
  const view = () => rig.cluster.store.view;
  const idOf = (team: string) => view().team.resolve(team).id;
  const claims = (...services: string[]) =>
    services.map((service) => ({ service, slot: 1, hasLeft: false }));
  const record = (name: string, fields: Fields<VolumeCopy> = {}) =>
    rig.cluster.store.update((tx) =>
      tx.create(
        "volumeCopy",
        make("VolumeCopy", {
          id: `${nodeId}/docker/${name}`,
          nodeId,
          runtime: "docker",
          name,
          isPresent: true,
          ...fields,
        }),
      ),
    );
  /** Without replicas, no rollout changes the service's version. */
  const idle = (body: ServiceSpec): ServiceSpec => ({
    ...body,
    Mode: { Replicated: { Replicas: 0 } },
  });
  async function update(api: Api, body: ServiceSpec, rollback?: "previous") {
    const { ID: id, Version } = await send(admin, "GET /services/:id", { id: body.Name! });
    await send(api, "POST /services/:id/update", {
      id,
      body: idle(body),
      query: { version: Version.Index, rollback },
    });
  }
  const ofRed = (body: ServiceSpec) => idle({ ...body, Labels: { "skep.team": "red" } });

  before(async () => {
    rig = await openTeamCluster();
    admin = rig.admin;
    red = await rig.as("operator", "red");
    blue = await rig.as("operator", "blue");
    operator = await rig.as("operator");
    await record("red-1", { teamId: idOf("red") });
    await record("plain");
    await record("common", { isShared: true });
    await record("bound", { isBound: true, isShared: true, teamId: idOf("red") });
  });
  after(() => rig.close());

  it("lets a member mount and list only own volumes, and mount shared ones", async () => {
    for (const source of ["red-1", "plain", "red-{{.Task.Slot}}", "{{.Service.Name}}"])
      await assert.rejects(create(blue, spec("plain", source)), FOREIGN);
    await create(red, spec("own", "red-1"));
    await create(blue, spec("sharing", "common"));
    await create(operator, spec("unlimited", "plain"));
    assert.deepEqual([await names(red), await names(blue)], [["red-1"], []]);
    await assert.rejects(send(blue, "GET /volumes/:name", { name: "red-1" }), /not found/);
    await assert.rejects(
      create(red, spec("forged", "new", { VolumeOptions: { Labels: { "skep.shared": "true" } } })),
      /only an admin/,
    );
  });

  it("ends a member's downloads, backups and restores when its service goes to another team", async () => {
    await record("moving", { teamId: idOf("red"), claims: claims("mover") });
    const Labels = { "com.docker.stack.namespace": "moved" };
    await create(red, idle({ ...spec("mover", "moving"), Labels }));
    rig.cluster.access = {
      async *open(_, { signal }) {
        yield { kind: "started", started: true };
        await once(signal, "abort");
      },
    };
    try {
      const save = (name: string) =>
        red.upgrade(
          callTo("POST /skep/v1/volumes/:name/backup", { name, query: { node: "" }, body: {} }),
        );
      const read = (of: string) =>
        red.upgrade(
          callTo("POST /skep/v1/volume-backups/read", {
            query: { id: `${of}/20260131T080000Z.tar` },
          }),
        );
      const restore = (body: { Service?: string; Stack?: string }) =>
        red.upgrade(callTo("POST /skep/v1/volume-backups/restore", { body }));
      const backUp = (name: string) =>
        red.upgrade(callTo("POST /skep/v1/stacks/:name/backup", { name, body: {} }));
      const kept = [await save("red-1"), await read("own.1/red-1"), await backUp("other")];
      const moving = [
        await save("moving"),
        await read("former.1/moving"),
        await read("mover.1/lost"),
        await restore({ Service: "mover" }),
        await restore({ Stack: "moved" }),
        await backUp("moved"),
      ];
      const body = { Kind: "stack", Name: "moved", Team: "blue" } as const;
      await send(admin, "POST /skep/v1/ownership", { body });
      for (const socket of kept) socket.resume();
      await Promise.all(moving.map((socket) => once(socket.resume(), "end")));
      assert(kept.every((socket) => !socket.readableEnded));
      for (const socket of [...kept, ...moving]) socket.destroy();
    } finally {
      rig.cluster.access = undefined;
    }
    await send(admin, "DELETE /services/:id", { id: "mover" });
    await rig.cluster.store.update((tx) =>
      tx.remove("volumeCopy", tx.view.volumeCopy.resolve("moving")),
    );
  });

  it("gives the image volumes of a removed service only to a new one of the same team", async () => {
    await record("former.1.data-0.skep-image", { teamId: idOf("red"), claims: claims("former") });
    const former = idle({ Name: "former", TaskTemplate: { ContainerSpec: { Image: "app" } } });
    await assert.rejects(create(blue, former), FOREIGN);
    await create(red, former);
    await send(red, "DELETE /services/:id", { id: "former" });
    await rig.cluster.store.update((tx) =>
      tx.remove("volumeCopy", tx.view.volumeCopy.resolve("former.1.data-0.skep-image")),
    );
    await create(blue, former);
  });

  it("gives a new name to one of two teams that ask at once", async () => {
    const both = await Promise.allSettled([
      create(red, spec("a", "race")),
      create(blue, spec("b", "race")),
    ]);
    assert.deepEqual(both.map(({ status }) => status).toSorted(), ["fulfilled", "rejected"]);
  });

  it("checks cluster volumes, by name and by group", async () => {
    const own = make("VolumeSpec", {
      annotations: { name: "csi", labels: { "skep.team": "red" } },
      group: "disks",
    });
    await rig.cluster.store.update((tx) =>
      tx.create("volume", make("Volume", { id: "csi", spec: own })),
    );
    for (const source of ["csi", "group:disks"])
      await assert.rejects(create(blue, spec("csi", source, { Type: "cluster" })), FOREIGN);
    await create(red, spec("csi", "group:disks", { Type: "cluster" }));
  });

  it("keeps a bound volume, and the tasks that have it, from everyone below admin", async () => {
    await create(admin, ofRed(spec("host", "bound")));
    for (const api of [red, operator]) {
      await assert.rejects(create(api, spec("files", "bound")), /directory or device/);
      await assert.rejects(
        update(api, ofRed(spec("host", "bound", {}, "other"))),
        /directory or device/,
      );
    }
  });

  it("lets a member keep an admin's mount, but not widen it or return to it", async () => {
    await create(admin, ofRed(spec("reader", "plain", { ReadOnly: true })));
    await update(red, spec("reader", "plain", { ReadOnly: true }, "app:2"));
    await assert.rejects(update(red, spec("reader", "plain")), FOREIGN);
    await update(admin, ofRed(spec("reader", "")));
    await assert.rejects(update(red, spec("reader", ""), "previous"), FOREIGN);
  });

  it("does not let a member's label redirect an admin's template", async () => {
    const templated = spec("labelled", 'pl{{index .Service.Labels "v"}}');
    await create(admin, ofRed(templated));
    await assert.rejects(update(red, { ...templated, Labels: { v: "ain" } }), FOREIGN);
  });

  it("still guards a member's mount after an admin's rollback, in the scheduler and for one-off tasks", async () => {
    await create(red, idle(spec("late", "late-{{.Task.Slot}}")));
    await update(admin, ofRed(spec("late", "")));
    await update(admin, ofRed(spec("late", "")), "previous");
    await record("late-1", { claims: claims("late") });
    const service = view().service.resolve("late");
    const node = { ...view().node.resolve(nodeId), description: make("NodeDescription") };
    const info = new NodeInfo(node, factsOf(rig.cluster.store));
    const task = replicaOf(service, 1);
    const once = withVolumesOf(task.spec!, service, 1, view());
    for (const one of [task, { ...task, spec: once, volumeAccess: accessOfRun(service, once) }])
      assert.equal(forbiddenCopyFilter.prepare(one)?.(info), false);
  });

  it("gives a volume to a team with the last of its services", async () => {
    for (const name of ["db", "dump"]) await create(admin, idle(spec(name, "gift")));
    await record("gift", { claims: claims("db", "dump") });
    await update(admin, ofRed(spec("db", "gift")));
    assert.ok(!(await names(red)).includes("gift"));
    await update(admin, ofRed(spec("dump", "gift")));
    assert.ok((await names(red)).includes("gift"));
  });

  it("gives a stack to a team with the volume that its services share", async () => {
    const Labels = { "com.docker.stack.namespace": "wiki" };
    for (const name of ["wiki_a", "wiki_b"])
      await create(admin, idle({ ...spec(name, "pages"), Labels }));
    await record("pages", { claims: claims("wiki_a", "wiki_b") });
    await send(admin, "POST /skep/v1/ownership", {
      body: { Kind: "stack", Name: "wiki", Team: "blue" },
    });
    assert.deepEqual(await names(blue), ["pages"]);
    assert.equal(view().service.resolve("wiki_a").volumeAccess?.teamId, idOf("blue"));
  });

  it("does not give a removed team's volume to a new team of that name", async () => {
    await send(admin, "POST /skep/v1/teams", { body: { Name: "green" } });
    await record("left", { teamId: idOf("green") });
    await send(admin, "DELETE /skep/v1/teams/:name", { name: "green" });
    await send(admin, "POST /skep/v1/teams", { body: { Name: "green" } });
    await assert.rejects(create(await rig.as("operator", "green"), spec("heir", "left")), FOREIGN);
  });

  it("refuses a foreign volume in a plan, so that a stack is not deployed in part", async () => {
    await create(red, spec("planner", "planned"));
    const plan = { query: { check: true }, body: spec("second", "planned") };
    await assert.rejects(send(blue, "POST /skep/v1/services/plan", plan), FOREIGN);
    await send(red, "POST /skep/v1/services/plan", plan);
  });

  it("refuses another team's image under every name", async () => {
    const id = `sha256:${"ab12".repeat(16)}`;
    await rig.cluster.store.update((tx) => noteBuilt(tx, idOf("red"), make("NodeImage", { id })));
    for (const image of [
      id,
      "ab12ab",
      `x@${id}`,
      "shop:skep-ab12ab12ab12",
      teamTag(idOf("red"), "shop"),
    ])
      await assert.rejects(create(blue, spec("image", "", {}, image)), FOREIGN);
    await create(red, spec("image", "", {}, `shop@${id}`));
    await create(admin, ofRed(spec("given", "", {}, `shop@${id}`)));
    const given = { ...spec("given", ""), Labels: { "skep.team": "blue" } };
    await update(admin, given);
    await update(blue, given, "previous");
  });

  it("warns an admin who deploys a team's removed stack without the team", async () => {
    await record("again_data", { teamId: idOf("red"), owner: "again" });
    const warningsOf = async (Name: string, stack: string) => {
      const Labels = { "com.docker.stack.namespace": stack };
      const { Warnings } = await create(admin, idle({ ...spec(Name, "again_data"), Labels }));
      // Every service with a volume is told that its replicas wait.
      return Warnings?.filter((text) => !text.includes("skep.volume=start-empty"));
    };
    assert.match(String(await warningsOf("again_db", "again")), /team assign stack again red$/);
    assert.deepEqual(await warningsOf("backup_db", "backup"), []);
    await send(admin, "POST /skep/v1/ownership", {
      body: { Kind: "stack", Name: "again", Team: "red" },
    });
    assert.deepEqual(await warningsOf("again_web", "again"), []);
  });
});
