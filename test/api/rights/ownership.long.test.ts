import assert from "node:assert/strict";
import { send, type Api } from "../../../client/api.ts";
import { apiAs } from "../../../node/own-api.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { HIDDEN } from "../../../contract/hidden.ts";
import { oneOffSpec } from "../../../manager/node-work/one-off-service.ts";
import { decidedBy } from "../../../manager/store/asker.ts";
import { commandConfinementOf, confinementOf } from "../../../model/confinement.ts";
import { ownerOf } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import { openTeamCluster, type TeamCluster } from "../team-cluster.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";
import { serviceOf } from "./trials.ts";
import { readKeptFiles } from "../../../client/stack/deploy.ts";

const COMPOSE = `
services:
  web: { image: "web:1", secrets: [key], configs: [page], networks: [default, proxy] }
secrets:
  key: { file: ./data }
configs:
  page: { file: ./data }
networks:
  proxy: { external: true }
`;
const DENIED = { code: "denied" };
const IN_SHOP = { "com.docker.stack.namespace": "shop" };

function filesOf(compose: string) {
  const Files = Object.entries({ "compose.yaml": compose, data: "x" }).map(([Path, data]) => ({
    Path,
    Data: btoa(data),
  }));
  return { Files, ComposeFiles: ["compose.yaml"], ResolveImage: "never", Prune: true } as const;
}
const deploy = (api: Api, name: string, compose = COMPOSE) =>
  send(api, "POST /skep/v1/stacks/:name", { name, body: filesOf(compose) });
const create = (api: Api, ...spec: Parameters<typeof serviceOf>) =>
  send(api, "POST /services/create", { body: serviceOf(...spec) });
const network = (api: Api, Name: string, more = {}) =>
  send(api, "POST /networks/create", { body: { Name, Driver: "overlay", ...more } });
const on = (Target: string, ...Aliases: string[]) => ({ Networks: [{ Target, Aliases }] });

/** Repeats the update if a controller has written the service meanwhile. */
async function update(
  api: Api,
  id: string,
  change: Partial<ServiceSpec>,
  rollback?: string,
): Promise<void> {
  const { Spec, Version } = await send(api, "GET /services/:id", { id });
  const query = { version: Version.Index, rollback };
  await send(api, "POST /services/:id/update", { id, query, body: { ...Spec, ...change } }).catch(
    (error: { code: string }) => {
      if (error.code !== "out-of-sequence") throw error;
      return update(api, id, change, rollback);
    },
  );
}

