/** In Compose mode, replicas that mount one volume or directory see the same files. */
import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { effectsOf } from "../../manager/stacks/planner/effects.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { sharingWith } from "../../contract/second-server.ts";
import { troublesIn } from "../../manager/volumes/records/troubles.ts";
import type { StoreView } from "../../manager/store/tables.ts";
import { isRunning, isWanted } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import { VolumeTrouble } from "../../proto/generated.ts";
import {
  BACKUPS,
  DIRECTORY,
  job,
  plain,
  service,
  spread,
  story,
  times,
  VOLUME,
  type Project,
} from "./story.ts";

const AT_ONCE = { Parallelism: 0, MaxFailureRatio: 0 };
const LEAVES = { "skep.volume": "start-empty" };

/** After a minute, the node of each replica of the services, or `-` if it does not run. */
async function places(project: Project, ...names: readonly string[]): Promise<readonly string[]> {
  await project.starts();
  const { view } = project.cluster;
  return names.flatMap((name) =>
    [...view.task.by("service", view.service.resolve(name).id)]
      .filter(isWanted)
      .toSorted((a, b) => a.slot - b.slot)
      .map((task) => (isRunning(task) ? task.nodeId.replace("-0", "") : "-")),
  );
}

function assertTogether(found: readonly string[], count: number): void {
  assert.notEqual(found[0], "-");
  assert.deepEqual(found, Array(count).fill(found[0]));
}

/** The service with a reservation of which a node has room for two. */
function large(project: Project, spec: ServiceSpec): ServiceSpec {
  const { memoryBytes } = project.cluster.view.node.resolve("w1").description!.resources!;
  const Resources = { Reservations: { MemoryBytes: Math.floor(memoryBytes * 0.4) } };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Resources } };
}

/** Gives each replica a copy of its own, as 0.5.0 did, and returns their nodes. */
async function divide(project: Project, spec: ServiceSpec): Promise<readonly string[]> {
  const Placement = { Preferences: [{ Spread: { SpreadDescriptor: "node.id" } }] };
  await project.deploy({ ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement } });
  const before = await places(project, "web");
  assert.equal(new Set(before).size, before.length);
  await project.deploy(spec);
  assert.deepEqual(await project.starts(), []);
  return before;
}

function database(spec: ServiceSpec): ServiceSpec {
  const Mounts = spec.TaskTemplate.ContainerSpec!.Mounts!.map((one) => ({
    ...one,
    Target: "/var/lib/postgresql/data",
  }));
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { Image: "postgres:16", Mounts } },
  };
}

/** Without this label, the leader refuses a second server. */
function agreed(spec: ServiceSpec): ServiceSpec {
  return sharingWith(spec, ["web"]);
}

