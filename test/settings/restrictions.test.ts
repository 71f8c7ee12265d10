import assert from "node:assert/strict";
import type Docker from "dockerode";
import { deployStack } from "../../client/stack/deploy.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { Converter } from "../../manager/conversions/converter.ts";
import { addNoneNetwork } from "../../manager/conversions/none-network.ts";
import { make } from "../../proto/codec.ts";
import type { Task, TaskSpec } from "../../proto/generated.ts";
import { refuseUnenforced } from "../../worker/runtime/docker/unenforced.ts";
import { loadStack } from "../../compose/load.ts";
import { loadText } from "../compose/load-text.ts";
import { openTeamCluster, type TeamCluster } from "../api/team-cluster.ts";

const { signal } = new AbortController();

describe("settings: restrictions in requests", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;

  beforeEach(async () => {
    swarm = await openTeamCluster();
  });
  afterEach(() => swarm.close());

  const post = (path: string, body: object, api = swarm.admin): Promise<unknown> =>
    api.request({ method: "POST", path, body });
  const service = (container: object, targets: readonly string[] = [], more = {}): object => ({
    Name: "web",
    TaskTemplate: {
      ContainerSpec: { Image: "nginx", ...container },
      Networks: targets.map((Target) => ({ Target })),
    },
    ...more,
  });
  const create = (body: object): Promise<unknown> => post("/services/create", body);
  const networksOf = (name: string): readonly string[] | undefined =>
    swarm.cluster.store.view.service
      .resolve(name)
      .spec?.task?.networks.map(({ nodeNetwork }) => nodeNetwork);
  const deploy = (text: string, api = swarm.admin): Promise<unknown> =>
    deployStack({ api, clock: systemClock, signal, onStep() {}, onWarning() {} }, loadText(text), {
      resolveImage: "never",
    });
  const ISOLATED = "services: { web: { image: a, network_mode: none, deploy: { replicas: 0 } } }";

  it("give a service the network none, also that of a team", async () => {
    await create(service({}, ["none"]));
    await deploy(ISOLATED, await swarm.as("operator", "red"));
    assert.deepEqual([networksOf("web"), networksOf("app_web")], [["none"], ["none"]]);
  });

  it("refuse whatever would connect such a service", async () => {
    await assert.rejects(create(service({}, ["none", "bridge"])), /cannot be on another network/);
    const ports = { EndpointSpec: { Ports: [{ TargetPort: 80 }] } };
    await assert.rejects(create(service({}, ["none"], ports)), /cannot publish ports/);
    const Labels = { "skep.runtime": "process" };
    const process = service({ Image: "process", Args: ["true"] }, ["none"], { Labels });
    await assert.rejects(create(process), /only a container can be on the network none/);
  });

  it("add that network to an older swarm, and never take a user's network for it", async () => {
    const { store } = swarm.cluster;
    const converter = new Converter([addNoneNetwork], {
      store,
      clock: systemClock,
      log: silentLog,
    });
    const remove = () =>
      store.update((tx) => tx.remove("network", tx.view.network.resolve("none")));
    await remove();
    await post("/networks/create", { Name: "none", Driver: "overlay" });
    await converter.convertAll(signal);
    await assert.rejects(create(service({}, ["none"])), /not the predefined one/);
    await assert.rejects(deploy(ISOLATED), /not the predefined one/);
    await remove();
    await converter.convertAll(signal);
    assert.deepEqual(addNoneNetwork.pending(store.view), []);
    await create(service({}, ["none"]));
    assert.deepEqual(networksOf("web"), ["none"]);
  });

  it("refuse internal for a network that exists without it", async () => {
    const file = (network: string): string =>
      `services: { web: { image: a, deploy: { replicas: 0 } } }\nnetworks: { default: { ${network} } }`;
    await deploy(file(""));
    await assert.rejects(deploy(file("internal: true")), /it exists and is not internal/);
    for (let round = 0; round < 2; round++) await deploy(file("internal: true, name: closed"));
  });

  it("refuse encrypted for a network that exists without it, while the swarm does not encrypt", async () => {
    const file = (network: string): string =>
      `services: { web: { image: a, deploy: { replicas: 0 } } }\nnetworks: { default: { ${network} } }`;
    const encrypted = "driver_opts: { encrypted: '' }";
    await deploy(file(""));
    await deploy(file(encrypted));
    await swarm.cluster.store.update((tx) => {
      const [cluster] = tx.view.cluster.all();
      assert(cluster?.spec);
      tx.update("cluster", { ...cluster, spec: { ...cluster.spec, plainOverlays: true } });
    });
    await assert.rejects(deploy(file(encrypted)), /it exists and is not encrypted/);
    for (let round = 0; round < 2; round++) await deploy(file(`${encrypted}, name: closed`));
  });

  it("refuse those that an overlay or an engine would ignore", async () => {
    const Options = { "com.docker.network.bridge.enable_icc": "false" };
    const network = post("/networks/create", { Name: "a", Driver: "overlay", Options });
    await assert.rejects(network, /an overlay cannot enforce/);
    const Profile = btoa("{}");
    for (const Seccomp of [{ Profile }, { Mode: "default", Profile }, { Mode: "custom" }])
      await assert.rejects(create(service({ Privileges: { Seccomp } })), /seccomp/);
    const Labels = { "skep.privileged": "true" };
    const Privileges = { Seccomp: { Mode: "custom", Profile } };
    for (const container of [{ CapabilityDrop: ["ALL"] }, { Privileges }])
      await assert.rejects(create(service(container, [], { Labels })), /a privileged container/);
  });
});

