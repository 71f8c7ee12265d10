import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import {
  createService,
  planService,
  readService,
  writeService,
} from "../../client/calls/services.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { unneededImages } from "../../manager/images/needed-images.ts";
import { oneOffSpec } from "../../manager/node-work/one-off-service.ts";
import { effectiveContainers } from "../../model/containers.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { clusterMounts } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import { placeClusterMounts } from "../../worker/runtime/mounts.ts";
import { counts, placeAll, sizedNode, tasksOf } from "../manager/scheduler/cases.ts";
import { noFiles } from "../worker/runtime/tasks.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";
import { ImageCopies } from "../../manager/images/images.ts";
import type { DataModules } from "../../manager/volumes/modules.ts";

const template = (container = {}, task = {}) => ({
  ContainerSpec: { Image: "app", ...container },
  ...task,
});
const sidecar = (container = {}, task = {}, entry = {}) => ({
  "skep.sidecars": JSON.stringify([
    { Name: "proxy", TaskTemplate: template(container, task), ...entry },
  ]),
});
const step = (container = {}, task = {}, entry = {}) => ({
  "skep.pre-start": JSON.stringify([
    { PerReplica: true, TaskTemplate: template(container, task), ...entry },
  ]),
});
const volume = (Source: string, more = {}) => ({
  Mounts: [{ Type: "volume", Source, Target: "/data", ...more }],
});
const cpus = (count: number) => ({ Resources: { Reservations: { NanoCPUs: count * 1e9 } } });
const HOOK = '[{"Command":["true"]}]';

