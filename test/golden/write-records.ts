/**
 * Writes the records that only a swarm with containers has into the directory that is its argument. make.sh runs a copy in
 * the release's checkout. The release's own controllers make the records; only the engines of the nodes are stand-ins.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createCsr } from "../../ca/csr.ts";
import { createRoot } from "../../ca/root.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { assert } from "../../lib/assert.ts";
import { systemClock } from "../../lib/clock.ts";
import { invalid } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { readCatalog } from "../../manager/backups/catalog.ts";
import { noteDamage } from "../../manager/backups/found-damage.ts";
import { beginHandovers } from "../../manager/control/stacks/handovers.ts";
import { ImageReplicator } from "../../manager/images/keep-images.ts";
import { NodeCalls, type OpenSession } from "../../manager/node-work/node-calls.ts";
import { runDirectoryRecords } from "../../manager/orchestrator/directory-records.ts";
import { runCertificates } from "../../manager/sites/certificates.ts";
import { Store } from "../../manager/store/store.ts";
import { withSiteParts } from "../../model/sites.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  MountType,
  TaskState,
  type Network,
  type Service,
  type StoreObject,
  type TaskSpec,
} from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode, aService } from "../fakes/objects.ts";
import { BackupWorld } from "../manager/backups/backup-world.ts";

const life = new AbortController();
const base = { clock: systemClock, random: systemRandom, log: silentLog };

function newStore(): Store {
  const store = new Store(base);
  store.attach(new LocalRaft(store));
  return store;
}

function network(name: string): Network {
  const spec = make("NetworkSpec", { annotations: { name, labels: {} } });
  return make("Network", { id: name, spec });
}

function container(image: string, volumes: readonly string[] = []): TaskSpec {
  const mounts = volumes.map((source) =>
    make("Mount", { type: MountType.VOLUME, source, target: `/${source}` }),
  );
  const spec = make("ContainerSpec", { image, mounts });
  return make("TaskSpec", { runtime: "container", container: spec });
}

/** The proxy, and the certificate that its own CA has issued for a site. */
async function certified(): Promise<readonly StoreObject[]> {
  const name = "shop.invalid";
  const store = newStore();
  const { key: accountKey } = await createCsr();
  const { certificate: caCertificate, key: caKey } = await createRoot(base);
  const https = make("Https", { sites: [{ name, path: "", port: 80 }] });
  const spec = withSiteParts(make("ServiceSpec", { ...aService("web").spec, https }), "sites");
  await store.update((tx) => {
    tx.create("network", network("sites"));
    tx.create("service", aService("proxy"));
    tx.create("service", { ...aService("web"), spec });
    const ids = { id: "proxy", serviceId: "proxy", networkId: "sites" };
    const proxy = make("Proxy", {
      ...ids,
      spec: make("ProxySpec", { skipsDnsCheck: true }),
      status: make("ProxyStatus", { served: { [name]: "digest" } }),
    });
    tx.create("proxy", { ...proxy, accountKey, caCertificate, caKey });
  });
  const unused = (): Promise<never> => Promise.reject(new Error("the own CA calls nobody"));
  const modules = { ...base, store, openAuthority: unused, callName: unused };
  runCertificates(modules, life.signal).catch(() => {});
  await eventually("it is issued", () => Boolean(store.view.siteCertificate.get(name)?.chain));
  const { proxy, siteCertificate } = store.view;
  return [
    ...[...proxy.all()].map((one) => ({ object: "proxy", proxy: one }) as const),
    ...[...siteCertificate.all()].map(
      (one) => ({ object: "siteCertificate", siteCertificate: one }) as const,
    ),
  ];
}

