import assert from "node:assert/strict";
import { containerSpecs } from "../../contract/views/containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { runSwarm } from "../cli/harness.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";

const IMAGE = "registry.example:5000/web:1";
const digest = (digit: string) => `sha256:${digit.repeat(64)}`;

describe("an image in a private registry", () => {
  let api: FakeDockerApi;
  let isUp: boolean;

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    isUp = true;
    api.script(({ path, headers }) => {
      if (path === "/services/create") return { status: 201, json: { ID: "new" } };
      if (path.endsWith("/update")) return { json: {} };
      if (!path.startsWith("/distribution/")) return undefined;
      if (!isUp) return { status: 500, json: { message: "connection refused" } };
      if (!headers["x-registry-auth"]) return { status: 401, json: { message: "unauthorized" } };
      return { json: { Descriptor: { digest: digest("2") } } };
    });
  });

  afterEach(() => api.close());

  const swarm = (line: string, auths: object = {}) =>
    runSwarm(line.split(" "), api, {
      env: { DOCKER_CONFIG: "/docker" },
      files: { "/docker/config.json": JSON.stringify({ auths }) },
    });

  function written() {
    const { body, headers } = api.received("POST", "/services/").at(-1)!;
    const login = Buffer.from(String(headers["x-registry-auth"] ?? ""), "base64url").toString();
    return { image: (body as ServiceSpec).TaskTemplate.ContainerSpec?.Image, login };
  }

  const serveraddress = "registry.example:5000";
  const password = { username: "ann", password: "a:b" };
  for (const [key, stored, sent] of [
    [serveraddress, { auth: btoa("ann:a:b") }, password],
    [`https://${serveraddress}`, password, password],
    [`http://${serveraddress}/v2/`, { identitytoken: "token" }, { identitytoken: "token" }],
  ] as const)
    it(`is pinned with the login under ${key}`, async () => {
      const run = await swarm(`service create -d --with-registry-auth ${IMAGE}`, { [key]: stored });
      assert.deepEqual([run.status, run.err], [0, ""]);
      assert.equal(written().image, `${IMAGE}@${digest("2")}`);
      assert.deepEqual(JSON.parse(written().login), { ...sent, serveraddress });
    });

  it("is refused with the flag that sends the login", async () => {
    const { err } = await swarm(`service create -d ${IMAGE}`, {});
    assert.match(err, /unauthorized.*docker login and add --with-registry-auth/);
  });

  it("is pinned for a sidecar with its own login, on the platforms that all images have", async () => {
    api.script(({ path }) => {
      if (path === "/services/create") return { status: 201, json: { ID: "new" } };
      if (!path.startsWith("/distribution/")) return undefined;
      const names = path.match(/a[mr][dm]64/g) ?? ["arm64"];
      const Platforms = names.map((architecture) => ({ os: "linux", architecture }));
      return { json: { Descriptor: { digest: digest("3") }, Platforms } };
    });
    const create = (image: string) =>
      swarm(`service create -d --with-registry-auth --sidecar name=a,image=${IMAGE} ${image}`, {
        [serveraddress]: password,
      });
    await create("app:amd64-arm64");
    const spec = api.received("POST", "/services/")[0]!.body as ServiceSpec;
    assert.equal(containerSpecs(spec)[1]?.Image, `${IMAGE}@${digest("3")}`);
    assert.deepEqual(spec.TaskTemplate.Placement?.Platforms, [
      { Architecture: "arm64", OS: "linux" },
    ]);
    assert.deepEqual(JSON.parse(written().login), {
      others: { [serveraddress]: { ...password, serveraddress } },
    });
    assert.deepEqual(
      api.received("GET", "/distribution/").map(({ headers }) => "x-registry-auth" in headers),
      [false, true],
    );
    assert.match(
      (await create("app:amd64")).err,
      /no platform in common: app:amd64 \(linux\/amd64\)/,
    );
  });

  it("is pinned, and runs on any platform, if it is a single OCI manifest", async () => {
    const json = { Descriptor: { digest: digest("3") }, Platforms: null };
    api.script(({ path }) => {
      if (path === "/services/create") return { status: 201, json: { ID: "new" } };
      return path.startsWith("/distribution/") ? { json } : undefined;
    });
    const run = await swarm(`service create -d ${IMAGE}`);
    assert.deepEqual([run.status, run.err], [0, ""]);
    const { TaskTemplate } = api.received("POST", "/services/")[0]!.body as ServiceSpec;
    assert.equal(TaskTemplate.ContainerSpec?.Image, `${IMAGE}@${digest("3")}`);
    assert.equal(TaskTemplate.Placement?.Platforms, undefined);
  });

  it("keeps its digest while the registry is down, unless the tag changes", async () => {
    const TaskTemplate = { ContainerSpec: { Image: `${IMAGE}@${digest("1")}` } };
    const Spec = { Name: "web", TaskTemplate, Mode: { Replicated: { Replicas: 1 } } };
    api.objects.services.push({ ID: "s".repeat(25), Version: { Index: 1 }, Spec });
    isUp = false;
    const run = await swarm(`service update -d --image ${IMAGE} web`);
    assert.match(run.err, /the service keeps the one it has/);
    assert.equal(written().image, `${IMAGE}@${digest("1")}`);
    await swarm(`service update -d --image ${IMAGE}0 web`);
    assert.equal(written().image, `${IMAGE}0`);
  });
});

