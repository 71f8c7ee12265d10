import assert from "node:assert/strict";
import { LocalEngine } from "../../api/local/local-engine.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { FakeContainerEngine } from "../fakes/container-engine.ts";
import { assertRefusal } from "../assert-error.ts";
import { Rig } from "./rig.ts";

const IMAGE = "nginx";
const CONTAINER = "TaskTemplate.ContainerSpec";

type Field = readonly [path: string, version: string, value: unknown];

/**
 * Fields of a service, the version that added them, and a value. The versions are those of the sections of moby's
 * `api/docs/CHANGELOG.md` that mention the fields in `POST /services/create`.
 */
const FIELDS: readonly Field[] = [
  ["TaskTemplate.Placement.MaxReplicas", "1.40", 3],
  [`${CONTAINER}.CapabilityAdd`, "1.41", ["CAP_CHOWN"]],
  ["Mode.GlobalJob", "1.41", {}],
  [`${CONTAINER}.Healthcheck.StartInterval`, "1.44", 2e9],
  [`${CONTAINER}.OomScoreAdj`, "1.46", 5],
  ["TaskTemplate.Resources.MemorySwappiness", "1.52", 10],
];
/** Those that can take rights away. */
const RESTRICTING: readonly Field[] = [
  [`${CONTAINER}.Sysctls`, "1.40", { a: "b" }],
  [`${CONTAINER}.CapabilityDrop`, "1.41", ["CAP_KILL"]],
  [`${CONTAINER}.Ulimits`, "1.41", [{ Name: "nofile", Hard: 2, Soft: 1 }]],
  ["TaskTemplate.Resources.Limits.Pids", "1.41", 5],
  [`${CONTAINER}.Privileges.NoNewPrivileges`, "1.44", true],
  [`${CONTAINER}.Privileges.Seccomp`, "1.44", { Mode: "unconfined" }],
  [`${CONTAINER}.Privileges.AppArmor`, "1.44", { Mode: "disabled" }],
  ["TaskTemplate.Resources.SwapBytes", "1.52", -1],
];
const before = (version: string): string => `1.${Number(version.slice(2)) - 1}`;

type Values = Record<string, unknown>;

/** `value` at `path` of an object that has nothing else. */
function at(path: string, value: unknown): Values {
  return path
    .split(".")
    .reduceRight<unknown>((inner, name) => ({ [name]: inner }), value) as Values;
}

function valueAt(body: unknown, path: string): unknown {
  return path.split(".").reduce((value, name) => (value as Values | undefined)?.[name], body);
}

/** Adds an object to another, and to the objects in it. */
function added(to: unknown, more: unknown): unknown {
  if (typeof to !== "object" || typeof more !== "object" || Array.isArray(more)) return more;
  const entries = Object.entries(more as Values).map(([name, one]) => [
    name,
    added((to as Values)[name], one),
  ]);
  return { ...to, ...Object.fromEntries(entries) };
}

const BASE = { Name: "web", TaskTemplate: { ContainerSpec: { Image: IMAGE } } };
interface Seen {
  readonly Spec: Values;
  readonly Version: { readonly Index: number };
}

