import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import { readService, writeService } from "../../client/calls/services.ts";
import { createCsr } from "../../ca/csr.ts";
import { runSwarm } from "../cli/harness.ts";
import { serverCertificate } from "../fakes/certificates.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("the sites of services", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  let red: Api;
  let blue: Api;
  const create = (api: Api, Name: string, https: string, labels = {}, more = {}) => {
    const TaskTemplate = { ContainerSpec: { Image: "web:1" } };
    const body = { Name, Labels: { "skep.https": https, ...labels }, TaskTemplate, ...more };
    return send(api, "POST /services/create", { body });
  };
  const urls = async (api: Api) => (await send(api, "GET /skep/v1/sites")).map(({ URL }) => URL);
  async function cli(line: string, files = {}) {
    const env = { SWARM_HOST: swarm.cluster.server.addresses[0]! };
    const { status, out, err } = await runSwarm(line.split(" "), undefined, { env, files });
    assert.equal(status, 0, out + err);
    return out;
  }

  before(async () => {
    swarm = await openTeamCluster();
    swarm.cluster.volumes = [];
    red = await swarm.as("operator", "red");
    blue = await swarm.as("operator", "blue");
    await assert.rejects(create(swarm.admin, "early", "a.example.com:80"), /swarm proxy enable/);
    await cli("proxy enable -d --own-ca --constraint node.role==manager");
    await cli("team update red --domain *.example.com");
    await cli("team update blue --domain *.example.com --domain example.org");
  });
  after(() => swarm.close());

  it("belong to one team, which gets only what it has been granted", async () => {
    await create(red, "shop", "Shop.example.com:8000");
    await create(red, "api", "shop.example.com/api/:9000");
    await assert.rejects(create(red, "twin", "shop.example.com:80"), /service shop is served at/);
    for (const site of ["shop.example.com:80", "shop.example.com/login:80"])
      await assert.rejects(create(blue, "thief", site), /has another owner/);
    for (const name of ["example.com", "notexample.com", "example.org"])
      await assert.rejects(create(red, "far", `${name}:80`), {
        code: "denied",
        message: /team update red --domain/,
      });
    await assert.rejects(
      create(blue, "www", "example.org:80", { "skep.https.www": "true" }),
      errorWith({ reason: "not-granted", name: "www.example.org" }),
    );
    assert.deepEqual(await urls(red), ["https://shop.example.com", "https://shop.example.com/api"]);
    assert.deepEqual(await urls(blue), []);
  });

  it("do not return, in an aborted update, to a name that another team has taken meanwhile", async () => {
    await create(blue, "old", "moved.example.com/login:80");
    await cli("service update -d --https elsewhere.example.com:80 old");
    await create(red, "new", "moved.example.com:80");
    const { store } = swarm.cluster;
    const old = store.view.service.resolve("old");
    assert.match(
      store.view.refusal("service", { ...old, spec: old.previousSpec })!.message,
      /has another owner/,
    );
  });

  it("go to one of two teams that ask at once", async () => {
    const both = [
      create(red, "a", "race.example.com/a:80"),
      create(blue, "b", "race.example.com/b:80"),
    ];
    assert.deepEqual((await Promise.allSettled(both)).map(({ status }) => status).toSorted(), [
      "fulfilled",
      "rejected",
    ]);
  });

  it("add a network and a probe that clients never see, and stay when the grant is withdrawn", async () => {
    await create(blue, "org", "example.org:80");
    await cli("team update blue --domain-rm example.org");
    const stored = () => swarm.cluster.store.view.service.resolve("org").spec!.task!;
    const before = stored();
    assert.deepEqual([before.networks.length, before.readiness?.target], [1, "tcp:80"]);
    const service = await readService(blue, "org");
    assert.deepEqual(
      [service.Spec.TaskTemplate.Networks, service.Spec.Labels!["skep.ready"]],
      [undefined, undefined],
    );
    await writeService(blue, service, service.Spec);
    assert.deepEqual(stored(), before);
    await cli("service update -d --https= org");
    assert.deepEqual([stored().networks, stored().readiness], [[], null]);
  });

  const secret = (api: Api, Name: string, text: string) =>
    send(api, "POST /secrets/create", { body: { Name, Data: btoa(text) } });

  it("take passwords only from a secret of their team, which then stays", async () => {
    await secret(red, "staff", "ann:hush");
    await secret(red, "bare", "hush");
    const locked = (api: Api, name: string) =>
      create(api, "locked", "locked.example.com:80", { "skep.https.password": name });
    await assert.rejects(locked(blue, "staff"), { code: "denied" });
    await assert.rejects(
      create(blue, "locked", "locked.example.com:80", { "skep.https.certificate": "staff" }),
      { code: "denied" },
    );
    await assert.rejects(locked(red, "none"), /swarm secret create none/);
    await assert.rejects(locked(red, "bare"), /bare: its line 1 is not USER:PASSWORD$/);
    await locked(red, "staff");
    await assert.rejects(send(red, "DELETE /secrets/:id", { id: "staff" }), /in use by .* locked/);
    const { Spec, Version } = await readService(red, "locked");
    const { "skep.https.password": _, ...Labels } = Spec.Labels!;
    const update = { id: "locked", query: { version: Version.Index }, body: { ...Spec, Labels } };
    await assert.rejects(send(red, "POST /services/:id/update", update), /omits and would remove/);
  });

  it("have a limit on their users and ranges, which counts inherited ones", async () => {
    const many = (count: number, text: (at: number) => string) =>
      Array.from({ length: count }, (_, at) => text(at));
    await secret(red, "crowd", many(100, (at) => `user${at}:hush`).join("\n"));
    const labels = {
      "skep.https.password": "crowd",
      "skep.https.allow": many(200, (at) => `10.${at}.0.1/32`).join(","),
    };
    const paths = (name: string) => many(50, (at) => `big.example.com/${name}${at}:80`).join(",");
    await create(red, "big", "big.example.com:80", labels);
    await create(red, "big-a", paths("a"));
    await assert.rejects(create(red, "big-b", paths("b")), /users and allowed ranges.* 20000/);
    for (const id of ["big-a", "big"]) await send(red, "DELETE /services/:id", { id });
  });

  it("keep the trust that an admin sets while another request changes something else", async () => {
    const post = (body: object) =>
      send(swarm.admin, "POST /skep/v1/proxy", { body: { Image: "caddy:2", ...body } });
    const trust = async () => {
      const { TrustedProxies, ProxyProtocol } = await send(swarm.admin, "GET /skep/v1/proxy");
      return [TrustedProxies, Boolean(ProxyProtocol)];
    };
    const Constraints = ["node.role==manager"];
    await Promise.all([
      post({ Constraints, TrustedProxies: ["192.0.2.0/24"], ProxyProtocol: true }),
      post({ Constraints }),
    ]);
    await post({ Constraints });
    assert.deepEqual(await trust(), [["192.0.2.0/24"], true]);
    await post({ Constraints, TrustedProxies: [], ProxyProtocol: false });
    assert.deepEqual(await trust(), [[], false]);
  });

  it("refuse ranges that are none", async () => {
    for (const allow of [",", "office", "10.0.0.0/33", "{env.X}"])
      await assert.rejects(
        create(red, "bad", "bad.example.com:80", { "skep.https.allow": allow }),
        {
          code: "invalid",
          message: /skep.https.allow/,
        },
      );
  });

  it("give a wildcard and the names that it covers to one owner", async () => {
    const wild = async (api: Api, name: string, wildcard: string, certified = wildcard) => {
      const { chain, key } = await serverCertificate(certified);
      await secret(api, name, chain + key);
      return create(api, name, `${wildcard}:80`, { "skep.https.certificate": name });
    };
    await create(blue, "first", "first.taken.example.com:80");
    await assert.rejects(wild(red, "w1", "*.taken.example.com"), /has another owner/);
    await assert.rejects(wild(red, "w2", "*.example.org"), { code: "denied" });
    await assert.rejects(wild(red, "w3", "*.a.example.com", "b.a.example.com"), /not valid for \*/);
    await wild(red, "w4", "*.a.example.com");
    await create(red, "mine", "mine.a.example.com:80");
    await assert.rejects(create(blue, "thief", "b.a.example.com/x:80"), /has another owner/);
    const { view } = swarm.cluster.store;
    const first = view.service.resolve("first");
    const https = {
      ...first.spec!.https!,
      sites: [{ name: "b.a.example.com", path: "", port: 80 }],
    };
    const raced = view.refusal("service", { ...first, spec: { ...first.spec!, https } });
    assert.match(raced!.message, /has another owner/);
    assert.ok(view.service.resolve("w4").spec!.https!.hasWildcards);
  });

  it("keep teams away from the proxy and its network", async () => {
    const TaskTemplate = {
      ContainerSpec: { Image: "web:1" },
      Networks: [{ Target: "skep-proxy" }],
    };
    await assert.rejects(
      send(red, "POST /services/create", { body: { Name: "spy", TaskTemplate } }),
      /skep-proxy/,
    );
    await assert.rejects(readService(red, "skep-proxy"), { code: "denied" });
    await assert.rejects(
      send(swarm.admin, "DELETE /services/:id", { id: "skep-proxy" }),
      /proxy disable/,
    );
    assert.doesNotMatch(JSON.stringify(await send(swarm.admin, "GET /skep/v1/proxy")), /PRIVATE/);
  });

  for (const [site, message, more] of [
    ["a.example.com", /with the service's port/],
    ["*.example.com:80", /cannot order a certificate for the wildcard/],
    ["*.com:80", /a wildcard looks like/],
    ["a.*.example.com:80", /a wildcard looks like/],
    ["10.0.0.1:80", /IP addresses/],
    ["{env.HOME}.example.com:80", /not a DNS name/],
    ["a.example.com/{file.x}:80", /not a path/],
    ["a.example.com/a/../b:80", /not a path/],
    ["a.example.com:80,A.example.com:81", /twice/],
    ["a.example.com:80", /dnsrr/, { EndpointSpec: { Mode: "dnsrr" } }],
    ["a.example.com:80", /job/, { Mode: { ReplicatedJob: {} } }],
  ] as const)
    it(`refuse ${site} ${JSON.stringify(more) ?? ""}`, () =>
      assert.rejects(create(swarm.admin, "bad", site, {}, more), { code: "invalid", message }));

  it("take a certificate from one of the service's secrets, if it fits, and warn before it expires", async () => {
    const { chain, key } = await serverCertificate("own.example.com");
    const using = async (Name: string, text: string, site: string) => {
      const { ID } = await send(red, "POST /secrets/create", { body: { Name, Data: btoa(text) } });
      const Secrets = [
        { SecretID: ID, SecretName: Name, File: { Name: "tls", UID: "0", GID: "0", Mode: 0o400 } },
      ];
      const TaskTemplate = { ContainerSpec: { Image: "web:1", Secrets } };
      return create(red, "own", site, { "skep.https.certificate": "tls" }, { TaskTemplate });
    };
    await assert.rejects(
      create(red, "own", "own.example.com:80", { "skep.https.certificate": "tls" }),
      /no such secret/,
    );
    await assert.rejects(using("s1", chain, "own.example.com:80"), /unencrypted key/);
    await assert.rejects(
      using("s2", chain + (await createCsr()).key, "own.example.com:80"),
      /does not belong/,
    );
    await assert.rejects(using("s3", chain + key, "else.example.com:80"), /not valid for else/);
    await using("s4", (key + chain).replaceAll("\n", "\r\n"), "own.example.com:80");
    assert.match(await cli("proxy ls"), /own.example.com +own:80 .* its certificate expires on/);
  });

  it("take a certificate from a secret that the same deployment creates or replaces", async () => {
    const compose = `services:
  web:
    image: "web:1"
    secrets: [tls]
    deploy: { labels: { skep.https: "file.example.net:80", skep.https.certificate: tls } }
secrets: { tls: { file: ./tls.pem } }`;
    for (const secret of ["file_tls", "file_tls.2"]) {
      const { chain, key } = await serverCertificate("file.example.net");
      const files = { "/srv/file/compose.yaml": compose, "/srv/file/tls.pem": chain + key };
      await cli("up --no-wait --resolve-image never -f /srv/file/compose.yaml", files);
      const { Labels, TaskTemplate } = (await readService(swarm.admin, "file_web")).Spec;
      assert.deepEqual(
        [Labels!["skep.https.certificate"], TaskTemplate.ContainerSpec!.Secrets![0]!.SecretName],
        ["tls", secret],
      );
    }
  });

  it("keep their proxies if a new constraint fits no node", async () => {
    const body = { Image: "caddy:2", Constraints: ["node.labels.egde==true"] };
    await assert.rejects(
      send(swarm.admin, "POST /skep/v1/proxy", { body }),
      /no active node meets/,
    );
  });

  it("are remembered by a stack that got them with --https", async () => {
    const files = { "/srv/app/compose.yaml": 'services: { web: { image: "web:1" } }' };
    const up = (flags = "") =>
      cli(`up --no-wait --resolve-image never -f /srv/app/compose.yaml${flags}`, files);
    const own = async () => (await urls(swarm.admin)).filter((url) => url.includes("app."));
    await up(" --https web=app.example.net:80 --https web=app.example.org:80");
    assert.match(await up(" --plan"), /Nothing would change/);
    await up();
    assert.deepEqual(await own(), ["https://app.example.net", "https://app.example.org"]);
    await up(" --https web=");
    assert.deepEqual(await own(), []);
  });

  it("keep the proxy enabled, whose settings and CA outlast a change", async () => {
    const ca = await cli("proxy ca");
    await cli("proxy enable -d --email ops@example.com");
    const { Email, ACMEDirectory } = await send(swarm.admin, "GET /skep/v1/proxy");
    const { Placement } = (await readService(swarm.admin, "skep-proxy")).Spec.TaskTemplate;
    assert.deepEqual(
      [Email, ACMEDirectory, Placement!.Constraints],
      ["ops@example.com", undefined, ["node.role==manager"]],
    );
    await assert.rejects(send(swarm.admin, "DELETE /skep/v1/proxy"), /remove its label skep.https/);
    for (const { ID: id, Spec } of await send(swarm.admin, "GET /services"))
      if (Spec.Name !== "skep-proxy") await send(swarm.admin, "DELETE /services/:id", { id });
    await cli("proxy disable");
    assert.deepEqual(await send(swarm.admin, "GET /services"), []);
    await cli("proxy enable -d");
    assert.equal(await cli("proxy ca"), ca);
  });
});