/** An image that two nodes have, and no registry. */
async function keptImage(): Promise<readonly StoreObject[]> {
  const store = newStore();
  const id = `sha256:${"1".repeat(64)}`;
  const platform = { os: "linux", architecture: "amd64" };
  const image = make("NodeImage", { ...platform, id, tags: ["shop:1", "shop:skep-111111111111"] });
  const open: OpenSession = async function* () {
    yield { kind: "inventory", inventory: make("Inventory", { images: [image] }) };
  };
  await store.update((tx) => {
    for (const hostname of ["a", "b"]) {
      const engine = { runtimes: ["docker"], features: ["data", "image-configs"] };
      const description = make("NodeDescription", { hostname, platform, ...engine });
      tx.create("node", aNode(hostname, { description }));
    }
    tx.create("service", aService("shop", { spec: { task: container(`shop:1@${id}`) } }));
  });
  const images = { keepOn: async (): Promise<void> => {}, tagOwn: async (): Promise<void> => {} };
  const modules = { ...base, store, nodes: new NodeCalls(store, open), images };
  new ImageReplicator(modules).run(life.signal).catch(() => {});
  await eventually("it is recorded", () => store.view.keptImage.size > 0);
  return [...store.view.keptImage.all()].map((one) => ({ object: "keptImage", keptImage: one }));
}

/** The open hand-over of a site and a port, from a service that runs to one that has no task yet. */
async function handedOver(): Promise<readonly StoreObject[]> {
  const https = make("Https", { sites: [{ name: "blog.invalid", path: "", port: 80 }] });
  const ports = [make("PortConfig", { targetPort: 80, publishedPort: 8081 })];
  const virtualIps = [make("VirtualIp", { networkId: "sites", addr: "10.0.0.2/24" })];
  const front = (name: string): Service => {
    const annotations = { name, labels: { [STACK_LABEL]: "blog" } };
    const parts = {
      annotations,
      https,
      task: container(name),
      endpoint: make("EndpointSpec", { ports }),
    };
    const spec = withSiteParts(make("ServiceSpec", { ...aService(name).spec, ...parts }), "sites");
    return { ...aService(name), spec, endpoint: make("Endpoint", { ports, virtualIps }) };
  };
  const [giver, receiver] = [front("blog_old"), front("blog_new")];
  const task = make("Task", {
    id: "task",
    serviceId: giver.id,
    nodeId: "a",
    slot: 1,
    spec: giver.spec?.task ?? null,
    endpoint: giver.endpoint,
    desiredState: TaskState.RUNNING,
    status: make("TaskStatus", { state: TaskState.RUNNING }),
  });
  const [before, after] = [newStore(), newStore()];
  for (const store of [before, after])
    await store.update((tx) => {
      tx.create("node", aNode("a"));
      tx.create("service", aService("proxy"));
      tx.create("network", network("sites"));
      tx.create(
        "proxy",
        make("Proxy", {
          id: "proxy",
          serviceId: "proxy",
          networkId: "sites",
          spec: make("ProxySpec"),
        }),
      );
      tx.create("service", store === before ? giver : receiver);
      tx.create("task", task);
    });
  await before.update((tx) => beginHandovers(tx, after.view, "blog", systemClock.now()));
  return [...before.view.handover.all()].map((one) => ({ object: "handover", handover: one }));
}

/** The world keeps volumes as the process runtime does. This renames the runtime in a message. */
function withRuntime<T>(message: T, from: string, to: string): T {
  const text = JSON.stringify(message);
  if (!text.includes(`"${from}"`)) return message;
  return JSON.parse(text.replaceAll(`"${from}"`, `"${to}"`)) as T;
}

