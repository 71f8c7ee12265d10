import assert from "node:assert/strict";
import { siteJson } from "../../../api/routes/sites.ts";
import { createCsr } from "../../../ca/csr.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { siteStates } from "../../../manager/control/sites/site-states.ts";
import { PROOF_PATH, thumbprintOf } from "../../../manager/sites/caddy/challenge.ts";
import { CHECK_HEADER, CHECK_PATH } from "../../../manager/sites/caddy/service-check.ts";
import { hostsOf, proxyOf } from "../../../manager/sites/site-lookup.ts";
import { runSiteChecks } from "../../../manager/sites/checks/check-loop.ts";
import type { Web, WebReply, WebRequest } from "../../../manager/sites/web.ts";
import { Store } from "../../../manager/store/store.ts";
import { withSiteParts } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import { NodeState, TaskState, UpdateStatusState, type Service } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const NAME = "shop.example.com";
const MINUTE_MS = 60_000;
const OK: WebReply = { status: 200, headers: {}, text: "" };
const FAILED: WebReply = { ...OK, status: 502, headers: { "skep-proxy": "failed" } };
const redirect = (location: string): WebReply => ({ ...OK, status: 302, headers: { location } });

describe("the leader's visits of sites", () => {
  const random = new SeededRandom("visits");
  let accountKey: string;
  let clock: SimClock;
  let store: Store;
  let addresses: readonly string[] | undefined;
  /** The addresses at which no proxy answers. */
  let strangers: Record<string, WebReply | undefined>;
  let page: (request: WebRequest) => WebReply | undefined;
  let closedPort: number;
  let requests: WebRequest[];
  let endLeadership: () => Promise<unknown>;

  const web: Web = {
    resolve: async () => addresses,
    async send(request) {
      requests.push(request);
      if (request.port === closedPort) return undefined;
      if (request.address in strangers) return strangers[request.address];
      if (request.url.pathname === CHECK_PATH) return page(request);
      const [, token] = request.url.pathname.split(PROOF_PATH);
      return token ? { ...OK, text: `${token}.${thumbprintOf(accountKey)}` } : page(request);
    },
  };
  const site = () =>
    siteStates(store.view, "", clock.now())
      .map(siteJson)
      .find(({ ServiceID }) => ServiceID === "web")!;
  const shown = () => [site().State, site().WaitsFor, site().Problem?.Code].filter(Boolean).join();

  function siteService(id: string, name: string, fields = {}): Service {
    const https = make("Https", { sites: [{ name, path: "", port: 80 }] });
    const service = aService(id, { spec: { https, ...fields } });
    return { ...service, spec: withSiteParts(service.spec!, "net") };
  }
  const addTask = (id: string, serviceId: string) =>
    store.update((tx) => {
      const { task: spec } = tx.view.service.get(serviceId)!.spec!;
      const status = make("TaskStatus", { state: TaskState.RUNNING });
      const fields = { serviceId, nodeId: "n", desiredState: TaskState.RUNNING, status, spec };
      tx.create("task", aTask(id, null, fields));
    });
  const change = (id: string, fields: Partial<Service>) =>
    store.update((tx) => tx.update("service", { ...tx.view.service.get(id)!, ...fields }));
  const setProxy = (fields: object) =>
    store.update((tx) => tx.update("proxy", { ...proxyOf(tx.view)!, ...fields }));

  async function lead(nodeId = "n"): Promise<void> {
    const life = new AbortController();
    const modules = { store, clock, random, log: silentLog, nodeId, web };
    const running = runSiteChecks(modules, life.signal).catch((error) => {
      if (!life.signal.aborted) throw error;
    });
    endLeadership = () => (life.abort(), running);
    await clock.advance(1_000);
  }

  before(async () => ({ key: accountKey } = await createCsr()));
  beforeEach(async () => {
    clock = new SimClock();
    store = new Store({ clock, random });
    store.attach(new LocalRaft(store));
    [addresses, strangers, closedPort, requests, page] = [["10.0.0.1"], {}, 0, [], () => OK];
    await store.update((tx) => {
      const annotations = { name: "net", labels: {} };
      tx.create(
        "network",
        make("Network", { id: "net", spec: make("NetworkSpec", { annotations }) }),
      );
      const status = make("NodeStatus", { state: NodeState.READY, addr: "10.0.0.1" });
      tx.create("node", { ...aNode("n"), status });
      tx.create("service", aService("proxy"));
      tx.create("service", siteService("web", NAME));
      const ids = { id: "p", serviceId: "proxy", networkId: "net" };
      tx.create("proxy", make("Proxy", { ...ids, spec: make("ProxySpec"), accountKey }));
      const certificate = { id: NAME, chain: "chain", expiresAtMs: 2e12, renewAtMs: 2e12 };
      tx.create("siteCertificate", make("SiteCertificate", certificate));
    });
    await addTask("proxy.1", "proxy");
    await addTask("web.1", "web");
    const [host] = hostsOf(store.view, proxyOf(store.view)!);
    await setProxy({ status: make("ProxyStatus", { served: { [NAME]: host!.digest } }) });
  });
  afterEach(() => endLeadership());

  it("come before a site is ready, and write nothing while all stays well, also under a new leader", async () => {
    assert.equal(shown(), "pending,a test request");
    await lead();
    assert.equal(shown(), "ready");
    const { version } = store;
    await clock.advance(30 * MINUTE_MS);
    await endLeadership();
    await lead();
    assert.deepEqual([requests.length, store.version], [2 * 5, version]);
  });

  for (const status of [401, 403, 404, 500, 502])
    it(`take the application's ${status} for an answer`, async () => {
      page = () => ({ ...OK, status });
      await lead();
      assert.equal(shown(), "ready");
    });

  it("ignore one lost call, report two, and notice the repair soon", async () => {
    await lead();
    const replies = [undefined, OK];
    page = () => (replies.length > 0 ? replies.shift() : FAILED);
    const { version } = store;
    await clock.advance(11 * MINUTE_MS);
    assert.deepEqual([replies, store.version], [[], version]);
    await clock.advance(10 * MINUTE_MS);
    assert.equal(shown(), "failing,site-wrong-protocol");
    page = () => OK;
    await clock.advance(15_000);
    assert.equal(shown(), "ready");
  });

  it("give the proxies time to open a site whose service has just started", async () => {
    page = () => ({ ...OK, status: 503, headers: { "skep-proxy": "down" } });
    await lead();
    await clock.advance(5_000);
    assert.equal(shown(), "pending,a test request");
    await clock.advance(5_000);
    assert.equal(shown(), "failing,site-unanswered");
  });

  it("do not flap while an update replaces tasks, and judge the release when it has ended", async () => {
    await lead();
    const status = (state: UpdateStatusState) => ({
      updateStatus: make("UpdateStatus", { state }),
    });
    await change("web", status(UpdateStatusState.UPDATING));
    page = () => FAILED;
    await setProxy({ setAtMs: 1 });
    for (let task = 2; task < 8; task++) {
      await clock.advance(10_000);
      await addTask(`web.${task}`, "web");
      assert.equal(shown(), "ready");
    }
    await endLeadership();
    await change("web", status(UpdateStatusState.COMPLETED));
    assert.equal(shown(), "ready,a test request");
    await lead();
    assert.equal(shown(), "failing,site-wrong-protocol");
  });

  it("name a silent address, and do not let the next deployment wait for it", async () => {
    [addresses, strangers] = [["10.0.0.1", "10.0.0.2"], { "10.0.0.2": undefined }];
    await lead();
    assert.equal(site().State, "warning");
    assert.match(site().Problem!.Text, /10.0.0.2, where port 443 does not answer/);
    assert.deepEqual(site().Problem!.SilentAddresses, ["10.0.0.2"]);
    requests = [];
    await change("web", { specVersion: { index: 99 } });
    await clock.advance(1);
    assert.deepEqual([...new Set(requests.map(({ address }) => address))], ["10.0.0.1"]);
    assert.equal(site().WaitsFor, undefined);
  });

  it("name a foreign server, send it only their fixed request, and keep nothing of its answer", async () => {
    [addresses, strangers] = [["10.9.9.9"], { "10.9.9.9": { ...OK, text: "private" } }];
    await lead();
    assert.equal(shown(), "warning,site-dns-wrong");
    assert.match(site().Problem!.Text, /10.9.9.9, where another server answers/);
    const sent = requests.filter(({ address }) => address === "10.9.9.9");
    assert.deepEqual(
      sent.map(({ url }) => url.pathname.startsWith(PROOF_PATH)),
      [true, true],
    );
    assert.doesNotMatch(JSON.stringify(store.view.siteCertificate.get(NAME)), /private/);
  });

  it("do not take a wrong answer of the swarm's own node for another server, or for a fault of DNS", async () => {
    [addresses, strangers] = [["10.0.0.1"], { "10.0.0.1": { ...OK, status: 404 } }];
    await lead();
    assert.equal(shown(), "warning,site-port-closed");
    assert.doesNotMatch(site().Problem!.Text, /another server/);
  });

  it("do not take a server that redirects to itself for a login", async () => {
    const headers = { location: "" };
    addresses = ["10.9.9.9"];
    strangers = {
      get "10.9.9.9"() {
        headers.location = requests.at(-1)!.url.href;
        return { ...OK, status: 301, headers };
      },
    };
    await lead();
    assert.equal(shown(), "warning,site-dns-wrong");
  });

  it("do not take a refusal for a login if TLS ends in front, where no challenge proves the name", async () => {
    const { spec } = store.view.service.get("web")!;
    await change("web", { spec: { ...spec!, https: { ...spec!.https!, leavesTls: true } } });
    const [host] = hostsOf(store.view, proxyOf(store.view)!);
    await setProxy({
      spec: make("ProxySpec", { trustedProxies: ["10.9.0.0/16"] }),
      status: make("ProxyStatus", { served: { [NAME]: host!.digest } }),
    });
    [addresses, strangers] = [["10.9.9.9"], { "10.9.9.9": { ...OK, status: 403 } }];
    await lead();
    assert.equal(shown(), "warning,site-front-failing");
  });

  it("only warn while no address has ever answered, and report an outage once one has, also under a new leader", async () => {
    await setProxy({ spec: make("ProxySpec", { trustedProxies: ["10.9.0.0/16"] }) });
    [addresses, strangers] = [["10.9.9.9"], { "10.9.9.9": undefined }];
    await lead();
    assert.equal(shown(), "warning,site-front-failing");
    assert.match(site().Problem!.Text, /unless only the managers cannot reach/);
    assert.doesNotMatch(site().Problem!.Next, /point the name/);
    strangers = {};
    await clock.advance(15_000);
    assert.equal(shown(), "ready");
    await endLeadership();
    strangers = { "10.9.9.9": undefined };
    await change("web", { specVersion: { index: 99 } });
    await lead();
    assert.equal(shown(), "failing,site-front-failing");
    await clock.advance(30 * MINUTE_MS);
    assert.equal(shown(), "failing,site-front-failing");
    await setProxy({ spec: make("ProxySpec", { skipsDnsCheck: true }), setAtMs: 1 });
    await clock.advance(1);
    assert.equal(shown(), "ready");
  });

  it("call silence an outage only after an answer to this manager or to one that is down, and with a name server", async () => {
    const later = async () => (await clock.advance(30 * MINUTE_MS), site().State);
    addresses = ["10.9.9.9"];
    await lead();
    addresses = undefined;
    assert.equal(await later(), "warning");
    addresses = [];
    assert.equal(await later(), "failing");
    await endLeadership();
    await store.update((tx) =>
      tx.create("node", { ...aNode("first"), status: tx.view.node.get("n")!.status }),
    );
    addresses = ["10.9.9.9"];
    await lead("first");
    assert.equal(await later(), "ready");
    await endLeadership();
    addresses = [];
    await lead();
    assert.equal(await later(), "warning");
    await store.update((tx) =>
      tx.update("node", {
        ...tx.view.node.get("first")!,
        status: make("NodeStatus", { state: NodeState.DOWN }),
      }),
    );
    assert.equal(await later(), "failing");
    await store.update((tx) => tx.remove("node", tx.view.node.get("first")!));
    assert.equal(await later(), "warning");
    assert.match(site().Problem!.Text, /unless only the managers cannot reach/);
  });

  it("warn if the page to which a site redirects does not answer", async () => {
    page = ({ url }) => (url.pathname === "/" ? redirect("/login") : undefined);
    await lead();
    await clock.advance(5_000);
    assert.equal(shown(), "pending,a test request", "its service may just have started");
    await clock.advance(30 * MINUTE_MS);
    assert.equal(shown(), "warning,site-redirect-late");
  });

  async function setOptions(options: object): Promise<void> {
    const { spec } = store.view.service.get("web")!;
    await change("web", { spec: { ...spec!, https: { ...spec!.https!, ...options } } });
    const hosts = hostsOf(store.view, proxyOf(store.view)!);
    const served = Object.fromEntries(hosts.map(({ name, digest }) => [name, digest]));
    await setProxy({ status: make("ProxyStatus", { served }) });
  }

  it("have the proxy check a protected service, and give its key to no address from DNS", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    addresses = ["10.9.9.9"];
    page = ({ url }) => (url.pathname === CHECK_PATH ? FAILED : { ...OK, status: 403 });
    await lead();
    assert.equal(shown(), "failing,site-wrong-protocol");
    const keyed = requests.filter(({ headers }) => headers?.[CHECK_HEADER]);
    assert.deepEqual([...new Set(keyed.map(({ address }) => address))], ["10.0.0.1"]);
  });

  it("do not take a router or a gateway for a balancer that hides the visitors", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    addresses = ["198.51.100.1"];
    let peer = "";
    page = ({ url }) => {
      const kind = url.pathname === CHECK_PATH ? "answered" : "refused";
      return { ...OK, headers: { "skep-proxy": kind, "skep-peer": peer }, localPort: 40_000 };
    };
    await lead();
    const states = [];
    for (peer of ["10.0.0.254 40000", "198.51.100.1 40000", "203.0.113.9 1", "198.51.100.1 1"]) {
      await clock.advance(30 * MINUTE_MS);
      states.push(shown());
    }
    assert.deepEqual(states, ["ready", "ready", "ready", "warning,site-visitors-unknown"]);
  });

  it("report a site as failing if a trusted balancer names no visitor", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    addresses = ["198.51.100.1"];
    page = ({ url }) => {
      const kind = url.pathname === CHECK_PATH ? "answered" : "hidden";
      const headers = { "skep-proxy": kind, "skep-peer": "10.0.0.254 1" };
      return { ...OK, headers, localPort: 40_000 };
    };
    await lead();
    assert.equal(shown(), "failing,site-visitors-unknown");
  });

  it("find a balancer that the ranges admit, although the application answers with an error", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    page = ({ url }) =>
      url.pathname === CHECK_PATH
        ? { ...OK, headers: { "skep-proxy": "answered" } }
        : { ...OK, status: 503, headers: { "skep-untrusted": "true" } };
    await lead();
    assert.equal(shown(), "warning,site-visitors-unknown");
  });

  it("warn of ranges behind a CDN that keeps the leader out, until a proxy is trusted", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    [addresses, strangers] = [["10.9.9.9"], { "10.9.9.9": { ...OK, status: 403 } }];
    page = () => ({ ...OK, headers: { "skep-proxy": "answered" } });
    await lead();
    assert.equal(shown(), "warning,site-visitors-unknown");
    await setProxy({ spec: make("ProxySpec", { trustedProxies: ["10.9.0.0/16"] }) });
    await clock.advance(MINUTE_MS);
    assert.equal(shown(), "ready");
  });

  it("find a loop behind a balancer that the ranges admit", async () => {
    await setOptions({ allow: ["192.0.2.0/24"] });
    const headers = { location: "/", "skep-untrusted": "true" };
    page = () => ({ ...OK, status: 302, headers });
    await lead();
    assert.equal(shown(), "failing,site-redirect-loop");
  });

  it("do not make a site ready whose range lies within the trusted proxies'", async () => {
    await setProxy({ spec: make("ProxySpec", { trustedProxies: ["192.168.0.0/16"] }) });
    await setOptions({ allow: ["192.0.0.0/8"] });
    page = () => ({ ...OK, headers: { "skep-proxy": "answered" } });
    await lead();
    assert.equal(shown(), "ready");
    await setOptions({ allow: ["192.0.2.0/24", "192.168.1.0/24"] });
    await clock.advance(MINUTE_MS);
    assert.equal(shown(), "warning,site-range-unusable");
    assert.match(site().Problem!.Text, /192.168.1.0\/24 admits nobody, because 192.168.0.0\/16/);
  });

  it("call a wildcard at a node, with a name that it covers", async () => {
    await setProxy({ spec: make("ProxySpec", { trustedProxies: ["10.9.0.0/16"] }) });
    await store.update((tx) => tx.create("service", siteService("own", "skep-check.example.com")));
    await setOptions({ sites: [{ name: "*.example.com", path: "", port: 80 }], leavesTls: true });
    [addresses, page] = [[], () => FAILED];
    await lead();
    assert.equal(shown(), "failing,site-wrong-protocol");
    assert.deepEqual(
      [...new Set(requests.map(({ url, address }) => `${url.hostname} ${address}`))],
      ["skep-check-2.example.com 10.0.0.1"],
    );
  });

  it("report a redirect to a site that is down, and judge it anew as soon as that has a task", async () => {
    await store.update((tx) => tx.create("service", siteService("login", "login.test")));
    let target: WebReply = { ...OK, status: 503, headers: { "skep-proxy": "down" } };
    page = ({ url }) => (url.hostname === NAME ? redirect("https://login.test/") : target);
    await lead();
    await clock.advance(11_000);
    assert.equal(shown(), "failing,site-redirect-broken");
    assert.match(site().Problem!.Text, /to a page of login.test/);
    await endLeadership();
    await addTask("login.1", "login");
    assert.equal(shown(), "pending,a test request");
    target = { ...target, headers: { "skep-proxy": "maintenance" } };
    await lead();
    assert.equal(shown(), "ready");
  });

  it("leave a service alone that was stopped on purpose, whose site names the command that starts it", async () => {
    await store.update((tx) => tx.remove("task", tx.view.task.get("web.1")!));
    await lead();
    assert.deepEqual([shown(), site().Stopped], ["down,a ready task", undefined]);
    const spec = store.view.service.get("web")!.spec!;
    const atZero = { ...spec, mode: "replicated", replicated: make("ReplicatedMode") } as const;
    await change("web", { spec: atZero });
    assert.deepEqual([shown(), site().Stopped?.Next], ["down", "swarm service scale web=1"]);
    await change("web", { spec: { ...spec, stopped: true } });
    assert.deepEqual([shown(), site().Stopped?.Next, requests], ["down", "swarm start web", []]);
  });

  it("only warn of a page that is slow", async () => {
    page = () => undefined;
    await lead();
    await clock.advance(30_000);
    assert.equal(shown(), "warning,site-unanswered");
  });

  it("know a site without options by a digest that never changes", () => {
    const [host] = hostsOf(store.view, proxyOf(store.view)!);
    assert.equal(host!.digest, "59abaed14af35c84");
  });

  for (const target of ["https://elsewhere.test/", `https://${NAME}:2377/`, "https://blue.test/"])
    it(`follow no redirect to ${target}, which is no site of the same owner`, async () => {
      const annotations = { name: "blue", labels: { "skep.team": "blue" } };
      await store.update((tx) =>
        tx.create("service", siteService("blue", "blue.test", { annotations })),
      );
      page = () => redirect(target);
      await lead();
      assert.deepEqual([shown(), requests.length], ["ready", 2]);
    });

  it("find a loop between two names", async () => {
    await store.update((tx) => tx.create("service", siteService("www", "www.test")));
    page = ({ url }) => redirect(url.hostname === NAME ? "https://www.test/" : `https://${NAME}/`);
    await lead();
    assert.equal(shown(), "failing,site-redirect-loop");
  });

  it("try the usual port too if the proxy has another", async () => {
    await setProxy({ spec: make("ProxySpec", { httpsPort: 8443 }) });
    closedPort = 8443;
    await lead();
    assert.deepEqual([shown(), requests.map(({ port }) => port)], ["ready", [8443, 443, 443]]);
  });

  it("go to a node's published port if DNS is skipped, or a login stands in front", async () => {
    page = () => FAILED;
    [addresses, strangers] = [["10.9.9.9"], { "10.9.9.9": redirect("https://login.test/") }];
    await lead();
    assert.equal(shown(), "failing,site-wrong-protocol");
    requests = [];
    await setProxy({
      spec: make("ProxySpec", { skipsDnsCheck: true, httpsPort: 8443 }),
      setAtMs: 1,
    });
    await clock.advance(1);
    assert.deepEqual(
      requests.map(({ address, port }) => `${address}:${port}`),
      ["10.0.0.1:8443", "10.0.0.1:8443"],
    );
    assert.equal(shown(), "failing,site-wrong-protocol");
  });
});