describe("replicas that share data", () => {
  for (const mount of [VOLUME, DIRECTORY]) {
    const web = (count: number, tag = 1): ServiceSpec =>
      times(count, service("web", mount, {}, tag));

    story(`start on one node with the others that use the ${mount.Type}`, async (project) => {
      await project.deploy(times(2, service("proxy", { ...mount, ReadOnly: mount === VOLUME })));
      await project.deploy(web(3));
      await project.deploy(service("worker", mount));
      assertTogether(await places(project, "proxy", "web", "worker"), 6);
    });

    story(`stay with the ${mount.Type} through scaling, updates and removal`, async (project) => {
      await project.begin(web(1));
      await project.deploy(web(3));
      assert.deepEqual(await places(project, "web"), ["w1", "w1", "w1"]);
      await project.deploy({ ...web(4, 2), UpdateConfig: { ...AT_ONCE, Order: "start-first" } });
      assert.deepEqual(await project.starts(), ["web@w1-0"]);
      await send(project.api, "DELETE /services/:id", { id: "web" });
      await project.starts();
      await project.deploy(web(2));
      assert.deepEqual(await places(project, "web"), ["w1", "w1"]);
    });

    story(`come together when they all get a ${mount.Type} at once`, async (project) => {
      await project.deploy(times(3, service("web", null)));
      assert.equal(new Set(await places(project, "web")).size, 3);
      await project.deploy({ ...web(3), UpdateConfig: AT_ONCE });
      assertTogether(await places(project, "web"), 3);
    });

    story(`run a job's tasks on one ${mount.Type}`, async (project) => {
      const Mode = { ReplicatedJob: { MaxConcurrent: 3, TotalCompletions: 5 } };
      await project.deploy({ ...job("resize", mount), Mode });
      assert.equal((await project.starts()).length, 1);
    });

    story(`wait for a lost ${mount.Type}, and all follow a choice`, async (project) => {
      await project.begin(web(3));
      await project.deploy(web(1));
      await project.lose();
      await project.deploy(web(2));
      assert.deepEqual(await project.starts(), []);
      await project.removeNode();
      await project.deploy(web(4));
      assert.deepEqual(await project.starts(), []);
      await project.deploy(web(2));
      await project.starts();
      await project.startEmpty(mount.Source);
      assert.deepEqual(await places(project, "web"), ["w3", "w3"]);
      await project.deploy(web(5));
      assert.deepEqual(await places(project, "web"), Array(5).fill("w3"));
    });

    story(`leave a lost ${mount.Type} together if they may start empty`, async (project) => {
      await project.begin(times(3, service("web", mount, LEAVES)));
      await project.lose();
      await project.removeNode();
      assertTogether(await places(project, "web"), 3);
    });

    story(`wait for room beside the ${mount.Type}, also once its node is lost`, async (project) => {
      await project.begin(large(project, web(3)));
      assert.deepEqual(await places(project, "web"), ["w1", "w1", "-"]);
      assert.match(await project.why("web"), /free .* of memory on node w1/);
      await project.lose();
      assert.deepEqual(await project.starts(), []);
      await project.removeNode();
      assert.deepEqual(await project.starts(), []);
    });

    story(`move with the ${mount.Type}, also those that were scaled away`, async (project) => {
      await project.begin(web(3));
      await project.deploy(web(2));
      await project.starts();
      const move = make("MoveWork", { service: "web", node: "w2", leaveData: mount === DIRECTORY });
      await project.work({ kind: "move", move });
      assert.deepEqual(await places(project, "web"), ["w2", "w2"]);
      await project.deploy(web(4));
      assert.deepEqual(await places(project, "web"), Array(4).fill("w2"));
    });
  }

  story("are backed up, recovered and restored as one", async (project) => {
    const web = (count: number): ServiceSpec => times(count, service("web", VOLUME, BACKUPS));
    await project.begin(web(2), times(2, service("worker", VOLUME)));
    const saved = project.rows("w1-0");
    await project.backUp("web");
    await project.starts();
    await project.lose();
    await project.deploy(web(3));
    assert.deepEqual(await project.starts(), []);
    await project.recover();
    assert.deepEqual(await places(project, "web", "worker"), Array(5).fill("w2"));
    assert.deepEqual(project.rows("w2-0").slice(0, saved.length), saved);
    const later = project.rows("w2-0").at(-1)!;
    const restoreService = make("RestoreServiceWork", { service: "web" });
    await project.work({ kind: "restoreService", restoreService });
    assert.deepEqual(await places(project, "web", "worker"), Array(5).fill("w2"));
    assert.ok(!project.rows("w2-0").includes(later));
  });

  story("all follow a choice that names one of them", async (project) => {
    await project.begin(times(2, service("web", VOLUME)));
    const volume = { runtime: "", name: "uploads" };
    const fields = { volume, node: "w3", empty: true, service: "web", slot: 2 };
    await project.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", fields) });
    assert.deepEqual(await places(project, "web"), ["w3", "w3"]);
  });

  story("are not those that have separate data, or are meant to spread", async (project) => {
    const own = (Source: string): typeof VOLUME => ({ ...VOLUME, Source });
    const nfs = { DriverConfig: { Name: "local", Options: { type: "nfs", device: ":/x" } } };
    const Ports = [{ TargetPort: 80, PublishedPort: 80, PublishMode: "host" }];
    const host = service("host", own("h"));
    for (const spec of [
      plain("stack", own("a")),
      service("slots", own("b-{{.Task.Slot}}")),
      service("nfs", { ...own("c"), VolumeOptions: nfs }),
      service("declared", DIRECTORY, { "skep.volume": "shared" }),
      spread(service("limited", own("d"))),
      { ...service("ports", own("e")), EndpointSpec: { Ports } },
      service("strategy", own("f"), { "skep.strategy": "spread" }),
      service("apart", own("g"), { role: "g", "skep.anti-affinity": "role=g" }),
      { ...host, TaskTemplate: { ...host.TaskTemplate, Networks: [{ Target: "host" }] } },
    ]) {
      await project.deploy(times(3, spec));
      assert.equal(new Set(await places(project, spec.Name!)).size, 3, spec.Name);
    }
  });

  for (const mount of [VOLUME, DIRECTORY]) {
    const web = (count: number, labels = {}): ServiceSpec =>
      times(count, service("web", mount, labels));
    const code = mount === VOLUME ? "volume-divided" : "directory-divided";
    const choose = (project: Project, node: string): Promise<void> => {
      const fields = { volume: { runtime: "", name: mount.Source }, node, service: "web", slot: 2 };
      return project.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", fields) });
    };

    story(`keep a separate ${mount.Type} each through scaling and removal`, async (project) => {
      await project.begin(web(1));
      const before = await divide(project, web(2));
      await project.deploy(web(5));
      const all = await places(project, "web");
      assert.deepEqual(
        [all.slice(0, 2), new Set(all).size, all.filter((one) => one === "-").length],
        [before, 5, 1],
      );
      await project.deploy(web(0));
      await project.starts();
      await project.deploy(web(5));
      assert.deepEqual(await places(project, "web"), all);
      await send(project.api, "DELETE /services/:id", { id: "web" });
      await project.starts();
      await project.deploy(web(5));
      assert.deepEqual(await places(project, "web"), all);
      assert.ok(code in (await project.advice()));
    });

    story(`get no other name while each has a separate ${mount.Type}`, async (project) => {
      const own = (Name: string) => ({ ...web(2, { [STACK_LABEL]: "shop" }), Name });
      const [first = ""] = await divide(project, own("web"));
      const rename = async () => {
        const { ID, Version } = await send(project.api, "GET /services/:id", { id: "web" });
        const Writes = [
          { Action: "remove", ID, Version: Version.Index },
          { Action: "create", Spec: own("app") },
        ] as const;
        await send(project.api, "POST /skep/v1/stacks/:name/commit", {
          name: "shop",
          body: { Writes },
        });
      };
      await assert.rejects(rename(), {
        code: "invalid",
        message: /\bweb\b.*separate copies.*\bapp\b/,
      });
      await choose(project, first);
      await project.starts();
      await rename();
      assert.deepEqual(await places(project, "app"), [first, first]);
    });

    story(`keep their name with a separate ${mount.Type} in a deployment`, async (project) => {
      const own = (Name: string) => ({ ...web(2, { [STACK_LABEL]: "shop" }), Name });
      await divide(project, own("web"));
      const { api, cluster } = project;
      const { ID, Version } = await send(api, "GET /services/:id", { id: "web" });
      const Writes = [
        { Action: "create", Spec: own("app") },
        { Action: "remove", ID, Version: Version.Index },
      ] as const;
      const body = { Record: {}, Writes, IsRelease: true };
      const commit = send(api, "POST /skep/v1/stacks/:name/commit", { name: "shop", body });
      await assert.rejects(commit, /the replicas of web have separate copies/);
      assert.equal(cluster.view.service.named("web").size, 1);
    });

    story(`keep their name with a separate ${mount.Type} after a removal`, async (project) => {
      const own = (Name: string) => ({ ...web(2, { [STACK_LABEL]: "shop" }), Name });
      await divide(project, own("web"));
      await send(project.api, "DELETE /services/:id", { id: "web" });
      const add = async (...FormerNames: string[]) => {
        const { Record } = await send(project.api, "GET /skep/v1/stacks/:name", { name: "shop" });
        const body = {
          Version: Record!.Version,
          Record: { Services: [{ Name: "app", FormerNames }] },
          Writes: [{ Action: "create", Spec: own("app") }],
        } as const;
        return send(project.api, "POST /skep/v1/stacks/:name/commit", { name: "shop", body });
      };
      await assert.rejects(add("web"), /deploy it as web/);
      const create = send(project.api, "POST /services/create", { body: own("app") });
      await assert.rejects(create, /deploy it as web/);
      assert.equal((await add()).IDs.length, 1);
    });

    story(`do not go from a lost separate ${mount.Type} to another's`, async (project) => {
      await project.begin(web(1, LEAVES));
      await divide(project, web(3, LEAVES));
      await project.lose();
      await project.removeNode();
      assert.deepEqual((await places(project, "web")).toSorted(), ["m1", "w2", "w3"]);
    });

    story(`share a ${mount.Type} again once a user has joined them`, async (project) => {
      const [first = ""] = await divide(project, web(2));
      await choose(project, first);
      await project.deploy(web(3));
      assert.deepEqual(await places(project, "web"), [first, first, first]);
      assert.ok(!(code in (await project.advice())));
    });

    story(`are not joined on a ${mount.Type} while they are database servers`, async (project) => {
      const before = await divide(project, agreed(database(web(2))));
      await project.deploy(database(web(2)));
      assert.match(await project.evidence(code), /separate databases.*deploy it with one replica$/);
      await assert.rejects(choose(project, before[0]!), /two database servers/);
      await assert.rejects(project.deploy(database(web(3))), /each run a database server/);
      assert.deepEqual(await places(project, "web"), before);
      await project.deploy(database(web(1)));
      await project.starts();
      assert.match(await project.evidence(code), /by a dump.*--replica web\.2$/);
      await choose(project, before[0]!);
      await project.starts();
      assert.ok(!(code in (await project.advice())));
    });
  }

  story("are reported if they are database servers on one directory", async (project) => {
    await project.deploy(agreed(database(times(2, service("web", VOLUME)))));
    await project.starts();
    assert.equal((await project.advice())["databases-share-data"], "swarm service scale web=1");
  });

  story("are reported while one reads an empty copy", async (project) => {
    const [, second = ""] = await divide(
      project,
      times(2, service("web", { ...VOLUME, ReadOnly: true })),
    );
    const copy = project.cluster.view.volumeCopy.get(`${second}-0/docker/uploads`)!;
    const { view } = project.cluster;
    const emptied = [...view.volumeCopy.all()].map((one) => ({ ...one, isEmpty: one === copy }));
    const { service: services, node, task, directory } = view;
    const troubleOf = troublesIn({
      service: services,
      node,
      task,
      directory,
      volumeCopy: { by: () => emptied },
    } as unknown as StoreView);
    assert.deepEqual(emptied.map(troubleOf), [VolumeTrouble.DIVIDED, VolumeTrouble.DIVIDED]);
  });

  story("are reported while they have files in several copies", async (project) => {
    const web = (count: number): ServiceSpec => times(count, service("web", VOLUME));
    await project.deploy(spread(web(2)));
    const [first = "", second = ""] = await places(project, "web");
    assert.equal((await project.advice())["volume-divided"], undefined);
    await project.deploy(web(1));
    await project.starts();
    assert.equal(
      (await project.advice())["volume-divided"],
      `swarm backup volume save --node ${second} uploads uploads-${second}.tar`,
    );
    const rows = project.rows(`${second}-0`);
    const fields = {
      volume: { runtime: "", name: "uploads" },
      node: first,
      service: "web",
      slot: 2,
    };
    await project.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", fields) });
    await project.deploy(web(2));
    assert.deepEqual(await places(project, "web"), [first, first]);
    assert.equal((await project.advice())["volume-divided"], undefined);
    assert.deepEqual([rows.length, project.rows(`${second}-0`)], [1, rows]);
  });

  it("are said to get a copy each, or one node, by the deployment from which on they do", () => {
    const notes = (before: ServiceSpec, after: ServiceSpec): readonly string[] =>
      effectsOf({
        live: [before],
        removed: [],
        wanted: [after],
        staying: [],
        renames: new Map(),
        volumes: [],
        isBesideFiles: () => false,
      })
        .filter(({ Weight }) => Weight !== "routine")
        .map(({ Text }) => Text);
    const one = service("web", VOLUME);
    for (const after of [spread(times(2, one)), { ...one, Mode: { Global: {} } }]) {
      assert.match(notes(spread(one), after).join(), /\bweb\b.*own volume uploads/);
      assert.deepEqual(notes(after, after), []);
    }
    for (const single of [one, service("web", DIRECTORY)]) {
      assert.match(
        notes(single, times(2, single)).join(),
        /all run on one node.*max_replicas_per_node/,
      );
      assert.deepEqual(notes(times(2, single), times(3, single)), []);
    }
    for (const Labels of [
      { "skep.strategy": "spread" },
      { a: "b", "skep.anti-affinity": "a" },
    ] as Record<string, string>[])
      assert.match(
        notes(one, times(2, service("web", VOLUME, Labels))).join(),
        /^web is set to spread/,
      );
  });
});
