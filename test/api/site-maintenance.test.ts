import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import { readService } from "../../client/calls/services.ts";
import { closedFilesOf } from "../../manager/sites/closed-sites.ts";
import { hostsOf, proxyOf } from "../../manager/sites/site-lookup.ts";
import { make } from "../../proto/codec.ts";
import { TaskState } from "../../proto/generated.ts";
import { runSwarm } from "../cli/harness.ts";
import { eventually } from "../fakes/eventually.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("the maintenance of sites", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  let red: Api;
  let blue: Api;
  function create(api: Api, Name: string, https: string) {
    const TaskTemplate = { ContainerSpec: { Image: "web:1" } };
    const body = { Name, Labels: { "skep.https": https }, TaskTemplate };
    return send(api, "POST /services/create", { body });
  }
  const remove = (id: string) => send(swarm.admin, "DELETE /services/:id", { id });
  const ask = async (api: Api, Target: string, On: boolean) =>
    (await send(api, "POST /skep/v1/sites/maintenance", { body: { Target, On } })).Sites;
  /** Stands in for the controller that updates the proxies. */
  const deliver = () =>
    swarm.cluster.store.update((tx) => {
      const served = Object.fromEntries(hosts().map(({ name, digest }) => [name, digest]));
      tx.update("proxy", { ...proxyOf(tx.view)!, status: make("ProxyStatus", { served }) });
    });
  async function delivering<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => (isOver = true));
    await eventually("the call ends", () => deliver().then(() => isOver));
    return work;
  }
  const turn = (api: Api, target: string, isOn: boolean) => delivering(ask(api, target, isOn));
  async function closed() {
    const sites = await send(swarm.admin, "GET /skep/v1/sites");
    return sites.filter((site) => site.MaintenanceSince).map(({ URL }) => URL);
  }
  async function cli(line: string) {
    const env = { SWARM_HOST: swarm.cluster.server.addresses[0]! };
    const { status, out, err } = await delivering(runSwarm(line.split(" "), undefined, { env }));
    assert.equal(status, 0, out + err);
    return out;
  }
  function hosts() {
    const { view } = swarm.cluster.store;
    return hostsOf(view, proxyOf(view)!);
  }
  const files = () => closedFilesOf(hosts()).map((name) => name.split("@")[0]);

  beforeEach(async () => {
    swarm = await openTeamCluster();
    red = await swarm.as("operator", "red");
    blue = await swarm.as("operator", "blue");
    await send(swarm.admin, "POST /skep/v1/proxy", { body: { Image: "caddy:2" } });
    for (const team of ["red", "blue"]) await cli(`team update ${team} --domain *.test`);
    await create(red, "shop", "a.test:80,b.test/api:80");
  });
  afterEach(() => swarm.close());

  it("is switched by site or by service, without changing the service", async () => {
    const { Spec } = await readService(red, "shop");
    assert.equal(
      await cli("proxy maintenance on https://B.test:8443/api/"),
      "b.test/api shows the maintenance page\n",
    );
    assert.deepEqual(await closed(), ["https://b.test/api"]);
    assert.deepEqual(files(), ["maintenance", "closed"]);
    const { Findings } = await send(swarm.admin, "GET /skep/v1/health");
    const found = Findings.find(({ Code }) => Code === "site-maintenance");
    assert.equal(found?.Next, "swarm proxy maintenance off shop");
    assert.deepEqual(await turn(red, "shop", true), ["a.test", "b.test/api"]);
    await cli("proxy maintenance off a.test");
    assert.deepEqual(await closed(), ["https://b.test/api"]);
    await cli("proxy maintenance off shop");
    assert.deepEqual(files(), []);
    assert.deepEqual((await readService(red, "shop")).Spec, Spec);
  });

  it("is confirmed only when the proxies have it", async () => {
    const { store } = swarm.cluster;
    await eventually("a proxy runs", () =>
      [...store.view.task.by("service", proxyOf(store.view)!.serviceId)].some(
        ({ status }) => status?.state === TaskState.RUNNING,
      ),
    );
    await deliver();
    let isConfirmed = false;
    const asked = ask(red, "a.test", true).then(() => (isConfirmed = true));
    await eventually("it is stored", async () => (await closed()).length > 0);
    await send(swarm.admin, "GET /skep/v1/health");
    assert.equal(isConfirmed, false);
    await delivering(asked);
  });

  it("is not for other teams or viewers", async () => {
    await turn(red, "a.test", true);
    for (const target of ["a.test", "shop", (await readService(red, "shop")).ID])
      for (const On of [true, false])
        await assert.rejects(turn(blue, target, On), { code: "not-found" });
    await assert.rejects(turn(await swarm.as("viewer", "red"), "shop", false), { code: "denied" });
    assert.deepEqual(await closed(), ["https://a.test"]);
  });

  it("outlasts its service and new settings, but does not pass to another team", async () => {
    await turn(red, "shop", true);
    await remove("shop");
    await cli("proxy enable -d --email ops@a.test");
    await create(blue, "other", "b.test/api:80");
    assert.deepEqual(await closed(), []);
    await turn(blue, "other", false);
    await create(red, "renamed", "a.test:80");
    assert.deepEqual(await closed(), ["https://a.test"]);
  });

  it("is not needed for a stopped service to get its page", async () => {
    await cli("service scale -d shop=0");
    assert.deepEqual(files(), ["closed", "closed"]);
    await cli("service scale -d shop=1");
    assert.deepEqual(files(), []);
  });
});
