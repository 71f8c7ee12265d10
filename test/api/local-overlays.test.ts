import assert from "node:assert/strict";
import { LocalEngine } from "../../api/local/local-engine.ts";
import type { Json } from "../../api/translate/common.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { OVERLAY_LABEL } from "../../model/overlay.ts";
import { make } from "../../proto/codec.ts";
import { FakeContainerEngine } from "../fakes/container-engine.ts";
import { Rig } from "./rig.ts";

const filtered = (filters: object): string =>
  `filters=${encodeURIComponent(JSON.stringify(filters))}`;

/** The engine has a network for the second subnet of the overlay `open`, and none for `ingress`. */
describe("overlays and the engine networks that implement them", () => {
  let engine: FakeContainerEngine;
  let rig: Rig;
  let id: string;

  beforeEach(async () => {
    engine = await FakeContainerEngine.open();
    rig = await Rig.open({
      passthrough: new LocalEngine(engine.host, { clock: systemClock, log: silentLog }),
    });
    rig.node.activate();
    id = rig.node.attachable.id;
    const part = { Id: "local1", Name: "open.2", Labels: { [OVERLAY_LABEL]: id } };
    engine.networks = [{ ...part, IPAM: { Config: [{ Subnet: "10.0.1.0/24" }] } } as typeof part];
    rig.node.usedOverlays = [
      make("OverlayNetwork", { id, name: "open", attachable: true, labels: { k: "v" } }),
      make("OverlayNetwork", { id: "mesh", name: "ingress", ingress: true }),
    ];
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
  });

  const container = (network: string, NetworkID: string): object => ({
    Id: "c1",
    HostConfig: { NetworkMode: network },
    NetworkSettings: { Networks: { [network]: { NetworkID }, bridge: { NetworkID: "n1" } } },
  });
  const lastSeen = (start: string): string =>
    decodeURIComponent(engine.seen.findLast((line) => line.includes(start)) ?? "");

  it("have the swarm's name and id in container lists and their filters", async () => {
    engine.replies["/containers/json"] = [container("open.2", "local1")];
    const asked = filtered({ network: { [id.slice(0, 4)]: true }, label: { a: true } });
    assert.deepEqual((await rig.get(`/containers/json?${asked}`)).json(), [container("open", id)]);
    const sent = JSON.stringify({ label: ["a"], network: [id.slice(0, 4), "open.2"] });
    assert.ok(lastSeen("/containers/json").endsWith(sent), lastSeen("/containers/json"));
  });

  it("are not looked up for containers that are only on predefined networks", async () => {
    const plain = container("host", "n2");
    engine.replies["/containers/json"] = [plain];
    engine.replies["/containers/c1/json"] = plain;
    assert.deepEqual((await rig.get("/containers/json")).json(), [plain]);
    assert.deepEqual((await rig.get("/containers/c1/json")).json(), plain);
    assert.equal(lastSeen("/networks"), "");
  });

  it("have the swarm's name as the mode of a container that has left them", async () => {
    const left = (NetworkMode: string): object => ({
      HostConfig: { NetworkMode },
      NetworkSettings: { Networks: {} },
    });
    engine.replies["/containers/json"] = [left("open.2")];
    engine.replies["/containers/c1/json"] = left("open.2");
    assert.deepEqual((await rig.get("/containers/json")).json(), [left("open")]);
    assert.deepEqual((await rig.get("/containers/c1/json")).json(), left("open"));
  });

  it("do not break the is-task filter", async () => {
    engine.replies["/containers/json"] = [
      { Id: "plain", Labels: null },
      { Id: "task", Labels: { "com.docker.swarm.task.id": "t1" } },
    ];
    for (const [value, Id] of [
      ["true", "task"],
      ["false", "plain"],
    ] as const) {
      const listed = await rig.get(
        `/containers/json?${filtered({ "is-task": { [value]: true } })}`,
      );
      assert.deepEqual(
        (listed.json() as { Id: string }[]).map((one) => one.Id),
        [Id],
      );
      assert.doesNotMatch(lastSeen("/containers/json"), /is-task/);
    }
  });

  it("have the swarm's name and id in an inspected container, whose large numbers are preserved", async () => {
    const large = '{"Hard":9223372036854775807,"Env":["A=:12345678901234567890,"],';
    const text = (...args: Parameters<typeof container>): string =>
      large + JSON.stringify(container(...args)).slice(1);
    engine.replies["/containers/c1/json"] = text("open.2", "local1");
    assert.equal((await rig.get("/containers/c1/json")).text, `${text("open", id)}\n`);
    assert.equal((await rig.get("/containers/nope/json")).status, 404);
  });

  it("have the swarm's name and id in events and their filters", async () => {
    const event = (ID: string, name: string, type: string): object => ({
      Type: "network",
      Action: "connect",
      Actor: { ID, Attributes: { container: "c1", name, type } },
    });
    engine.replies["/events"] = event("local1", "open.2", "skep");
    const past = (filters: object) => rig.get(`/events?since=1&until=2&${filtered(filters)}`);
    for (const filters of [{}, { network: [id] }, { network: ["open"] }])
      assert.deepEqual((await past(filters)).json(), event(id, "open", "overlay"));
    assert.doesNotMatch(lastSeen("/events"), /network/);
    assert.equal((await past({ network: ["other"] })).text, "");
  });

  it("can be disconnected by name or id, whichever subnet the node has", async () => {
    engine.replies["/networks/open.2/disconnect"] = {};
    for (const ref of ["open", id])
      assert.equal(
        (await rig.post(`/networks/${ref}/disconnect`, { Container: "c1" })).status,
        200,
      );
  });

  for (const [state, Running, verbs] of [
    ["running container whose earlier connect has failed", true, ["connect"]],
    ["stopped container after it has left its old settings", false, ["disconnect", "connect"]],
  ] as const)
    it(`connect a ${state}`, async () => {
      Object.assign(engine.replies, {
        "/containers/c1/json": { ...container("open.2", ""), Name: "/db", State: { Running } },
        "/networks/open.2/connect": {},
        "/networks/open.2/disconnect": {},
      });
      assert.equal((await rig.post("/networks/open/connect", { Container: "c1" })).status, 200);
      const sent = engine.seen.flatMap((line) => /^POST \S*open\.2\/(\w+)/.exec(line)?.[1] ?? []);
      assert.deepEqual(sent, verbs);
    });

  it("have their flags and labels on a worker", async () => {
    rig.node.state = { ...rig.node.state, controlAvailable: false };
    const flags = (network: unknown): readonly unknown[] =>
      ["Name", "Ingress", "Attachable", "Labels"].map(
        (key) => (network as Record<string, unknown>)[key],
      );
    const open = ["open", false, true, { k: "v" }];
    const ingress = ["ingress", true, false, {}];
    assert.deepEqual(((await rig.get("/networks")).json() as unknown[]).map(flags), [
      open,
      ingress,
    ]);
    for (const ref of ["open", id, "local1"])
      assert.deepEqual(flags((await rig.get(`/networks/${ref}`)).json()), open);
    assert.deepEqual(flags((await rig.get("/networks/ingress")).json()), ingress);
    assert.equal((await rig.get("/networks/other")).status, 404);
  });

  it("cannot share a name with a local network, whichever is created first", async () => {
    const create = async (Name: string, Driver: string): Promise<string> => {
      const reply = await rig.post("/networks/create", { Name, Driver });
      return reply.status === 409 ? (reply.message().split(":")[0] ?? "") : "created";
    };
    const ofDockersSwarm = { Id: "old", Name: "moved", Scope: "swarm" };
    engine.networks = [...engine.networks, { Id: "n5", Name: "proxy" }, ofDockersSwarm];
    assert.equal(await create("proxy", "overlay"), "network with name proxy already exists");
    assert.equal(rig.control.networks.rows.size, 0);
    for (const name of ["prox", "moved", "open.2"])
      assert.equal(await create(name, "overlay"), "created");
    assert.equal(await create("prox", "bridge"), "network with name prox already exists");
    assert.equal(lastSeen("/networks/create"), "");
    assert.equal(await create("pro", "bridge"), "created");
    rig.node.state = { ...rig.node.state, controlAvailable: false };
    assert.equal(await create("open", "bridge"), "network with name open already exists");
  });

  const putOpen = (): void => {
    const spec = make("NetworkSpec", { annotations: make("Annotations", { name: "open" }) });
    rig.control.putNetwork(make("Network", { id, spec }));
  };

  it("list no endpoint of the node once the last container has left", async () => {
    putOpen();
    assert.deepEqual(((await rig.get("/networks/open")).json() as Json)["Containers"], {});
  });

  it("are removed with a list of the standalone containers that run on this node", async () => {
    putOpen();
    const Labels = { "com.docker.swarm.task.id": "t1" };
    engine.replies["/containers/json"] = [
      { Id: "task", Names: ["/web.1.t1"], Labels },
      { Id: "committed", Names: ["/copy"], Labels },
      { Id: "plain", Names: ["/db"], Labels: null },
    ];
    const told: unknown[] = [];
    rig.control.removeNetwork = ({ running }) => Promise.resolve(told.push(running));
    await rig.request("DELETE", "/networks/open");
    assert.deepEqual(
      [told.splice(0), lastSeen("/networks")],
      [[null], ""],
      "no container has a task",
    );
    const spec = make("TaskSpec", { runtime: "attachment", attachment: make("AttachmentSpec") });
    rig.control.tasks.rows.set(
      "a1",
      make("Task", { id: "a1", nodeId: rig.node.state.nodeId, spec }),
    );
    await rig.request("DELETE", "/networks/open");
    await rig.post("/networks/prune");
    const running = { nodeId: rig.node.state.nodeId, containerIds: ["committed", "plain"] };
    assert.deepEqual(told, [running, running]);
    assert.ok(lastSeen("/containers/json").endsWith('?filters={"network":["open.2"]}'));
  });

  describe("give a new container the address of an existing one", () => {
    const endpoint = { IPAMConfig: { IPv4Address: "10.0.1.77" } };
    const holder = { Id: "c1", NetworkSettings: { Networks: { "open.2": endpoint } } };
    let mayShare: boolean[];

    beforeEach(() => {
      mayShare = [];
      const attach = rig.node.attach.bind(rig.node);
      rig.node.attach = async (request) => {
        mayShare.push(request.mayShare);
        return { ...(await attach(request)), shared: request.mayShare };
      };
      Object.assign(engine.replies, { "/images/i/json": {}, "/containers/c2": {} });
    });

    const create = async (): Promise<number> => {
      const EndpointsConfig = { open: { ...endpoint, NetworkID: id } };
      const body = { Image: "i", NetworkingConfig: { EndpointsConfig } };
      return (await rig.post("/containers/create?name=new", body)).status;
    };
    const changes = (): readonly string[] =>
      engine.seen.flatMap((line) => /^(POST|DELETE)/.exec(line)?.[1] ?? []);

    it("with the existing container's task, which is kept if the engine refuses", async () => {
      Object.assign(engine.replies, {
        "/containers/json": [holder],
        "/containers/c1/json": holder,
      });
      assert.equal(await create(), 200);
      assert.doesNotMatch(lastSeen("/containers/create"), /NetworkID/);
      engine.barred.add("/containers/create");
      assert.equal(await create(), 403);
      assert.deepEqual([mayShare, rig.node.detached], [[true, true], []]);
    });

    it("with a new task if the existing one is gone", async () => {
      await create();
      assert.deepEqual([mayShare, changes()], [[true, false], ["POST"]]);
    });

    it("with a new task if the existing one is removed meanwhile", async () => {
      engine.replies["/containers/json"] = [holder];
      await create();
      assert.deepEqual(
        [mayShare, changes()],
        [
          [true, false],
          ["POST", "DELETE", "POST"],
        ],
      );
    });
  });
});