describe("an image that is in no registry", () => {
  let api: FakeDockerApi;
  afterEach(() => api.close());

  const copy = (digit: string, more: object = {}) => ({
    ID: digest(digit),
    NodeID: `node${digit}`,
    OS: "linux",
    Architecture: "amd64",
    Digests: [],
    TaggedAt: `2026-01-0${digit}T00:00:00.000Z`,
    ...more,
  });

  /** The image of a service that had `before` and is updated to the tag. `pinned` are the copies of `before`. */
  async function updated(
    { Images = [] as object[], SkippedNodes = [] as object[] },
    before = "other",
    pinned: object[] = [],
    kept: object[] = [],
  ) {
    api = await FakeDockerApi.open();
    api.script(({ path, query }) => {
      if (path.endsWith("/update")) return { json: {} };
      if (path.startsWith("/distribution/")) return { status: 500, json: { message: "refused" } };
      if (path === "/skep/v1/images/kept") return { json: kept };
      if (path !== "/skep/v1/images") return undefined;
      return { json: { Images: query["reference"] === IMAGE ? Images : pinned, SkippedNodes } };
    });
    const TaskTemplate = { ContainerSpec: { Image: before } };
    const Spec = { Name: "web", TaskTemplate, Mode: { Replicated: { Replicas: 1 } } };
    api.objects.services.push({ ID: "s".repeat(25), Version: { Index: 1 }, Spec });
    await runSwarm(`service update -d --image ${IMAGE} web`.split(" "), api);
    const { body } = api.received("POST", "/services/").at(-1)!;
    return (body as ServiceSpec).TaskTemplate.ContainerSpec?.Image;
  }

  it("is pinned to the copy that was built last", async () => {
    const Images = [copy("2"), copy("3"), copy("1")];
    const image = await updated({ Images }, `${IMAGE}@${digest("1")}`, [copy("1")]);
    assert.equal(image, `${IMAGE}@${digest("3")}`);
  });

  it("does not depend on the order of copies that were tagged at the same time", async () => {
    const [a, b] = ["1", "2"].map((digit) => copy(digit, { TaggedAt: copy("5").TaggedAt }));
    for (const Images of [
      [a!, b!],
      [b!, a!],
    ]) {
      assert.equal(await updated({ Images }), `${IMAGE}@${digest("1")}`);
      await api.close();
    }
    const own = `${IMAGE}@${digest("2")}`;
    assert.equal(await updated({ Images: [a!, b!] }, own, [b!]), own);
    const { err } = await runSwarm(["service", "create", "-d", IMAGE], api);
    assert.match(err, /node node1\. The nodes have different images of that name/);
  });

  it("is announced with the name of its node, or with the ID if that cannot be read", async () => {
    await updated({ Images: [copy("1")] });
    const create = async () => (await runSwarm(["service", "create", "-d", IMAGE], api)).err;
    assert.match(await create(), /node node1\.$/m);
    api.objects.nodes.push({ ID: "node1", Spec: {}, Description: { Hostname: "alpha" } });
    assert.match(await create(), /node alpha\.$/m);
  });

  for (const [built, wanted] of [
    ["3", "3"],
    ["1", "2"],
  ] as const)
    it(`replaces a lost image only by a newer build: ${built} against 2`, async () => {
      const before = `${IMAGE}@${digest("2")}`;
      const kept = [{ Image: before, TaggedAt: copy("2").TaggedAt }];
      const image = await updated({ Images: [copy(built)] }, before, [], kept);
      assert.equal(image, `${IMAGE}@${digest(wanted)}`);
    });

  it("keeps the digest of its manifest while it is unchanged", async () => {
    const before = `${IMAGE}@${digest("1")}`;
    const pinned = [copy("1", { ConfigID: digest("2") })];
    assert.equal(await updated({ Images: [copy("2")] }, before, pinned), before);
  });

  it("does not replace the digest of a registry that is down", async () => {
    const before = `${IMAGE}@${digest("9")}`;
    assert.equal(await updated({ Images: [copy("2")] }, before, [copy("1")]), before);
  });

  for (const [why, found] of Object.entries({
    "a node has pulled the name": { Images: [copy("2"), copy("1", { Digests: ["web@sha256:9"] })] },
    "architectures differ": { Images: [copy("2"), copy("1", { Architecture: "arm64" })] },
  }))
    it(`keeps its tag if ${why}`, async () => assert.equal(await updated(found), IMAGE));
});