describe("the objects of teams", () => {
  let swarm: TeamCluster;
  let admin: Api, red: Api, blue: Api, operator: Api;
  const specOf = (name: string) => swarm.cluster.store.view.service.resolve(name).spec!;
  /** The owners of all objects whose names begin with `prefix`. */
  const owners = (prefix: string): string[] =>
    (["service", "network", "secret", "config", "stack"] as const).flatMap((kind) =>
      [...swarm.cluster.store.view[kind].all()]
        .filter(({ spec }) => spec?.annotations?.name.startsWith(prefix))
        .map(({ spec }) => ownerOf(spec)),
    );

  before(async () => {
    swarm = await openTeamCluster();
    ({ admin } = swarm);
    [red, blue, operator] = await Promise.all([
      swarm.as("operator", "red"),
      swarm.as("operator", "blue"),
      swarm.as("operator"),
    ]);
    await network(admin, "proxy", { Labels: { "skep.shared": "true" } });
    await deploy(red, "shop");
    await deploy(blue, "blog");
  });
  after(() => swarm.close());

  it("come from one unlabelled file, and plans ignore what the API has changed", async () => {
    assert.deepEqual(owners("shop"), Array(5).fill("red"));
    assert.deepEqual(owners("blog"), Array(5).fill("blue"));
    for (const [api, name] of [
      [red, "shop"],
      [blue, "blog"],
      [admin, "shop"],
    ] as const) {
      const plan = await send(api, "POST /skep/v1/stacks/:name/plan", {
        name,
        body: filesOf(COMPOSE),
      });
      assert("Objects" in plan);
      assert.deepEqual([...plan.Objects, ...plan.Services], []);
    }
  });

  it("keep other teams out of their stack and their names, before anything is written", async () => {
    const before = owners("");
    await assert.rejects(
      deploy(blue, "shop"),
      errorWith({
        code: "denied",
        mentions: ["stack shop", "team red", "swarm invite NAME --project shop"],
      }),
    );
    await assert.rejects(
      create(blue, "extra", IN_SHOP),
      errorWith({ reason: "other-owner", kind: "stack", name: "shop", mentions: ["team red"] }),
    );
    await assert.rejects(network(blue, "extra", { Labels: IN_SHOP }), /belongs to team red/);
    await assert.rejects(update(blue, "blog_web", { Labels: IN_SHOP }), /belongs to team red/);
    await assert.rejects(
      deploy(blue, "new", COMPOSE.replace("key: {", "key: { name: shop_key,")),
      /shop_key is taken/,
    );
    await assert.rejects(
      deploy(blue, "new", `${COMPOSE}  default: { name: shop_default }`),
      /shop_default is taken/,
    );
    for (const key of [
      "GET /skep/v1/stacks/:name/files",
      "POST /skep/v1/stacks/:name/rollback",
      "DELETE /skep/v1/stacks/:name",
    ] as const)
      await assert.rejects(send(blue, key, { name: "shop" }), { code: "not-found" });
    assert.deepEqual(owners(""), before);
  });

  it("hold a stack's name without a service, until the owner removes the stack", async () => {
    const Labels = { "com.docker.stack.namespace": "left" };
    await network(red, "left_default", { Labels });
    for (const kind of ["secret", "config"] as const)
      await send(red, `POST /${kind}s/create`, { body: { Name: "left_a", Data: "eA==", Labels } });
    await assert.rejects(
      deploy(blue, "left"),
      errorWith({
        code: "denied",
        mentions: [
          "team red",
          "network left_default, secret left_a, config left_a",
          "swarm stack rm left",
        ],
      }),
    );
    await send(red, "DELETE /skep/v1/stacks/:name", { name: "left" });
    await network(blue, "left_default", { Labels });
    await send(blue, "DELETE /skep/v1/stacks/:name", { name: "left" });
  });

  it("give a new stack to the first of two teams whose changes are in flight", async () => {
    const { store } = swarm.cluster;
    const call = decidedBy("test", new AbortController().signal);
    const claims = ["red", "blue", "red"].map((team, at) => {
      const labels = { "com.docker.stack.namespace": "race", "skep.team": team };
      const spec = make("ConfigSpec", { annotations: { name: `race_${at}`, labels } });
      const config = make("Config", { id: `race${at}`, spec });
      return store.update((tx) => tx.create("config", config), {
        ...call,
        caller: { ...call.caller, team },
      });
    });
    await Promise.all([claims[0], assert.rejects(claims[1]!, DENIED), claims[2]]);
    assert.deepEqual(owners("race"), ["red", "red"]);
    await send(red, "DELETE /skep/v1/stacks/:name", { name: "race" });
  });

  it("are hidden from the lists, details and plans of other teams", async () => {
    const names = {
      service: "shop_web",
      network: "shop_default",
      secret: "shop_key",
      config: "shop_page",
    };
    for (const kind of ["service", "network", "secret", "config"] as const) {
      const listed = JSON.stringify(await send(blue, `GET /${kind}s`));
      assert.deepEqual([listed.includes("blog_"), listed.includes("shop_")], [true, false]);
      await assert.rejects(send(blue, `GET /${kind}s/:id`, { id: names[kind] }), DENIED);
    }
    const plan = { query: { id: "shop_web" }, body: serviceOf("shop_web") };
    await assert.rejects(send(blue, "POST /skep/v1/services/plan", plan), DENIED);
    await assert.rejects(create(blue, "late", { "skep.depends-on": "shop_web" }), DENIED);
  });

  it("include what an admin adds to the stack, and one-off services", async () => {
    await create(admin, "added", IN_SHOP);
    assert.deepEqual(owners("added"), ["red"]);
    assert.deepEqual(oneOffSpec(specOf("added"), "id", make("RunAsk")).annotations?.labels, {
      "skep.team": "red",
    });
  });

  it("keep their owner in updates and rollbacks, until an admin names another", async () => {
    await create(red, "moved");
    for (const api of [red, operator, admin]) await update(api, "moved", { Labels: {} });
    for (const api of [red, operator])
      await assert.rejects(update(api, "moved", { Labels: { "skep.team": "" } }), DENIED);
    await assert.rejects(
      update(admin, "moved", { Labels: { "skep.team": "green" } }),
      /no team green/,
    );
    assert.deepEqual(owners("moved"), ["red"]);
    await update(admin, "moved", { Labels: { "skep.team": "blue" } });
    for (const target of ["previous", "1"]) await update(blue, "moved", {}, target);
    assert.deepEqual(owners("moved"), ["blue"]);
    await update(admin, "moved", { Labels: { "skep.team": "" } });
    assert.deepEqual(specOf("moved").annotations?.labels, {});
  });

  it("are assigned as a whole stack, with its tasks", async () => {
    await deploy(operator, "wiki");
    await assert.rejects(deploy(red, "wiki"), /belongs to no team/);
    const query = { filters: { service: ["wiki_web"] } };
    while ((await send(admin, "GET /tasks", { query })).length === 0);
    await send(admin, "POST /skep/v1/ownership", {
      body: { Kind: "stack", Name: "wiki", Team: "red" },
    });
    assert.deepEqual(owners("wiki"), Array(5).fill("red"));
    assert.equal((await send(red, "GET /tasks", { query })).length, 1);
    await send(red, "DELETE /skep/v1/stacks/:name", { name: "wiki" });
    assert.deepEqual(owners("wiki"), []);
  });

  for (const Kind of ["network", "secret", "config"] as const)
    it(`can use a foreign ${Kind} once it is shared, and keep it afterwards`, async () => {
      const Name = { network: "shop_default", secret: "shop_key", config: "shop_page" }[Kind];
      const { id } = swarm.cluster.store.view[Kind].resolve(Name);
      const file = {
        [`${Kind}ID`]: id,
        [`${Kind}Name`]: Name,
        File: { Name: "f", UID: "0", GID: "0" },
      };
      const task =
        Kind === "network" ? on(id) : { ContainerSpec: { Image: "web:1", [`${Kind}s`]: [file] } };
      const share = (Shared: boolean) =>
        send(admin, "POST /skep/v1/sharing", { body: { Kind, Name, Shared } });
      await assert.rejects(create(blue, Kind, {}, task), DENIED);
      await share(true);
      assert.match(JSON.stringify(await send(blue, `GET /${Kind}s`)), new RegExp(id));
      await assert.rejects(send(blue, `DELETE /${Kind}s/:id`, { id }), DENIED);
      await create(blue, Kind, {}, task);
      await share(false);
      await update(blue, Kind, { Labels: {} });
      await send(blue, `GET /${Kind}s/:id`, { id });
      await assert.rejects(create(blue, "second", {}, task), DENIED);
      await update(admin, Kind, serviceOf(Kind));
      await assert.rejects(update(blue, Kind, {}, "1"), DENIED);
    });

  it("take no foreign name on a shared network", async () => {
    const aliases = (name: string) => specOf(name).task?.networks.flatMap((one) => one.aliases);
    assert.deepEqual([aliases("shop_web"), aliases("blog_web")], [["web", "web"], ["web"]]);
    for (const alias of ["web", "SHOP_web", "shop_later", "host1"])
      await assert.rejects(create(blue, "other", {}, on("proxy", alias)), /is taken/);
    const domains = ["tasks.shop_web", "shop_web.proxy", "shop_web.shop_default", "api.bank.test"];
    for (const alias of domains)
      await assert.rejects(create(blue, "other", {}, on("proxy", alias)), /could capture/);
    const named = (Hostname: string, Target = "proxy") => ({
      ...on(Target),
      ContainerSpec: { Image: "web:1", Hostname },
    });
    for (const hostname of ["api.bank.test", "{{.Service.Labels.name}}", "{{.Node.Hostname}}"])
      await assert.rejects(create(blue, "other", {}, named(hostname)), /could capture/);
    await create(blue, "slotted", {}, named("peer-{{.Task.Slot}}"));
    await create(blue, "at-home", {}, named("api.bank.test", "blog_default"));
    await assert.rejects(create(blue, "web", {}, on("proxy")), /is taken/);
    await create(blue, "other", {}, on("proxy", "free"));
  });

  it("take no name that Compose gives to a foreign replica, by any means", async () => {
    const ofProject = (project: string) => ({
      "com.docker.stack.namespace": project,
      "skep.compose": "true",
    });
    await create(red, "my-app_db", ofProject("my-app"), on("proxy"));
    const refusals: readonly Parameters<typeof create>[] = [
      [blue, "other", {}, on("proxy", "My-App-db-7")],
      [blue, "my-app-db-1", {}, on("proxy")],
      [blue, "my_app-db", ofProject("my"), on("proxy")],
      ...["my-app-db-{{.Task.Slot}}", "{{.Service.Name}}-1"].map(
        (Hostname): Parameters<typeof create> => [
          blue,
          "my-app-db",
          {},
          { ...on("proxy"), ContainerSpec: { Image: "web:1", Hostname } },
        ],
      ),
    ];
    for (const one of refusals) await assert.rejects(create(...one), /is taken/, one[1]);
    await create(blue, "first", {}, on("proxy", "my-app-web-2"));
    await assert.rejects(create(red, "my-app_web", ofProject("my-app"), on("proxy")), /is taken/);
    await create(blue, "my_db", ofProject("my"), on("proxy"));
  });

  it("are refused by a plan if the deployment would be, before anything is written", async () => {
    const before = owners("");
    const compose = `${COMPOSE}  default: { ipam: { config: [{ subnet: 10.77.0.0/24 }] } }`;
    const body = filesOf(compose);
    await assert.rejects(
      send(red, "POST /skep/v1/stacks/:name/plan", { name: "own", body }),
      /a chosen subnet/,
    );
    await assert.rejects(deploy(red, "own", compose), /a chosen subnet/);
    assert.deepEqual(owners(""), before);
  });

  describe("that run processes", () => {
    const PROCESS = { "skep.runtime": "process" };
    const as = (User: string, Args = ["true"]) => ({
      ContainerSpec: { Image: "process", Args, User },
    });
    const confined = (name: string) => swarm.cluster.store.view.service.resolve(name).confinedUsers;
    async function grant(accounts: string): Promise<void> {
      const { Spec, Version } = await send(admin, "GET /swarm");
      const body = { ...Spec, Labels: { "skep.process-accounts": accounts } };
      await send(admin, "POST /swarm/update", { query: { version: Version.Index }, body });
    }
    const notes = async () =>
      (await send(red, "GET /skep/v1/health")).Findings.filter(
        ({ Code }) => Code === "service-needs-admin",
      ).map(({ Subject, Evidence }) => `${Subject.Name}: ${Evidence}`);

    it("get an account only while an admin grants it, and the doctor lists the others", async () => {
      await assert.rejects(create(red, "job", PROCESS, as("app")), /the node's account app/);
      await assert.rejects(grant("red:root"), /invalid process account/);
      await grant("red:app");
      await assert.rejects(create(blue, "job", PROCESS, as("app")), /the node's account app/);
      await create(red, "job", PROCESS, as("app"));
      assert.deepEqual(await notes(), []);
      await grant("");
      assertMentions((await notes()).join(), "job: ", "account app");
      await send(red, "DELETE /services/:id", { id: "job" });
    });

    it("return unconfined to what ran before an operator's first change, but not their commands", async () => {
      await create(admin, "old", { ...PROCESS, "skep.team": "red" }, as("33"));
      const service = () => swarm.cluster.store.view.service.resolve("old");
      await update(red, "old", { TaskTemplate: as("33", ["id"]) });
      assert.ok(confinementOf(service(), undefined));
      await update(red, "old", {}, "previous");
      assert.equal(confinementOf(service(), undefined), null);
      assert.ok(commandConfinementOf(service(), undefined));
      assert.match((await notes()).join(), /^old: it has the user 33/);
      await update(admin, "old", { TaskTemplate: as("nobody") });
      await update(red, "old", {}, "previous");
      assert.ok(confinementOf(service(), undefined));
      await send(admin, "DELETE /services/:id", { id: "old" });
    });

    it("are confined once an operator has changed what they run, until an admin chooses the user", async () => {
      await create(admin, "cron", { ...PROCESS, "skep.team": "red" }, as("1000"));
      await update(red, "cron", { Mode: { Replicated: { Replicas: 2 } } });
      assert.deepEqual(confined("cron"), []);
      assert.match((await notes()).join(), /^cron: it has the user 1000, who may have an account/);
      await update(red, "cron", { TaskTemplate: as("1000", ["id"]) });
      await update(admin, "cron", { TaskTemplate: as("1000", ["date"]) });
      assert.deepEqual(confined("cron"), ["1000"]);
      await update(admin, "cron", { TaskTemplate: as("app") });
      await update(admin, "cron", {}, "previous");
      assert.deepEqual(confined("cron"), ["1000"]);
      await update(admin, "cron", { TaskTemplate: as("app") });
      await update(admin, "cron", { TaskTemplate: as("1000") });
      assert.deepEqual(confined("cron"), []);
    });
  });

  it("are not confused with a foreign one whose id begins with their name", async () => {
    const id = swarm.cluster.store.view.network.resolve("shop_default").id.slice(0, 12);
    await assert.rejects(send(blue, "GET /networks/:id", { id }), { code: "not-found" });
    await network(blue, id);
    await send(blue, "DELETE /networks/:id", { id });
    await assert.rejects(send(blue, "DELETE /networks/:id", { id }), DENIED);
  });

  it("include only plain overlays, as for every operator", async () => {
    const settings = [
      { Driver: "" },
      { Driver: "macvlan", Scope: "swarm" },
      { Ingress: true },
      { ConfigOnly: true },
      { ConfigFrom: { Network: "lan" } },
      { IPAM: { Config: [{ Subnet: "10.9.0.0/24" }] } },
      { Options: { "com.docker.network.driver.overlay.vxlanid_list": "5000" } },
      { Labels: { "skep.shared": "true" } },
    ];
    const person = { name: "lee", role: "operator", label: "dept=red" } as const;
    const labelled = await apiAs(swarm.cluster.server, person, new AbortController().signal);
    for (const api of [red, operator, labelled]) {
      for (const setting of settings) await assert.rejects(network(api, "odd", setting), DENIED);
      await assert.rejects(send(api, "DELETE /networks/:id", { id: "ingress" }), DENIED);
      await deploy(
        api,
        "plain",
        "services: { web: { image: web, deploy: { replicas: 0, labels: [dept=red] } } }",
      );
      await send(api, "DELETE /skep/v1/stacks/:name", { name: "plain" });
      assert.deepEqual(owners("plain"), []);
    }
  });

  it("give no operator a raw connection to the engine", async () => {
    await assert.rejects(
      operator.upgrade({ method: "GET", path: "/distribution/web/json" }),
      DENIED,
    );
    await assert.rejects(
      send(red, "GET /distribution/:image/json", { image: "../containers" }),
      DENIED,
    );
  });

  it("withhold the stack's files from viewers", async () => {
    for (const viewer of [await swarm.as("viewer", "red"), await swarm.as("viewer")]) {
      await assert.rejects(send(viewer, "GET /skep/v1/stacks/:name", { name: "shop" }), DENIED);
      assert.doesNotMatch(JSON.stringify(await send(viewer, "GET /skep/v1/stacks")), /"Files"/);
      await assert.rejects(readKeptFiles(viewer, "shop"), DENIED);
      const configs = await send(viewer, "GET /configs", {
        query: { filters: { name: ["shop"] } },
      });
      assert.deepEqual(
        configs.map(({ Spec }) => [Spec.Name, atob(Spec.Data ?? "")]),
        [["shop_page", HIDDEN]],
      );
    }
  });

  it("have events that only their team gets", async () => {
    const events = await red.stream({
      method: "GET",
      path: "/events",
      query: { filters: '{"type":["service","task"]}' },
    });
    const taskOf = async (api: Api, name: string): Promise<string> => {
      await create(api, name);
      for (;;)
        for (const { ID } of await send(api, "GET /tasks", {
          query: { filters: { service: [name] } },
        }))
          return ID;
    };
    const [foreign, own] = [await taskOf(blue, "theirs"), await taskOf(red, "ours")];
    let seen = "";
    for await (const chunk of events)
      if ((seen += chunk).includes(own) && seen.includes('"ours"')) break;
    assert.match(seen, new RegExp(own));
    assert.doesNotMatch(seen, new RegExp(`theirs|${foreign}`));
  });
});
