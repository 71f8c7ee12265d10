import assert from "node:assert/strict";
import { send } from "../../../client/api.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { downHostsOf } from "../../../manager/sites/down-sites.ts";
import { runProxyUpdates } from "../../../manager/sites/proxy-updates.ts";
import { hostsOf, NAMES_MAX, proxyOf } from "../../../manager/sites/site-lookup.ts";
import { make } from "../../../proto/codec.ts";
import type { AccessInput, AccessOutput } from "../../../proto/generated.ts";
import { openProjectRig, type ProjectRig } from "../../cli/project-rig.ts";
import { serverCertificate } from "../../fakes/certificates.ts";
import { until } from "../../system/until.ts";

const NAME = "www.shop.test";
const WEB = "  web: { image: app:1 }";
const PROXYING = '"handler":"reverse_proxy"';

describe("the sites of a project that was taken down", function () {
  this.timeout(20_000);
  let rig: ProjectRig;
  beforeEach(async () => {
    rig = await openProjectRig();
    const certificate = make("SiteCertificate", { id: NAME, chain: "chain", expiresAtMs: 4e12 });
    await rig.cluster.store.update((tx) => tx.create("siteCertificate", certificate));
    await rig.up(WEB, `--https web=${NAME}:80`);
  });
  afterEach(() => rig.close());

  function down(nowMs = systemClock.now()): readonly string[] {
    const { view } = rig.cluster.store;
    return downHostsOf(view, hostsOf(view, proxyOf(view)!), nowMs).map(({ name }) => name);
  }
  async function createSecret(name: string): Promise<void> {
    const { chain, key } = await serverCertificate(name);
    const body = { Name: "own", Data: btoa(chain + key) };
    await send(rig.admin, "POST /secrets/create", { body });
  }

  it("stay on the proxies with their certificates, until those are forgotten", async () => {
    let last = "";
    async function* open(inputs: AsyncIterable<AccessInput>): AsyncIterable<AccessOutput> {
      let text = "";
      for await (const input of inputs) if (input.kind === "data") text += Buffer.from(input.data);
      last = text;
      yield { kind: "exit", exit: 0 };
    }
    const { store } = rig.cluster;
    const life = new AbortController();
    const tools = { clock: systemClock, log: silentLog, random: new SeededRandom("down") };
    const modules = { ...tools, store, nodeId: "", taskAccess: { open } };
    const running = runProxyUpdates(modules, life.signal).catch(() => {});
    try {
      await until("it is served", async () => last.includes(PROXYING) || undefined);
      await rig.swarm("stack rm shop");
      await until("it has no service", async () => !last.includes(PROXYING) || undefined);
      assert.ok(last.startsWith(`${NAME} `), "its certificate is kept");
      assert.ok(last.includes(`"host":["${NAME}"]`));
      await store.update((tx) => tx.remove("siteCertificate", tx.view.siteCertificate.get(NAME)!));
      await until("it is gone", async () => !last.includes(NAME) || undefined);
    } finally {
      life.abort();
      await running;
    }
  });

  it("count while other services of the project still run, but not if the site itself was removed", async () => {
    const both = `${WEB}\n  other: { image: other:1, command: work }`;
    await rig.up(both);
    await rig.swarm("service rm shop_web");
    assert.deepEqual(down(), [NAME]);
    await rig.up(both, "--https web=");
    assert.deepEqual(down(), []);
  });

  it("are the latest ones if there are too many", async () => {
    await rig.swarm("stack rm shop");
    const sites = Array.from({ length: NAMES_MAX }, (_, at) =>
      make("Site", { name: `x${at}.test` }),
    );
    const removed = [make("ServiceSpec", { https: make("Https", { sites, leavesTls: true }) })];
    await rig.cluster.store.update((tx) =>
      tx.create("stack", make("Stack", { id: "x", removed, removedVersions: { "": 1e9 } })),
    );
    assert.deepEqual([down().length, down().includes(NAME)], [NAMES_MAX, false]);
  });

  it("give way to a service with the name, or with a wildcard for it", async () => {
    await rig.swarm("stack rm shop");
    assert.deepEqual(down(), [NAME]);
    await rig.swarm(`service create -d --name new --https ${NAME}/api:80 app:1`);
    assert.deepEqual(down(), []);
    await rig.swarm("service rm new");
    assert.deepEqual(down(), [NAME]);
    await createSecret("*.shop.test");
    await rig.swarm(
      "service create -d --name all --https *.shop.test:80 --https-certificate own a",
    );
    assert.deepEqual(down(), []);
  });

  it("keep a user's certificate only while it is valid, and its secret exists", async () => {
    await createSecret("own.test");
    await rig.up(WEB, "--https web=own.test:80 --https-option web.certificate=own");
    await rig.swarm("stack rm shop");
    assert.deepEqual(down(), ["own.test"]);
    assert.deepEqual(down(systemClock.now() + 2 * 86_400_000), []);
    await rig.swarm("secret rm own");
    assert.deepEqual(down(), []);
  });
});
