import assert from "node:assert/strict";
import { withShortNames } from "../../cli/compose/short-hints.ts";
import { stackOrProject } from "../../cli/short-names.ts";
import { invalid } from "../../lib/errors.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { contextOf, runSwarm, words } from "./harness.ts";

const FILE = `name: shop
services:
  web: { image: "web:1" }
  cache: { image: "cache:1" }
  agent: { image: "agent:1", network_mode: "service:web" }
`;

describe("short names in the folder of a project", function () {
  this.timeout(30_000);
  let rig: ComposeRig;

  before(async () => {
    rig = await openComposeRig();
    rig.write(rig.file, FILE);
    await rig.deploy();
    await rig.swarm("service create -d --no-resolve-image --name cache own:1");
  });
  after(() => rig.close());

  const swarm = (line: string, files: Record<string, string> = { "../compose.yaml": FILE }) =>
    runSwarm(words(line), undefined, {
      env: { SWARM_HOST: rig.cluster.server.addresses[0]! },
      files,
    });

  for (const line of [
    "ps web",
    "service inspect web",
    "task inspect -f {{.ServiceID}} web.1",
    "stack services -q",
    "stack ps",
  ])
    it(`are taken by swarm ${line}`, async () => {
      const { status, out, err } = await swarm(line);
      const { out: id } = await swarm("service inspect -f {{.ID}} shop_web");
      assert.deepEqual([status, err], [0, ""]);
      assert.match(out, new RegExp(`shop_web|${id.slice(0, 12)}`));
    });

  it("are named by a command that changes something", async () => {
    const { err } = await swarm("service scale -d web=2");
    assert.match(err, /^web is shop_web, of the project in this folder\n/);
    assert.equal(
      (await swarm("service inspect -f {{.Spec.Mode.Replicated.Replicas}} web")).out,
      "2\n",
    );
  });

  it("give way to a service of that name, and to the beginning of an ID", async () => {
    assert.equal((await swarm("service inspect -f {{.Spec.Name}} cache")).out, "cache\n");
    const prefix = (await swarm("service inspect -f {{.ID}} cache")).out.slice(0, 8);
    const files = { "compose.yaml": `${FILE}  "${prefix}": { image: a }` };
    const { out, err } = await swarm(`service inspect -f {{.Spec.Name}} ${prefix}`, files);
    assert.equal(out, "cache\n");
    assert.match(err, /is taken as the ID/);
  });

  it("do not let a sidecar stand for its whole service", async () => {
    const { status, err } = await swarm("service rm agent");
    assert.equal(status, 1);
    assert.match(err, /^agent is a sidecar of shop_web\n/);
  });

  it("are not there if the file is broken, which disturbs nothing else", async () => {
    const files = { "compose.yaml": "services: [" };
    assert.equal((await swarm("ps shop_web", files)).status, 0);
    assert.match((await swarm("ps web", files)).err, /^swarm: no such service: web/);
  });

  it("make a bare swarm logs show the project", async () => {
    const asked: string[] = [];
    rig.cluster.logs = {
      async *subscribeLogs({ selector }) {
        asked.push(
          rig.cluster.store.view.service.get(selector!.serviceIds[0]!)!.spec!.annotations!.name,
        );
        yield* [];
      },
    };
    assert.equal((await swarm("logs --tail 5")).status, 0);
    assert.deepEqual(asked.toSorted(), ["shop_cache", "shop_web"]);
    assert.match((await swarm("logs", {})).err, /name a service or task/);
    assert.match((await swarm("stack ps", {})).err, /name the stack/);
  });

  it("give the reason if the Compose file cannot be read", async () => {
    const denied = invalid("cannot read compose.yaml: permission denied");
    const context = { ...contextOf(undefined), readFile: () => Promise.reject(denied) };
    await assert.rejects(stackOrProject(undefined, context), /permission denied/);
  });

  it("are used in hints, but not in the quoted output of a task", () => {
    const hint = "Full output: swarm service logs shop_web. Or: swarm service rollback other_web";
    assert.equal(
      withShortNames(hint, "shop", ["shop_web"]),
      "Full output: swarm logs web. Or: swarm service rollback other_web",
    );
    assert.equal(
      withShortNames("swarm backup create shop_web", "shop", ["shop_web"]),
      "swarm backup create web",
    );
    assert.equal(withShortNames(`  ${hint}`, "shop", ["shop_web"]), `  ${hint}`);
  });

  it("are completed for swarm compose", async () => {
    assert.equal((await swarm('__complete compose logs ""')).out, "web\ncache\nagent\n:4\n");
    assert.equal((await swarm("__complete up w")).out, "web\n:4\n");
  });
});
