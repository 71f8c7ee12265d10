import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openApi } from "../../client/transport/open-api.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import type { Api, Call } from "../../client/api.ts";
import { networkItem } from "../../manager/dispatcher/networks/overlay-items.ts";
import { registryAuthOf } from "../../model/workload.ts";
import { PocketCluster } from "../api/pocket-cluster.ts";
import { runSwarm, words } from "../cli/harness.ts";
import { eventually } from "../fakes/eventually.ts";
import { REFUSED } from "./entries.ts";
import { FILTER_EFFECTS } from "./filter-effects.ts";

/** The fields of all kinds of objects that these tests read. */
interface Shown {
  readonly ID?: string;
  readonly Id?: string;
  readonly Name?: string;
  readonly ServiceID?: string;
  readonly Version: { readonly Index: number };
  readonly Spec?: { readonly Name?: string; readonly Role?: string };
  readonly Services?: object;
}

const WORKER = "w".repeat(25);
const PROCESS = { "skep.runtime": "process" };

describe("settings: requests to a cluster", () => {
  let dir: string;
  let host: string;
  let cluster: PocketCluster;
  let api: Api;

  const send = <T = Shown>(request: string, body?: object, headers = {}): Promise<T> => {
    const [method, target = ""] = request.split(" ") as [Call["method"], string?];
    const [path = "", search] = target.split("?");
    return api.request<T>({
      method,
      path,
      query: Object.fromEntries(new URLSearchParams(search)),
      body,
      headers,
    });
  };
  const versionOf = async (path: string): Promise<number> =>
    (await send(`GET ${path}`)).Version.Index;
  const stored = (name: string) => cluster.store.view.service.resolve(name);

  /** The names of the listed objects; for a node its role, and for a task the name of its service. */
  async function list(
    path: string,
    filters: object = {},
  ): Promise<readonly (readonly [name: string, id: string])[]> {
    const reply = await send<Shown[] | { Volumes: Shown[] }>(
      `GET ${path}?filters=${JSON.stringify(filters)}`,
    );
    return (Array.isArray(reply) ? reply : reply.Volumes).map(
      ({ ID, Id, Name, Spec, ServiceID }) => [
        (ServiceID
          ? stored(ServiceID).spec?.annotations?.name
          : (Name ?? Spec?.Role ?? Spec?.Name)) ?? "",
        ID ?? Id ?? "",
      ],
    );
  }

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-settings-"));
    host = `unix://${join(dir, "s.sock")}`;
    cluster = await PocketCluster.open(join(dir, "s.sock"));
    api = await openApi(parseEndpoint(host, undefined), new AbortController().signal);
    const TaskDefaults = { LogDriver: { Name: "syslog", Options: { tag: "all" } } };
    await send("POST /swarm/init", {
      ListenAddr: "0.0.0.0",
      DataPathPort: 7777,
      Spec: { TaskDefaults },
    });
    const worker = { Role: "worker", Availability: "active", Labels: { zone: "a" } };
    await send(
      `POST /nodes/${WORKER}/update?version=${await versionOf(`/nodes/${WORKER}`)}`,
      worker,
    );
    for (const Name of ["a", "b"]) {
      const named = { Name, Labels: { of: Name } };
      const AccessMode = { MountVolume: {} };
      await send("POST /secrets/create", { ...named, Data: "eA==" });
      await send("POST /configs/create", { ...named, Data: "eA==" });
      await send("POST /volumes/create", {
        ...named,
        Driver: `csi-${Name}`,
        ClusterVolumeSpec: { AccessMode },
      });
    }
    const Options = { encrypted: "" };
    await send("POST /networks/create", {
      Name: "a",
      Labels: { of: "a" },
      Driver: "overlay",
      Internal: true,
      Options,
    });
    await send("POST /networks/create", { Name: "b", Driver: "macvlan", Scope: "swarm" });
    await send("POST /services/create", {
      Name: "a",
      Labels: { of: "a" },
      TaskTemplate: { ContainerSpec: { Image: "nginx" }, Networks: [{ Target: "a" }] },
    });
    await send("POST /services/create", {
      Name: "b",
      Labels: PROCESS,
      Mode: { Global: {} },
      TaskTemplate: {
        ContainerSpec: { Image: "process", Args: ["true"] },
        Placement: { Constraints: ["node.role==worker"] },
      },
    });
    await eventually(
      "both tasks have nodes",
      async () => (await list("/tasks", { node: ["m", WORKER] })).length === 2,
    );
  });
  after(async () => {
    await cluster.close();
    await rm(dir, { recursive: true });
  });

  for (const [path, filters] of Object.entries(FILTER_EFFECTS))
    it(`selects from ${path} by ${Object.keys(filters).join(", ")}, and refuses other filters`, async () => {
      const all = await list(path);
      const ids: Readonly<Record<string, string | undefined>> = {
        ID: new Map(all).get("a"),
        NODE: WORKER,
      };
      for (const [key, [value, expected]] of Object.entries(filters)) {
        const names = (await list(path, { [key]: [ids[value] ?? value] })).map(([name]) => name);
        assert.equal(names.join(" "), expected, key);
        assert.ok(names.length < all.length, key);
      }
      await assert.rejects(list(path, { other: ["a"] }), /invalid filter 'other'/);
    });

  it("lists the networks in use as not dangling", async () => {
    const names = (await list("/networks", { dangling: ["false"] })).map(([name]) => name);
    assert.deepEqual(names.toSorted(), ["a", "ingress"]);
  });

  for (const [settings, [request, refusal, body]] of Object.entries(REFUSED))
    it(`refuses ${settings}`, async () => {
      const run = async (): Promise<unknown> => {
        if (!request.startsWith("swarm "))
          return send(request.replace("VERSION", String(await versionOf("/swarm"))), body);
        const { status, err } = await runSwarm(["-H", host, ...words(request).slice(1)], undefined);
        return status === 0 || Promise.reject(new Error(err));
      };
      await assert.rejects(run(), refusal);
    });

  const mounting = (mount: object): object => ({
    Mounts: [{ Source: "/a", Target: "/m", ...mount }],
  });
  const aProcess = (container: object, template: object = {}): object => ({
    Labels: PROCESS,
    TaskTemplate: {
      ContainerSpec: { Image: "process", Args: ["true"], ...container },
      ...template,
    },
  });
  for (const [path, body, refusal] of [
    [
      "secrets",
      { Name: "c", Data: "eA==", Templating: { Name: "jinja" } },
      /unknown template driver "jinja"/,
    ],
    [
      "configs",
      { Name: "c", Data: "eA==", Templating: { Name: "jinja" } },
      /unknown template driver "jinja"/,
    ],
    [
      "networks",
      { Name: "c", Driver: "overlay", Scope: "local" },
      /cannot downgrade network scope/,
    ],
    [
      "networks",
      { Name: "c", Driver: "bridge", Scope: "swarm", Ingress: true },
      /ingress network is an overlay/,
    ],
    [
      "networks",
      { Name: "c", Driver: "overlay", ConfigOnly: true },
      /config-only network belongs to a container engine/,
    ],
    [
      "volumes",
      {
        Name: "c",
        Driver: "csi",
        ClusterVolumeSpec: { AccessMode: { MountVolume: {}, BlockVolume: {} } },
      },
      /not both/,
    ],
    [
      "services",
      aProcess({}, { LogDriver: { Name: "syslog" } }),
      /cannot have the log driver syslog/,
    ],
    ["services", aProcess({}, { Resources: { SwapBytes: 1 } }), /swap needs a limit for memory/],
    [
      "services",
      aProcess(mounting({ BindOptions: { ReadOnlyForceRecursive: true } })),
      /mounts below \/m read-only/,
    ],
    ["services", aProcess(mounting({ TmpfsOptions: { SizeBytes: 1 } })), /is not a tmpfs/],
    [
      "services",
      {
        TaskTemplate: {
          ContainerSpec: {
            Image: "nginx",
            ...mounting({ Type: "cluster", VolumeOptions: { Subpath: "a" } }),
          },
        },
      },
      /cannot have a subpath/,
    ],
  ] as const)
    it(`refuses one of ${path} with ${refusal.source}`, () =>
      assert.rejects(send(`POST /${path}/create`, body), refusal));

  it("accepts a spec with an ineffective setting that an earlier version stored", async () => {
    await cluster.store.update((tx) => {
      const { spec, ...service } = tx.view.service.resolve("b");
      const task = spec?.task ? { ...spec.task, logDriver: { name: "syslog", options: {} } } : null;
      tx.update("service", { ...service, spec: spec && { ...spec, task } });
    });
    const { status, err } = await runSwarm(
      ["-H", host, ...words("service update -d --label-add x=y b")],
      undefined,
    );
    assert.equal(status, 0, err);
  });

  it("gives tasks the swarm's LogDriver with its Name and Options", () => {
    const [task] = cluster.store.view.task.by("service", stored("a").id);
    assert.deepEqual(task?.logDriver, { name: "syslog", options: { tag: "all" } });
  });

  it("tells nodes an overlay's Internal and Options, and the swarm's DataPathPort", () => {
    const { view } = cluster.store;
    const { internal, options, vxlanPort } = networkItem(view.network.resolve("a").id, view) ?? {};
    assert.deepEqual([internal, options?.["encrypted"], vxlanPort], [true, "", 7777]);
  });

  it("inspects a network in one scope, and its services with verbose", async () => {
    assert.equal((await send("GET /networks/a?scope=swarm")).Services, undefined);
    assert.ok((await send("GET /networks/a?verbose=true")).Services);
    await assert.rejects(send("GET /networks/a?scope=local"), /no such network/);
  });

  it("replaces only the token or the key that a parameter names", async () => {
    const update = async (query: string): Promise<readonly unknown[]> => {
      const spec = { EncryptionConfig: { AutoLockManagers: true } };
      await send(`POST /swarm/update?version=${await versionOf("/swarm")}&${query}`, spec);
      const [{ rootCa, unlockKey } = assert.fail("no cluster")] = cluster.store.view.cluster.all();
      return [rootCa?.joinTokens?.worker, rootCa?.joinTokens?.manager, String(unlockKey)];
    };
    const names = ["rotateWorkerToken", "rotateManagerToken", "rotateManagerUnlockKey"];
    for (const name of names) {
      const [before, after] = [await update(""), await update(`${name}=true`)];
      assert.deepEqual(
        names.filter((_, at) => before[at] !== after[at]),
        [name],
      );
    }
  });

  it("updates secrets and configs only at their version", async () => {
    for (const path of ["/secrets/b", "/configs/b"]) {
      const request = `POST ${path}/update?version=${await versionOf(path)}`;
      await send(request, { Name: "b" });
      await assert.rejects(send(request, { Name: "b" }), /out of sequence/);
    }
  });

  it("takes the login of an update from X-Registry-Auth, or from where registryAuthFrom says", async () => {
    const TaskTemplate = { ContainerSpec: { Image: "nginx" } };
    const spec = { Name: "c", TaskTemplate, Mode: { Replicated: { Replicas: 0 } } };
    const update = async (from: string, headers = {}): Promise<string> => {
      await send(
        `POST /services/c/update?version=${await versionOf("/services/c")}&registryAuthFrom=${from}`,
        spec,
        headers,
      );
      return registryAuthOf(stored("c").spec?.task);
    };
    await send("POST /services/create", spec, { "X-Registry-Auth": "first" });
    assert.equal(await update("spec"), "first");
    assert.equal(await update("spec", { "X-Registry-Auth": "second" }), "second");
    assert.equal(await update("previous-spec"), "first");
  });

  it("prunes networks by until, label and label!", async () => {
    const prune = async (filters: object): Promise<unknown> =>
      (
        await send<{ NetworksDeleted: unknown }>(
          `POST /networks/prune?filters=${JSON.stringify(filters)}`,
        )
      ).NetworksDeleted;
    await send("POST /networks/create", { Name: "c", Driver: "overlay", Labels: { of: "c" } });
    assert.equal(await prune({ until: ["1h"] }), null);
    assert.equal(await prune({ label: ["of=other"] }), null);
    assert.deepEqual(await prune({ "label!": ["of=c"] }), ["b"]);
    assert.deepEqual(await prune({ label: ["of=c"] }), ["c"]);
  });
});