describe("settings: restrictions in kept files", () => {
  it("that are now refused still load as the base of an edit", () => {
    const bytes = Buffer.from("services: { web: { image: a, runtime: runsc, mem_limit: 1 } }");
    const nothing = (): undefined => undefined;
    const load = (more: object) =>
      loadStack([{ path: "/p/c", bytes }], {
        stack: "app",
        directory: "/p",
        variables: {},
        profiles: [],
        readFile: nothing,
        fallback: { variable: nothing, text: nothing, image: nothing, ...more },
      });
    assert.throws(() => load({}), /cannot enforce "runsc"/);
    assert.equal(load({ isDeployed: true }).services.length, 1);
  });
});

describe("settings: restrictions that an engine would drop", () => {
  const taskWith = (more: Partial<Pick<TaskSpec, "resources">>, container = {}): Task =>
    make("Task", {
      spec: make("TaskSpec", {
        runtime: "container",
        container: make("ContainerSpec", container),
        ...more,
      }),
    });
  const engine = (info: object, ApiVersion = "1.44"): Docker =>
    ({
      info: () => Promise.resolve(info),
      version: () => Promise.resolve({ ApiVersion, Version: "x" }),
    }) as unknown as Docker;

  it("reject a task whose limit the kernel lacks, and no other", async () => {
    const needs = {
      MemoryLimit: { limits: make("Resources", { memoryBytes: 1 << 23 }) },
      PidsLimit: { limits: make("Resources", { pids: 7 }) },
      SwapLimit: { swapBytes: { value: 0 } },
    };
    for (const [field, need] of Object.entries(needs))
      for (const lacking of Object.keys(needs)) {
        const task = taskWith({ resources: make("ResourceRequirements", need) });
        const checked = refuseUnenforced(task, engine({ [lacking]: false }), signal);
        await (lacking === field ? assert.rejects(checked, /cannot limit/) : checked);
      }
  });

  it("reject a recursively read-only mount before Engine 25", async () => {
    const bind = make("MountBindOptions", { readOnlyForceRecursive: true });
    const task = taskWith({}, { mounts: [make("Mount", { target: "/a", bind })] });
    await refuseUnenforced(task, engine({}), signal);
    await assert.rejects(refuseUnenforced(task, engine({}, "1.43"), signal), /below \/a writable/);
  });
});