/** A service whose first set has passed its drill and whose second, which is empty, has failed it; and those operations. One copy is damaged. */
async function drilled(): Promise<readonly StoreObject[]> {
  const world = new BackupWorld();
  const { store } = world;
  await world.addNodes("m1", "w1");
  await world.lead(true);
  const { nodes } = world.modules;
  const ask = nodes.ask.bind(nodes);
  nodes.through = (wrap) =>
    new NodeCalls(
      store,
      wrap((id, fields, inputs, signal) => nodes.ask(id, fields, signal, inputs)),
    );
  nodes.ask = async function* (nodeId, fields, signal, inputs) {
    if (fields.kind !== "attach") {
      const asked = withRuntime(fields, "docker", "process");
      for await (const output of ask(nodeId, asked, signal, inputs))
        yield output.kind === "inventory" ? withRuntime(output, "process", "docker") : output;
      return;
    }
    const { spec } = store.view.task.resolve(fields.taskIds?.[0] ?? "");
    assert(spec?.runtime === "container", "the check runs in a container");
    const volume = spec.container.mounts[0]?.source ?? "";
    const isEmpty = readFileSync(world.path(nodeId, "volumes", volume, "_data/rows")).length === 0;
    if (isEmpty) yield { kind: "stderr", stderr: Buffer.from("no rows\n") };
    yield { kind: "exit", exit: isEmpty ? 1 : 0 };
  };
  await world.fill("w1", "data", "row");
  const volumeBackup = make("VolumeBackup", { cron: "0 3 1 1 *", check: "test -s /data/rows" });
  await store.update((tx) => {
    tx.create("network", network("bridge"));
    tx.create(
      "service",
      aService("db", { spec: { task: container("db", ["data"]), volumeBackup } }),
    );
  });
  await eventually("it runs", () => store.view.task.by("running", "db").size === 1);
  for (const rows of ["row", ""]) {
    world.clock.set(1_000);
    writeFileSync(world.path("w1/volumes/data/_data/rows"), rows);
    await world.ask({ kind: "backUpService", backUpService: { service: "db", force: true } });
    const drill = world.ask({ kind: "drillService", drillService: { service: "db" } });
    await (rows === "" ? drill.catch(() => {}) : drill);
  }
  const [file] = (await readCatalog(world.modules, "", life.signal)).backups;
  assert(file !== undefined, "a set is stored");
  await noteDamage(file, invalid("its checksum differs"), world.modules, life.signal);
  const { service, dataOperation } = store.view;
  const records: readonly StoreObject[] = [
    { object: "service", service: service.resolve("db") },
    ...[...dataOperation.all()].map(
      (one) => ({ object: "dataOperation", dataOperation: one }) as const,
    ),
  ];
  await world.close();
  return records;
}

/** A task whose image declares a volume below its bind mount, and the records of that volume and that directory. */
async function withImageVolume(): Promise<readonly StoreObject[]> {
  const world = new BackupWorld();
  const { store } = world;
  world.runtime = "docker";
  await world.addNodes("m1");
  await world.lead(true);
  runDirectoryRecords(world.modules, life.signal).catch(() => {});
  const mounts = [make("Mount", { type: MountType.BIND, source: "/srv/forum", target: "/forum" })];
  const spec = make("ContainerSpec", { image: "forum", mounts });
  const task = make("TaskSpec", { runtime: "container", container: spec });
  await store.update((tx) => tx.create("service", aService("forum", { spec: { task } })));
  await eventually("it runs", () => store.view.task.by("running", "forum").size === 1);
  const name = imageVolumeAt("forum.1", "", "/forum/db");
  await world.fill("m1", name, "row");
  const reported = make("ContainerStatus", { imageVolumes: [name], filledImageVolumes: [name] });
  await store.update((tx) => {
    for (const one of tx.view.task.by("running", "forum"))
      tx.update("task", {
        ...one,
        status: make("TaskStatus", { ...one.status, container: reported }),
      });
  });
  await eventually("both are recorded", () => {
    const use = store.view.directory.get("forum:/srv/forum")?.lastUse;
    return use?.imageVolumes.length === 1 && world.copy("m1", name).claims.length === 1;
  });
  const { view } = store;
  const records: readonly StoreObject[] = [
    ...[...view.task.all()].map((one) => ({ object: "task", task: one }) as const),
    { object: "volumeCopy", volumeCopy: world.copy("m1", name) },
    ...[...view.directory.all()].map((one) => ({ object: "directory", directory: one }) as const),
  ];
  await world.close();
  return records;
}

const directory = process.argv[2];
assert(directory !== undefined, "a directory is given");
const records = [
  ...(await certified()),
  ...(await keptImage()),
  ...(await drilled()),
  ...(await handedOver()),
  ...(await withImageVolume()),
];
life.abort();
const written = records.map((record) => {
  const bytes = codec("StoreObject").encode(record);
  return { bytes: Buffer.from(bytes).toString("base64"), read: codec("StoreObject").decode(bytes) };
});
writeFileSync(join(directory, "records.json"), `${JSON.stringify(written, null, 2)}\n`);
