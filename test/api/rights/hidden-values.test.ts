/** Reads every row of the route table with every role. planted.ts has the places of the passwords. */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { withoutValues } from "../../../api/access/hidden-values.ts";
import { LocalEngine } from "../../../api/local/local-engine.ts";
import { serviceSpecJson } from "../../../api/translate/service-spec.ts";
import { send, type Api, type Call } from "../../../client/api.ts";
import { containersIn } from "../../../contract/api/extra-containers.ts";
import { HIDDEN } from "../../../contract/hidden.ts";
import { SERVICE_OPTIONS } from "../../../contract/options/table.ts";
import { splitKey } from "../../../contract/routes/route.ts";
import { ROUTES, type RouteKey } from "../../../contract/routes/table.ts";
import { revisionChanges } from "../../../contract/views/service-changes.ts";
import { linked } from "../../../lib/abort.ts";
import { systemClock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { apiAs } from "../../../node/own-api.ts";
import { make, messageType } from "../../../proto/codec.ts";
import type { Messages, ServiceSpec } from "../../../proto/generated.ts";
import { typeName } from "../../../proto/type-name.ts";
import { assertEnding, runSwarm } from "../../cli/harness.ts";
import { FakeContainerEngine } from "../../fakes/container-engine.ts";
import { openTeamCluster, type TeamCluster } from "../team-cluster.ts";
import { engineReplies, markersIn, plant, PLANTED } from "./planted.ts";

/** A logout ends the token, so it comes last. */
const KEYS = (Object.keys(ROUTES) as RouteKey[]).toSorted(
  (a, b) => Number(a === "DELETE /skep/v1/login") - Number(b === "DELETE /skep/v1/login"),
);
const READS = KEYS.filter((key) => key.startsWith("GET ") && key !== "GET /skep/v1/backup");

/** The reply, or the error's code and message. */
async function attempt(api: Api, key: RouteKey, ref: string): Promise<string> {
  const { method, path } = splitKey(key);
  const until = systemClock.now() / 1_000;
  const query = { since: 0, until, status: true, verbose: true, all: true, services: "api,job" };
  const call = { method, path: path.replace(/:\w+/, ref), query } as Call;
  try {
    if (!ROUTES[key].traits.includes("upgrades")) return await text(await api.stream(call));
    (await api.upgrade({ ...call, body: {} })).destroy();
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return `${error.code}: ${error.message}`;
  }
  return assert.fail(`nothing hides the values on the connection of ${key}`);
}

describe("values that may be passwords", () => {
  const life = linked(new AbortController().signal);
  let swarm: TeamCluster;
  let engine: FakeContainerEngine;
  let refs: readonly string[];
  let viewer: Api;

  /** The replies of `keys` for each planted object, by route. */
  async function readAll(api: Api, keys: readonly RouteKey[]): Promise<Map<RouteKey, string>> {
    const replies = new Map<RouteKey, string>();
    for (const key of keys)
      for (const ref of key.includes("/:") ? refs : [""]) {
        const reply = await attempt(api, key, ref);
        replies.set(key, `${replies.get(key) ?? ""}${reply}\n`);
        if (/^denied: .*requires the role/.test(reply)) break;
      }
    return replies;
  }

  async function leaksTo(api: Api, keys: readonly RouteKey[] = KEYS): Promise<readonly string[]> {
    return [...(await readAll(api, keys))].flatMap(([key, reply]) =>
      [...new Set(markersIn(reply))].map((marker) => `${key}: ${marker}`),
    );
  }

  before(async () => {
    swarm = await openTeamCluster();
    engine = await FakeContainerEngine.open();
    Object.assign(engine.replies, engineReplies());
    swarm.cluster.passthrough = new LocalEngine(engine.host, {
      clock: systemClock,
      log: silentLog,
    });
    swarm.cluster.volumes = [];
    refs = await plant(swarm, life.signal);
    viewer = await apiAs(
      swarm.cluster.server,
      { name: "v", role: "viewer", label: "" },
      life.signal,
    );
  });
  after(async () => {
    life.abort();
    await swarm.close();
    await engine.close();
  });

  for (const role of ["operator", "admin"] as const)
    it(`all reach an ${role}`, async () => {
      const api = await apiAs(swarm.cluster.server, { name: role, role, label: "" }, life.signal);
      const replies = [...(await readAll(api, READS)).values()].join();
      assert.deepEqual([...PLANTED.difference(new Set(markersIn(replies)))], []);
      assert(!replies.includes(HIDDEN));
    });

  it("reach no viewer through any route", async () => {
    const { server } = swarm.cluster;
    const labelled = await apiAs(
      server,
      { name: "l", role: "viewer", label: "dept=red" },
      life.signal,
    );
    for (const api of [viewer, await swarm.as("viewer", "red"), labelled]) {
      assert.match(await attempt(api, "GET /services", ""), /STRIPE_KEY=<hidden-from-viewers>/);
      assert.deepEqual(await leaksTo(api), []);
    }
  });

  it("reach somebody with several roles only where they are an operator", async () => {
    const login = async (User: string, Team: string): Promise<string> => {
      const body = { User, Role: "operator", Team } as const;
      const { Token } = await send(swarm.admin, "POST /skep/v1/invitations", { body });
      await send(swarm.admin, "POST /skep/v1/role-bindings", { body: { User, Role: "viewer" } });
      return (await send(swarm.clientWith(Token), "POST /skep/v1/login")).Token;
    };
    // An invitation needs the setting, but this cluster serves its own port.
    await swarm.cluster.store.update((tx) => {
      for (const cluster of tx.view.cluster.all())
        tx.update("cluster", { ...cluster, accessPort: make("AccessPort", { port: 2376 }) });
    });
    const [ada, bob] = [await login("ada", "blue"), await login("bob", "red")];
    assert.match(await attempt(swarm.clientWith(ada, "red"), "GET /services", ""), /STRIPE_KEY=</);
    for (const team of [undefined, "red"])
      assert.deepEqual(await leaksTo(swarm.clientWith(ada, team), READS), []);
    assert.match(await attempt(swarm.clientWith(bob), "GET /services", ""), /STRIPE_KEY=pw_/);
  });

  it("are hidden without hiding a finding", async () => {
    const findings = async (api: Api) => (await send(api, "GET /skep/v1/health")).Findings;
    const [seen, all] = [await findings(viewer), await findings(await swarm.as("operator", "red"))];
    const quoting = all.filter((one) => markersIn(JSON.stringify(one)).length > 0);
    assert(quoting.length >= 3);
    for (const { Code } of quoting)
      assert(
        seen.some((one) => one.Code === Code && JSON.stringify(one).includes(HIDDEN)),
        Code,
      );
  });

  it("leave names, programs and the syntax of options", async () => {
    const { Spec, PreviousSpec } = await send(viewer, "GET /services/:id", { id: "api" });
    for (const [label, value] of Object.entries(Spec.Labels ?? {}))
      SERVICE_OPTIONS[label]?.type.parse(value);
    const { Env, Args } = containersIn(Spec).get("proxy")?.TaskTemplate.ContainerSpec ?? {};
    assert.deepEqual([Env, Args], [[`KEY=${HIDDEN}`], [HIDDEN]]);
    const earlier = { ...PreviousSpec!, UpdateConfig: Spec.UpdateConfig! };
    assert.deepEqual(revisionChanges(earlier, Spec, new Map()), ["none that viewers see"]);
    const job = await send(viewer, "GET /services/:id", { id: "job" });
    assert.deepEqual(job.Spec.TaskTemplate.ContainerSpec?.Args, ["run", HIDDEN]);
  });

  it("are marked as hidden in a viewer's commands", async () => {
    const printed = async (line: string): Promise<string> =>
      assertEnding(await runSwarm(line.split(" "), undefined, { connect: async () => viewer }), 0);
    assert.match(await printed("service inspect --pretty shop_web"), /STRIPE_KEY=<hidden-/);
    assert.match(await printed("config inspect --pretty shop_page"), /Data:\n<hidden-/);
    assert.match(await printed("stack ps --no-trunc shop"), /readiness probe.*: <hidden-/);
  });

  it("cannot be guessed with a filter", async () => {
    const list = (path: string, filters: object) =>
      viewer.request({ method: "GET", path, query: { filters: JSON.stringify(filters) } });
    for (const path of ["/services", "/tasks", "/configs", "/networks", "/volumes", "/images/json"])
      for (const label of [["basicauth.users=guess"], { "skep.backup.command=guess": true }])
        await assert.rejects(list(path, { label }), { code: "denied" }, path);
    await assert.rejects(list("/containers/json", { "label!": ["a=b"] }), { code: "denied" });
    await assert.rejects(list("/events", { event: ["exec_start: check p"] }), { code: "denied" });
    const label = ["basicauth.users", "com.docker.stack.namespace=shop"];
    assert.equal(
      (await send(viewer, "GET /services", { query: { filters: { label } } })).length,
      1,
    );
  });

  it("are not replaced when a viewer's copy is sent back", async () => {
    const { admin } = swarm;
    const refusal = { code: "invalid", message: /contains <hidden-from-viewers>/ };
    for (const id of ["api", "job", "shop_web"]) {
      const { Spec: body, Version } = await send(viewer, "GET /services/:id", { id });
      const query = { version: Version.Index };
      await assert.rejects(send(admin, "POST /services/:id/update", { id, query, body }), refusal);
    }
    const { Spec } = await send(viewer, "GET /configs/:id", { id: "shop_page" });
    const body = { Name: "copy", Data: Spec.Data };
    await assert.rejects(send(admin, "POST /configs/create", { body }), refusal);
    const Data = btoa(`services: { web: { image: "web:1", environment: ["KEY=${HIDDEN}"] } }`);
    const deployment = send(admin, "POST /skep/v1/stacks/:name", {
      name: "copy",
      body: { Files: [{ Path: "c.yaml", Data }], ComposeFiles: ["c.yaml"], ResolveImage: "never" },
    });
    await assert.rejects(deployment, refusal);
  });
});

describe("an error for a viewer", () => {
  const CASES = {
    "task: non-zero exit (1)": "task: non-zero exit (1)",
    "task: non-zero exit (137): oci says pw": `task: non-zero exit (137): ${HIDDEN}`,
    "dockerexec: unhealthy container: pw": `dockerexec: unhealthy container: ${HIDDEN}`,
    "task a failed: unhealthy process: pw": `task a failed: unhealthy process: ${HIDDEN}`,
    'parse "https://a:pw@logs": invalid port': `parse ${HIDDEN}`,
    "bad address, got tcp://a:pw@logs": `bad address, got ${HIDDEN}`,
    "invalid option password=pw": `invalid option ${HIDDEN}`,
    "its gate's metric is 3, not < 1": "its gate's metric is 3, not < 1",
  };
  for (const [Err, shown] of Object.entries(CASES))
    it(`shows ${Err} as ${shown}`, () => assert.equal(withoutValues({ Err }).Err, shown));

  it("is whole if it is the scheduler's", () => {
    const status = { State: "pending", Err: "no suitable node: node.labels.a==b" };
    assert.deepEqual(withoutValues(status), status);
  });
});

const WORKLOAD =
  "capabilityAdd capabilityDrop devices dir groups hostname hosts stopSignal sysctls user";

/** The texts of a service's spec that viewers see, by message. They name things, or are words of a fixed set. */
const SHOWN: Readonly<Record<string, string>> = {
  Affinity: "serviceLabel",
  Annotations: "name",
  ConfigReference: "configId configName",
  ContainerSpec: `${WORKLOAD} image isolation deviceCgroupRules hostNamespaces secretEnv writableSecrets`,
  DnsConfig: "nameservers options search",
  Driver: "name",
  ExtraContainer: "name",
  FileTarget: "name uid gid",
  GenericResourceNamed: "kind value",
  Hook: "dir user",
  // The last two are names of secrets.
  Https: "allow certificate password",
  Mount: "source target consistency",
  MountBindOptions: "propagation",
  MountTmpfsOption: "words",
  MountVolumeOptions: "subpath",
  NetworkAttachmentConfig: "target aliases",
  Placement: "constraints scheduler",
  PlacementPreference: "spreadDescriptor",
  Platform: "architecture os",
  PortConfig: "name hostAddresses",
  PrivilegesAppArmor: "mode",
  PrivilegesCredentialSpec: "file",
  PrivilegesSeLinuxContext: "level role type user",
  PrivilegesSeccomp: "mode",
  ProcessSpec: `${WORKLOAD} rootFs`,
  Schedule: "cron timeZone",
  SecretReference: "secretId secretName",
  ServiceDependency: "serviceName",
  ServiceSpec: "fixedAddresses",
  Site: "name path",
  TaskSpec: "dataTargets",
  Ulimit: "name",
  VolumeBackup: "cron timeZone",
};

/** A message in which each text names its field. It has the member `runtime` of that oneof, and the first of others. */
function filled(name: string, runtime: string): object {
  const fields = messageType(name).fieldsArray.flatMap((field) => {
    const { partOf, resolvedType, type } = field;
    const chosen = partOf?.oneof.includes(runtime) ? runtime : partOf?.oneof[0];
    if (partOf && chosen !== field.name) return [];
    const isMessage = resolvedType && "fields" in resolvedType;
    if (!isMessage && type !== "string") return [];
    const one = isMessage
      ? filled(typeName(resolvedType), runtime)
      : `a:b?c=@${name}.${field.name}@`;
    const value = field.map ? { key: one } : field.repeated ? [one] : one;
    return [[field.name, value], ...(partOf ? [[partOf.name, field.name]] : [])];
  });
  return make(name as keyof Messages, Object.fromEntries(fields));
}

describe("a service's spec for a viewer", () => {
  it("has no text that nobody has classified", () => {
    const seen = ["container", "process"].flatMap((runtime) => {
      const spec = withoutValues(serviceSpecJson(filled("ServiceSpec", runtime) as ServiceSpec));
      return JSON.stringify(spec).match(/(?<=@)\w+\.\w+(?=@)/g) ?? [];
    });
    const shown = Object.entries(SHOWN).flatMap(([name, fields]) =>
      fields.split(" ").map((field) => `${name}.${field}`),
    );
    const advice = "hide each new field in api/access/hidden-values.ts, or add it to SHOWN";
    assert.deepEqual([...new Set(seen)].toSorted(), shown.toSorted(), advice);
  });
});