describe("versions of Docker's API", () => {
  let engine: FakeContainerEngine;
  let rig: Rig;

  beforeEach(async () => {
    engine = await FakeContainerEngine.open();
    const passthrough = new LocalEngine(engine.host, { clock: systemClock, log: silentLog });
    await passthrough.greet(new AbortController().signal);
    rig = await Rig.open({ passthrough });
    rig.node.activate();
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
  });

  const read = async (): Promise<Seen> => (await rig.get("/services/web")).json();

  for (const [path, version, value] of RESTRICTING)
    it(`${path} is honoured before ${version} too`, async () => {
      const spec = added(BASE, at(path, value));
      const older = await rig.post(`/v${before(version)}/services/create`, spec);
      assert.equal((older.json() as { Warnings: unknown }).Warnings, null);
      assert.deepEqual(valueAt((await read()).Spec, path), value);
    });

  for (const [path, version, value] of FIELDS)
    it(`${path} exists from ${version} on`, async () => {
      const spec = added(BASE, at(path, value));
      const older = await rig.post(`/v${before(version)}/services/create`, spec);
      const { Warnings } = older.json() as { Warnings: readonly string[] };
      assert.equal(
        Warnings[0],
        `ignored, because the request uses API ${before(version)}: ${path} (new in API ${version})`,
      );
      assert.notDeepEqual(valueAt((await read()).Spec, path), value);
      await rig.request("DELETE", "/services/web");
      const newer = await rig.post(`/v${version}/services/create`, spec);
      assert.equal((newer.json() as { Warnings: unknown }).Warnings, null);
      assert.deepEqual(valueAt((await read()).Spec, path), value);
    });

  it("an older client's update keeps fields that its version lacks", async () => {
    const all = [...FIELDS, ...RESTRICTING].filter(([path]) => !path.startsWith("Mode"));
    const spec = all.reduce<unknown>((sum, [path, , value]) => added(sum, at(path, value)), BASE);
    const Mounts = [
      { Type: "tmpfs", Target: "/a", TmpfsOptions: { Options: [["noexec"]] } },
      { Type: "tmpfs", Target: "/b", TmpfsOptions: { Options: [["ro"]] } },
    ];
    await rig.post("/services/create", added(spec, at(`${CONTAINER}.Mounts`, Mounts)));
    const { Spec, Version } = await read();
    // Docker's client sends back what it has read, without the fields that it does not know.
    const known = added(
      Spec,
      at("TaskTemplate.Resources", { MemorySwappiness: 1, Limits: { Pids: 0 } }),
    );
    const changed = added(known, at(`${CONTAINER}.Image`, "nginx:2"));
    const without = added(changed, at(`${CONTAINER}.Mounts`, [Mounts[1]]));
    const path = `/v1.39/services/web/update?version=${Version.Index}`;
    const reply = await rig.post(path, without);
    assert.equal(reply.status, 200, reply.text);
    const { Warnings } = reply.json() as { Warnings: readonly string[] };
    assert.match(
      Warnings[0] ?? "",
      /: TaskTemplate.Resources.MemorySwappiness \(new in API 1.52\)$/,
    );
    const after = (await read()).Spec;
    for (const [field, , value] of all) assert.deepEqual(valueAt(after, field), value, field);
    assert.equal(valueAt(after, `${CONTAINER}.Image`), "nginx:2");
    assert.deepEqual(valueAt(after, `${CONTAINER}.Mounts`), [Mounts[1]]);
  });

  it("a section that an older client removes entirely is removed", async () => {
    const health = { Test: ["CMD", "x"], StartInterval: 2e9 };
    await rig.post("/services/create", added(BASE, at(`${CONTAINER}.Healthcheck`, health)));
    const { Version } = await read();
    await rig.post(`/v1.41/services/web/update?version=${Version.Index}`, BASE);
    assert.equal(valueAt((await read()).Spec, `${CONTAINER}.Healthcheck`), undefined);
  });

  it("templates of secrets and configs exist from 1.37 on, and are refused before", async () => {
    const body = { Name: "t", Data: "eA==", Templating: { Name: "golang" } };
    for (const kind of ["secret", "config"]) {
      const refused = await rig.post(`/v1.36/${kind}s/create`, body);
      assert.equal(refused.status, 400);
      assert.match(refused.message(), new RegExp(`^${kind} templating is not supported .*: 1.36$`));
      assert.equal((await rig.post(`/v1.37/${kind}s/create`, body)).status, 201);
    }
  });

  it("networks report whether they have IPv4, which no request can turn off", async () => {
    await rig.post("/networks/create", { Name: "ov", Driver: "overlay" });
    const fields = async (version: string) =>
      Object.keys((await rig.get(`/v${version}/networks/ov`)).json() as object).filter((name) =>
        ["EnableIPv4", "Status"].includes(name),
      );
    assert.deepEqual(await fields("1.47"), ["EnableIPv4"]);
    assert.deepEqual(await fields("1.48"), ["EnableIPv4"]);
    const body = { Name: "no4", Driver: "overlay", EnableIPv4: false };
    const refused = await rig.post("/v1.47/networks/create", body);
    assert.match(refused.message(), /^IPv4 cannot be disabled in a Swarm scoped network/);
  });

  it("cluster volumes, and their update, exist from 1.42 on", async () => {
    const reply = await rig.request("PUT", "/v1.41/volumes/x?version=1", {});
    assert.equal(reply.message(), "page not found");
    assert.match(
      (await rig.request("PUT", "/v1.42/volumes/x?version=1", {})).message(),
      /volume x not found/,
    );
  });

  it("/info omits removed fields that an older engine still sends", async () => {
    engine.replies["/info"] = {
      KernelMemoryTCP: true,
      BridgeNfIptables: true,
      RuncCommit: { ID: "1", Expected: "1" },
      NCPU: 2,
    };
    const info = async (version: string) => {
      const { NCPU, KernelMemoryTCP, BridgeNfIptables, RuncCommit } = (
        await rig.get(`${version}/info`)
      ).json() as Values;
      return { NCPU, KernelMemoryTCP, BridgeNfIptables, RuncCommit };
    };
    const all = { ...(engine.replies["/info"] as object) };
    assert.deepEqual(await info("/v1.48"), all);
    assert.deepEqual(await info(""), all);
    const later = { NCPU: 2, RuncCommit: { ID: "1" } };
    assert.deepEqual(await info("/v1.49"), { ...all, ...later });
    assert.deepEqual(await info("/v1.50"), {
      ...later,
      KernelMemoryTCP: true,
      BridgeNfIptables: undefined,
    });
    assert.deepEqual(await info("/v1.52"), {
      ...later,
      KernelMemoryTCP: undefined,
      BridgeNfIptables: undefined,
    });
  });

  it("/system/df reports totals from 1.52 on, and no lists without verbose from 1.53 on", async () => {
    const image = { Id: "i", Size: 100, SharedSize: 40, Containers: 1 };
    const free = { Id: "j", Size: 50, SharedSize: 40, Containers: 0 };
    const Containers = [
      { SizeRw: 7, State: "running" },
      { SizeRw: 5, State: "exited" },
    ];
    const Volumes = [
      { Name: "a", UsageData: { Size: 9, RefCount: 0 } },
      { Name: "b", UsageData: { Size: -1, RefCount: 1 } },
    ];
    const lists = { LayersSize: 110, Images: [image, free], Containers, Volumes, BuildCache: null };
    engine.replies["/system/df"] = lists;
    const usage = async (path: string): Promise<unknown> => (await rig.get(path)).json();
    const totals = {
      ImageUsage: { ActiveCount: 1, TotalCount: 2, Reclaimable: 50, TotalSize: 110 },
      ContainerUsage: { ActiveCount: 1, TotalCount: 2, Reclaimable: 5, TotalSize: 12 },
      VolumeUsage: { ActiveCount: 1, TotalCount: 2, Reclaimable: 9, TotalSize: 9 },
      BuildCacheUsage: {},
    };
    assert.deepEqual(await usage("/v1.41/system/df"), lists);
    assert.deepEqual(await usage("/v1.51/system/df"), lists);
    assert.deepEqual(await usage("/v1.51/system/df?type=volume"), { Volumes });
    assert.deepEqual(await usage("/v1.52/system/df"), { ...lists, ...totals });
    assert.deepEqual(await usage("/system/df"), { ...lists, ...totals });
    assert.deepEqual(await usage("/v1.53/system/df"), totals);
    assert.deepEqual(await usage("/v1.53/system/df?type=container&verbose=1"), {
      ContainerUsage: { ...totals.ContainerUsage, Items: Containers },
    });
    const refused = await rig.get("/v1.52/system/df?type=x");
    assert.equal(refused.message(), "unknown object type: x");
  });

  it("/events are JSON lines or a sequence if the client asks for them, from 1.52 on", async () => {
    const time = "1.5&until=2";
    const type = async (version: string, accept: string) => {
      const path = `${version}/events?since=${time}`;
      const reply = await rig.request("GET", path, undefined, { Accept: accept });
      return reply.headers["content-type"];
    };
    const [lines, old, sequence, json] = [
      "application/jsonl",
      "application/x-ndjson",
      "application/json-seq",
      "application/json",
    ];
    assert.equal(await type("/v1.51", old), json);
    assert.equal(await type("/v1.52", old), old);
    assert.equal(await type("/v1.52", sequence), sequence);
    assert.equal(await type("/v1.52", lines), json);
    assert.equal(await type("/v1.53", lines), lines);
    assert.equal(await type("/v1.53", json), json);
    assert.equal(await type("/v1.53", "text/html"), json);
    assert.equal(await type("/v1.53", "*/*"), lines);
    assert.equal(await type("/v1.53", `${lines};q=0.5, ${sequence}`), sequence);
    assert.equal(await type("/v1.53", `${lines};q=0, application/*;q=0.1`), old);
    assert.equal(await type("", old), old);
  });

  it("/events of an engine omit their legacy fields from 1.52 on", async () => {
    const event = { Type: "container", Action: "start", Actor: { ID: "c" }, scope: "local" };
    const legacy = { status: "start", id: "c", from: "i" };
    const nano = "1797867547123456789";
    const text = `${JSON.stringify({ ...legacy, ...event }).slice(0, -1)},"timeNano":${nano}}`;
    engine.replies["/events"] = text;
    const events = async (version: string, accept = "") =>
      (await rig.request("GET", `${version}/events?until=2`, undefined, { Accept: accept })).text;
    assert.equal(await events("/v1.41"), `${text}\n`);
    assert.equal(await events(""), `${text}\n`);
    const kept = `${JSON.stringify(event).slice(0, -1)},"timeNano":${nano}}`;
    assert.equal(await events("/v1.52"), `${kept}\n`);
    assert.equal(await events("/v1.52", "application/json-seq"), `\u001E${kept}\n`);
  });

  it("pruning skips named volumes from 1.42 on, even with an older engine", async () => {
    const path = "/volumes/prune";
    const refused = await rig.post(`/v1.42${path}`);
    assertRefusal(refused, 400, { reason: "not-supported", mentions: ["1.41", "all=true"] });
    const filters = encodeURIComponent('{"all":["true"],"label":["a"]}');
    await rig.post(`/v1.42${path}?filters=${filters}`);
    assert.equal(
      engine.seen.at(-1),
      `POST /v1.41${path}?filters=%7B%22label%22%3A%5B%22a%22%5D%7D`,
    );
    await rig.post(`/v1.41${path}`);
    assert.equal(engine.seen.at(-1), `POST /v1.41${path}`);
    await rig.post(`/v1.41${path}`, { a: 1 });
    assert.equal(engine.seen.at(-1), `POST /v1.41${path} {"a":1}`);
  });
});
