import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { splitWords } from "../../../lib/words.ts";
import { runSwarm } from "../../cli/harness.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { IMAGE, useEngine } from "../engine.ts";

const COMMON = `image: "${IMAGE}", command: sleep 900, stop_grace_period: 0s, networks: [bridge], restart: always,
    deploy: { update_config: { monitor: 1ms } }`;
const FILE = `services:
  app: { ${COMMON}, volumes: ["./users.json:/users.json"] }
  web: { ${COMMON}, volumes: ["./web.conf:/web.conf"] }
networks: { bridge: { external: true } }
`;

// The volumes of files are in the nodes' state directories, so both nodes can use one engine.
describe("the mounted files of a project, on two nodes", function () {
  this.timeout(180_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  const files: Record<string, string> = {};
  const at = (name: string): string => join(engine().dir, "shop", name);
  let volume = "";

  function write(name: string, content: string): void {
    fs.mkdirSync(at(""), { recursive: true });
    fs.writeFileSync(at(name), content);
    files[at(name)] = content;
  }
  async function swarm(line: string, expected = 0): Promise<string> {
    const env = { SWARM_HOST: `unix://${cluster.node("m1").socket}` };
    const { status, out, err } = await runSwarm(splitWords(line), undefined, { env, files });
    assert.equal(status, expected, `${line}\n${out}${err}`);
    return expected === 0 ? out.trim() : err;
  }
  const up = (flags = "", expected = 0): Promise<string> =>
    swarm(`up -d --resolve-image never -f ${at("compose.yaml")} ${flags}`, expected);
  const users = (): Promise<string> => swarm("service exec shop_app cat /users.json");
  const setUsers = (text: string): Promise<string> =>
    swarm(`service exec shop_app sh -c 'echo ${text} >/users.json'`);
  const runsOn = (service: string, node: string): Promise<unknown> =>
    until(`${service} runs on ${node}`, async () => {
      const format = "--filter desired-state=running --format '{{.Node}} {{.CurrentState}}'";
      const shown = await swarm(`service ps ${format} ${service}`);
      return new RegExp(`^${node} Running.*$`).test(shown) || undefined;
    });

  before(async () => {
    const flags = ["--runtime", "docker", "--docker-host", engine().host, "--prefer-local-images"];
    await cluster.init(await cluster.add("m1", flags));
    await cluster.join(await cluster.add("w1", flags), "Worker");
    await cluster.allReady(1);
    write("compose.yaml", FILE);
    write("users.json", "deployed");
    write("web.conf", "one");
    await swarm("node update --availability pause m1");
    await up();
    await swarm("node update --availability active m1");
  });
  after(() => cluster.remove());

  it("makes a volume only of the file that a task has changed", async () => {
    await setUsers("written");
    volume = await until("it is listed", async () => (await swarm("volume ls -q")) || undefined);
    assert.match(volume, /^shop_users-json-\w+\.skep-file$/);
  });

  it("deploys an edit of the unchanged file, and asks about the changed one", async () => {
    write("users.json", "edited");
    write("web.conf", "two");
    assert.ok((await up("", 1)).includes(`--data ${volume}=keep`));
    await swarm("node update --availability pause m1");
    await up("--data keep");
    await swarm("node update --availability active m1");
    assert.equal(await swarm("service exec shop_web cat /web.conf"), "two");
    assert.equal(await users(), "written");
  });

  it("moves the changed file in a drain with data", async () => {
    await swarm("node drain --with-data w1");
    await runsOn("shop_app", "m1");
    await runsOn("shop_web", "m1");
    assert.equal(await users(), "written");
    await swarm("node update --availability active w1");
  });

  it("backs it up and restores it", async () => {
    await swarm("backup create shop_app");
    await setUsers("damaged");
    await swarm("backup restore shop_app");
    await runsOn("shop_app", "m1");
    assert.equal(await users(), "written");
  });

  it("finds it again after down, and replaces it only when told to", async () => {
    await swarm(`down -f ${at("compose.yaml")}`);
    await up();
    assert.equal(await users(), "written");
    await up(`--data ${volume}=leave`);
    assert.equal(await users(), "edited");
  });
});