describe("every container of a service", () => {
  let swarm: TeamCluster;
  let admin: Api, red: Api, blue: Api;
  let serial = 0;
  before(async () => {
    swarm = await openTeamCluster();
    [admin, red, blue] = [
      swarm.admin,
      await swarm.as("operator", "red"),
      await swarm.as("operator", "blue"),
    ];
  });
  after(() => swarm.close());

  const spec = (Labels = {}, container = {}, task = {}): ServiceSpec => ({
    Name: `s${++serial}`,
    Labels,
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: template(container, task),
  });
  async function create(body: ServiceSpec, api = admin) {
    const { ID } = await createService(api, body);
    return swarm.cluster.store.view.service.resolve(ID);
  }
  async function secret(data: string | Buffer, api = admin) {
    const body = { Name: `secret${++serial}`, Data: Buffer.from(data).toString("base64") };
    const { ID } = await send(api, "POST /secrets/create", { body });
    return { Secrets: [{ SecretID: ID, SecretName: body.Name, File: { Name: "pw" } }] };
  }

  it("is validated", async () => {
    const twice = { Name: "a", TaskTemplate: template() };
    const GenericResources = [{ DiscreteResourceSpec: { Kind: "gpu", Value: 1 } }];
    for (const [labels, message] of [
      [sidecar({}, {}, { Name: "a/b" }), /needs a name/],
      [sidecar({}, {}, { Name: "main" }), /reserved/],
      [sidecar({}, {}, { Name: "pre-start-3" }), /reserved/],
      [{ "skep.sidecars": JSON.stringify([twice, twice]) }, /two sidecars are named a/],
      [sidecar({ Image: "" }), /sidecar proxy: .*image/],
      [sidecar({ Hostname: "x" }), /only the main container can have a hostname/],
      [sidecar({ Hosts: ["192.0.2.1 x"] }), /can have hosts/],
      [sidecar({ DNSConfig: { Search: ["x"] } }), /can have DNS/],
      [sidecar({ Sysctls: { "net.core.somaxconn": "9" } }), /can have net\. sysctls/],
      [sidecar({}, { Resources: { Reservations: { GenericResources } } }), /can have generic/],
      [sidecar({}, cpus(-1)), /invalid cpu value/],
      [sidecar(volume("a b")), /invalid volume name/],
      [step({ ReadOnly: true }), /pre-start-1: it cannot set readOnly/],
      [step({}, {}, { Labels: { "skep.pre-stop": HOOK } }), /cannot set preStop/],
      [step({}, cpus(1)), /cannot set resources/],
      [step({ Image: "" }), /needs a command or an image/],
      [
        step({ Secrets: [{ SecretID: "x", SecretName: "x", File: { Name: "x" } }] }),
        /not found: x/,
      ],
      [{ ...sidecar(), "skep.runtime": "process" }, /only containers/],
      [{ "skep.secret-env": "A=pw", "skep.runtime": "process" }, /requires the runtime container/],
    ] as const)
      await assert.rejects(create(spec(labels, { Image: "process", Args: ["true"] })), message);
  });

  it("is limited to what the caller may use", async () => {
    const foreign = await secret("x", blue);
    await create(spec(sidecar(volume("blues"))), blue);
    for (const extra of [sidecar, step]) {
      await assert.rejects(create(spec(extra(foreign)), red), /may not use the secret/);
      await assert.rejects(create(spec(extra(volume("blues"))), red), /does not belong to team/);
      await assert.rejects(
        create(spec(extra(volume("/srv", { Type: "bind" }))), red),
        /node's \/srv/,
      );
    }
    const Labels = { "skep.pre-stop": '[{"Command":["true"],"Privileged":true}]' };
    await assert.rejects(create(spec(sidecar({}, {}, { Labels })), red), /a privileged hook/);
  });

  it("counts for the quota, and must state its share", async () => {
    await send(admin, "POST /skep/v1/teams/:name/quota", { name: "red", body: { cpus: "2" } });
    const one = (task: object) =>
      create({ ...spec(sidecar({}, task), {}, cpus(1)), Mode: {} }, red);
    await assert.rejects(
      one({}),
      errorWith({ reason: "missing-field", field: "cpus", mentions: ["sidecar"] }),
    );
    await assert.rejects(one(cpus(2)), /needs 3 more/);
    await one(cpus(1));
  });

  it("counts for placement", async () => {
    const service = await create(spec(sidecar({}, cpus(2)), {}, cpus(1)));
    const nodes = [sizedNode("new", 7, 1)];
    assert.deepEqual(counts(nodes, placeAll(nodes, tasksOf(service, 5))), [2]);
  });

  it("keeps its secrets and its image", async () => {
    const files = await secret("x");
    await create(spec(step({ ...files, Image: "tool:1" })));
    await assert.rejects(
      send(admin, "DELETE /secrets/:id", { id: files.Secrets[0]!.SecretID }),
      /in use/,
    );
    const images = ["tool:1", "tool:2"].map((tag, at) =>
      make("NodeImage", { id: `f00${at}`, tags: [tag] }),
    );
    assert.deepEqual(unneededImages(swarm.cluster.store.view, images), ["f001"]);
  });

  it("lets its node ask for its image, and for no other", async () => {
    const task = { ...replicaOf(await create(spec(sidecar({ Image: "proxy" }))), 1), nodeId: "n" };
    const view = { task: { get: () => task }, node: { get: () => sizedNode("n", 1, 1) } };
    const { signal } = new AbortController();
    const copies = new ImageCopies({ store: { view } } as unknown as DataModules, signal);
    const searched: string[] = [];
    copies.list = async (reference) => {
      searched.push(reference);
      return make("Inventory");
    };
    const obtain = (image: string) =>
      copies.obtain({ taskId: "t", search: true, image }, "n", signal);
    for (const image of ["", "proxy"]) await obtain(image);
    await assert.rejects(obtain("other"), { code: "denied" });
    assert.deepEqual(searched, ["app", "proxy"]);
  });

  it("shares a cluster volume with the others", async () => {
    const writer = sidecar(volume("csi", { Type: "cluster", Target: "/other" }));
    const task = replicaOf(
      await create(spec(writer, volume("csi", { Type: "cluster", ReadOnly: true }))),
      1,
    );
    const needed = clusterMounts(task);
    assert.deepEqual(
      needed.map(({ readOnly }) => readOnly),
      [false],
    );
    const volumes = needed.map(({ source, target }) => ({ id: "v", source, target }));
    const { mounts } = task.spec!.sidecars[0]!.container!;
    const [placed] = placeClusterMounts(
      mounts,
      { ...task, volumes },
      { ...noFiles, volume: (id) => `/mnt/${id}` },
    );
    assert.deepEqual([placed?.source, placed?.target], ["/mnt/v", "/other"]);
  });

  it("loses its volumes, labels and hooks in swarm run, which runs no steps", async () => {
    const Labels = { "skep.post-start": HOOK };
    const proxy = sidecar({ ...volume("cache"), Labels: { route: "x" } }, {}, { Labels });
    const service = await create(spec({ ...proxy, ...step(), ...Labels }));
    const { task } = oneOffSpec(service.spec!, "id", make("RunAsk"));
    const left = effectiveContainers(task).map((one) => [
      ...one.mounts,
      ...one.postStart,
      ...Object.keys(one.labels),
    ]);
    assert.deepEqual(left, [[], []]);
  });

  it("gets a warning for an option among its own labels", async () => {
    const given = spec(sidecar({ Labels: { "skep.ready": "tcp:80" } }));
    const { Warnings } = await createService(admin, given, {});
    assert.match(Warnings.join(), /skep.ready has no effect .* deploy.labels/);
  });

  it("is removed only on purpose, like hooks, probes and secret variables", async () => {
    const files = await secret("x");
    const all = {
      ...sidecar(),
      ...step(),
      "skep.post-start": HOOK,
      "skep.pre-stop": HOOK,
      "skep.ready": "tcp:80",
      "skep.live": "tcp:80",
      "skep.secret-env": "A=pw",
    };
    const { id } = await create(spec(all, files));
    const service = await readService(admin, id);
    const bare = { ...service.Spec, Labels: {} };
    const update = (body: ServiceSpec | undefined, query: object) =>
      send(admin, "POST /services/:id/update", { id, query: { version: 1, ...query }, body });
    for (const label of Object.keys(all))
      await assert.rejects(update(bare, {}), new RegExp(`--label-add ${label}= `));
    // Restarts and rollbacks get as far as the check of the version.
    await assert.rejects(update(undefined, { restart: true }), { code: "out-of-sequence" });
    await planService(admin, service, bare);
    await writeService(admin, service, bare);
    assert.deepEqual((await readService(admin, id)).Spec.Labels, {});
    const other = await readService(admin, (await create(spec())).id);
    await writeService(admin, other, { ...other.Spec, Labels: sidecar() });
    const back = { id: other.ID, query: { version: 1, rollback: "previous" }, body: other.Spec };
    await assert.rejects(send(admin, "POST /services/:id/update", back), {
      code: "out-of-sequence",
    });
  });

  it("has only secret variables that can be set and are not logged", async () => {
    const files = await secret("hunter2");
    const log = (Options: object) => ({ LogDriver: { Name: "json-file", Options } });
    for (const [text, container, task, message] of [
      ["hunter2", files, {}, /form VARIABLE=TARGET/],
      ["A=hunter2", files, {}, /target of a mounted secret \(pw\)/],
      ["A=pw", { ...files, Env: ["A=1"] }, {}, /set twice/],
      ["A=pw", files, log({ env: "B,A" }), /log option env /],
      ["A=pw", files, log({ "env-regex": "." }), /log option env-regex/],
      ["A=pw", files, log({ tag: "{{.ContainerEnv}}" }), /log option tag/],
      ["A=pw", await secret("hunter2\0"), {}, /NUL/],
      ["A=pw", await secret(Buffer.of(0xff)), {}, /not UTF-8/],
      ["A=pw", await secret("hunter2".repeat(10_000)), {}, /larger than 64 KiB/],
    ] as const) {
      const Labels = { "skep.secret-env": text };
      for (const body of [
        spec(Labels, container, task),
        spec(sidecar(container, task, { Labels })),
      ])
        await assert.rejects(
          create(body),
          (error: Error) => message.test(error.message) && !error.message.includes("hunter2"),
        );
    }
  });

  it("inherits variables as an init step, and replaces them by either kind", async () => {
    const own = step({ Env: ["A=own"] }, {}, { Labels: { "skep.secret-env": "C=pw" } });
    const service = await create(
      spec({ ...own, "skep.secret-env": "A=pw,B=pw" }, { ...(await secret("x")), Env: ["C=1"] }),
    );
    const { env, secretEnv } = effectiveContainers(service.spec?.task)[1]!;
    assert.deepEqual([env, secretEnv], [["A=own"], ["B=pw", "C=pw"]]);
  });

  it("does not show its environment to an operator's docker top", async () => {
    const caller = await swarm.as("operator");
    const top = (ps_args: string) =>
      caller.request({ method: "GET", path: "/containers/x/top", query: { ps_args } });
    for (const args of ["auxe", "-ef e", "-o pid,environ"])
      await assert.rejects(top(args), /only admins/);
    for (const args of ["", "aux", "-ef", "-eo pid,user"])
      await assert.rejects(top(args), /engine/i);
  });
});
