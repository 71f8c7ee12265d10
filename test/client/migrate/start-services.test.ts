import assert from "node:assert/strict";
import type { Api, Call } from "../../../client/api.ts";
import type { Host } from "../../../client/hosts/host.ts";
import { cancelled } from "../../../lib/abort.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { NodeSpec } from "../../../contract/api/types.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { MovedService } from "../../../client/migrate/core/snapshot.ts";
import type { Journal } from "../../../client/migrate/journal.ts";
import { Migration, type MoveModules } from "../../../client/migrate/move.ts";
import { startServices } from "../../../client/migrate/steps/services.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { aMovedNode, aMovedService, aSnapshot, aSpec } from "./snapshots.ts";

/** A minimal fake of Docker's swarm for starting services. A new replica goes to the first active node. */
class DockerModel {
  readonly nodes = new Map(
    ["m1", "m2"].map((id): [string, NodeSpec] => [id, { Role: "worker", Availability: "active" }]),
  );
  readonly specs = new Map<string, ServiceSpec>();
  readonly tasks: {
    ID: string;
    ServiceID: string;
    Slot: number;
    NodeID: string;
    Status: { State: string; Err?: string };
  }[] = [];
  /** What becomes of the tasks of a service, by its name; `refused` is for the service itself. */
  readonly fates = new Map<string, "rejected" | "pending" | "refused">();
  onTask = (): void => {};

  answer(hostname: string, { path, query, body }: Call): unknown {
    const [, kind, id = "", verb] = path.split("/");
    if (kind === "info") return { Swarm: { NodeID: hostname, ControlAvailable: true } };
    if (kind === "nodes" && verb) return this.nodes.set(id, body as NodeSpec);
    if (kind === "nodes")
      return { ID: id, Version: {}, Spec: this.nodes.get(id), Status: { State: "ready" } };
    if (kind === "tasks")
      return this.tasks.filter(({ ServiceID }) =>
        String(query?.["filters"]).includes(`"${ServiceID}"`),
      );
    if (kind !== "services") return [];
    if (body) return this.#write(body as ServiceSpec);
    return id
      ? { ID: id, Version: {}, Spec: this.specs.get(id) }
      : [...this.specs.values()].map((Spec) => ({ Spec }));
  }

  replicas(): Record<string, number | undefined> {
    return Object.fromEntries(
      [...this.specs].map(([name, { Mode }]) => [name, Mode?.Replicated?.Replicas]),
    );
  }

  #write(spec: ServiceSpec): object {
    const [ServiceID = "", Slot = 0] = [spec.Name, spec.Mode?.Replicated?.Replicas];
    const State = this.fates.get(ServiceID) ?? "running";
    if (State === "refused") throw new SwarmError("invalid", "no such setting");
    const isGrown = Slot > (this.replicas()[ServiceID] ?? 0);
    this.specs.set(ServiceID, spec);
    if (!isGrown) return {};
    const [NodeID] = [...this.nodes].find(([, node]) => node.Availability === "active")!;
    const Status = State === "rejected" ? { State, Err: "No such image" } : { State };
    for (let left = State === "rejected" ? 2 : 1; left > 0; left--)
      this.tasks.push({ ID: `t${this.tasks.length}`, ServiceID, Slot, NodeID, Status });
    this.onTask();
    return {};
  }
}

describe("migrate: starting the services in Docker", () => {
  const withData = (name: string, ...slots: string[]) =>
    aMovedService(aSpec(name, slots.length, "data"), { slots });
  const SERVICES = [withData("bad", "m1"), withData("db", "m2", "m1"), aMovedService(aSpec("web"))];
  let docker: DockerModel;
  beforeEach(() => {
    docker = new DockerModel();
  });

  async function start(services: readonly MovedService[], given = new AbortController().signal) {
    const clock = new SimClock();
    const modules = (signal: AbortSignal): MoveModules => ({
      clock,
      signal,
      onStep: () => {},
      onWarning: (text) => assert.fail(text),
      openHost: (hostname) => {
        const request = async (call: Call) => {
          signal.throwIfAborted();
          return Promise.resolve(docker.answer(hostname, call));
        };
        return { engine: { request } as Api } as Host;
      },
      packages: [],
      readFile: () => assert.fail("no file is read"),
      readLogins: () => assert.fail("no login is read"),
      withSignal: modules,
    });
    const settings = {
      dockerSocket: false,
      dataPathAddr: "",
      withRegistryAuth: false,
      secretFiles: {},
    };
    const snapshot = aSnapshot({ nodes: [aMovedNode("m1"), aMovedNode("m2")], services });
    const move = new Migration(
      { route: "to-docker", phase: "finish", settings, snapshot },
      {} as Journal,
      modules(given),
    );
    let hasEnded = false;
    const started = startServices(move).finally(() => (hasEnded = true));
    await Promise.all([started, clock.until(() => hasEnded, 600_000)]);
    return Object.fromEntries(move.failedServices);
  }

  const availabilities = () => [...docker.nodes.values()].map(({ Availability }) => Availability);

  it("continues after a replica fails to start, and starts it on a rerun", async () => {
    docker.fates.set("bad", "rejected");
    assert.deepEqual(await start(SERVICES), {
      bad: "replica 1 has not started on m1: No such image",
    });
    assert.deepEqual(docker.replicas(), { bad: 0, db: 2, web: 1 });
    assert.deepEqual(
      docker.tasks.flatMap((task) => (task.ServiceID === "db" ? task.NodeID : [])),
      ["m2", "m1"],
    );
    assert.deepEqual(availabilities(), ["active", "active"]);
    docker.fates.clear();
    assert.deepEqual(await start(SERVICES), {});
    assert.deepEqual(docker.replicas(), { bad: 1, db: 2, web: 1 });
  });

  it("gives up on a replica that stays pending", async () => {
    docker.fates.set("bad", "pending");
    assert.match((await start(SERVICES))["bad"] ?? "", /^after 90 s: replica 1 has not started/);
    assert.deepEqual(docker.replicas(), { bad: 0, db: 2, web: 1 });
  });

  it("continues after Docker rejects a service", async () => {
    docker.fates.set("bad", "refused");
    assert.deepEqual(await start(SERVICES), { bad: "no such setting" });
    assert.deepEqual(docker.replicas(), { db: 2, web: 1 });
  });

  it("leaves no node paused and no replica unplaced after Ctrl-C", async () => {
    const interrupt = new AbortController();
    docker.fates.set("bad", "pending");
    docker.onTask = () => interrupt.abort(cancelled("interrupted"));
    await assert.rejects(start(SERVICES, interrupt.signal), /interrupted/);
    assert.deepEqual(docker.replicas(), { bad: 0, db: 0 });
    assert.deepEqual(availabilities(), ["active", "active"]);
  });
});
