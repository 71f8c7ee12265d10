import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { readContext } from "../../cli/contexts/saved-context.ts";
import type { Context } from "../../cli/context.ts";
import { send, type Api, type Call } from "../../client/api.ts";
import { planDrain } from "../../client/calls/move-plans.ts";
import { readNodeData } from "../../client/calls/node-data.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { isReplacedName } from "../../contract/local-volume.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS, OWN_ADDRESS_FLAGS } from "../fakes/loopback.ts";
import { skipWhere } from "../skip-where.ts";
import { until } from "../system/until.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, words, type World } from "./harness.ts";

describe("swarm node retire, with real swarmds", () => {
  const { signal } = new AbortController();
  const running = new Map<string, Swarmd>();
  let root = "";
  /** The manager that the commands go to. */
  let manager = "m1";
  const hostOf = (name: string): string => `unix://${root}/${name}/swarm.sock`;
  const apiOf = (name: string): Promise<Api> => openApi(parseEndpoint(hostOf(name)), signal);
  const volume = (node: string, name: string): string =>
    path.join(root, node, "runtime/processes/volumes", name, "_data");

  /** In place of SSH: only the name m2 leads to a machine. */
  const connect: Context["connect"] = async (endpoint, inner) => {
    if (endpoint.kind === "unix" && endpoint.path.startsWith(root)) return openApi(endpoint, inner);
    if (endpoint.url === "ssh://m2") return { ...(await apiOf("m2")), endpoint };
    throw new SwarmError("unavailable", `cannot reach ${endpoint.url}`);
  };

  /** Runs `before` ahead of each request. */
  const watching = (before: (call: Call) => unknown): World => ({
    connect: async (endpoint, inner) => {
      const api = await connect(endpoint, inner);
      return { ...api, request: async (call) => (await before(call), api.request(call)) };
    },
  });

  async function swarm(line: string, expected = 0, world: World = {}): Promise<string> {
    const own = { env: { SWARM_HOST: hostOf(manager) }, configDir: `${root}/config`, connect };
    const { status, out, err } = await runSwarm(words(line), undefined, { ...own, ...world });
    assert.equal(status, expected, `${line}\n${out}${err}`);
    return out + err;
  }
  const nodes = async (): Promise<string> =>
    (await send(await apiOf(manager), "GET /nodes"))
      .map(({ Description, Spec }) => `${Description.Hostname} ${Spec.Role} ${Spec.Availability}`)
      .toSorted()
      .join(", ");

  async function start(hostname: string): Promise<void> {
    const swarmd = await openLocalSwarmd(`${root}/${hostname}`, { hostname }, { seed: hostname });
    running.set(hostname, swarmd);
    await swarmd.node.resume(signal);
  }
  async function join(name: string, role: "Manager" | "Worker"): Promise<void> {
    await start(name);
    const api = await apiOf(manager);
    const token = (await send(api, "GET /swarm")).JoinTokens?.[role];
    const addr = (await send(api, "GET /nodes/:id", { id: manager })).ManagerStatus?.Addr;
    const body = { ...AT_OWN_ADDRESS, RemoteAddrs: [addr ?? ""], JoinToken: token };
    await send(await apiOf(name), "POST /swarm/join", { body }).catch((error: unknown) => {
      // On a busy machine the call times out before the node has joined.
      assert.match(messageOf(error), /continue in the background/);
    });
    await until(`${name} is ready`, async () => {
      const { Status, ManagerStatus } = await send(api, "GET /nodes/:id", { id: name });
      return (
        Status.State === "ready" &&
        (role === "Worker" || ManagerStatus?.Reachability === "reachable")
      );
    });
  }
  const homeOf = (service: string): Promise<string> =>
    until(`${service} runs`, async () => {
      const api = await apiOf(manager);
      const tasks = await send(api, "GET /tasks", { query: { filters: { service: [service] } } });
      const id = tasks.find(({ Status }) => Status.State === "running")?.NodeID;
      return id && (await send(api, "GET /nodes/:id", { id })).Description.Hostname;
    });
  /** A service that sleeps. With `isFilled`, it has a volume of its name with a file. */
  async function create(Name: string, Constraints: string[] = [], isFilled = true): Promise<void> {
    const Mounts = isFilled ? [{ Type: "volume", Source: Name, Target: `${root}/mnt` }] : [];
    const ContainerSpec = { Image: "process", Command: ["sleep", "3600"], Mounts };
    const Labels = { "skep.runtime": "process", ...(isFilled && { "skep.volume": "sticky" }) };
    const body = { Name, Labels, TaskTemplate: { ContainerSpec, Placement: { Constraints } } };
    await send(await apiOf(manager), "POST /services/create", { body });
    const home = await homeOf(Name);
    if (isFilled) fs.writeFileSync(`${volume(home, Name)}/rows`, `rows of ${Name}`);
  }
  /** Leaves a volume with a file on the node that no service uses. */
  async function strand(name: string, node: string): Promise<void> {
    await create(name, [`node.hostname==${node}`]);
    await swarm(`service rm ${name}`);
    await until(`${name} has stopped`, async () =>
      (await swarm(`node retire --plan ${node}`, 1)).includes(
        `${name} has data that belongs to no`,
      ),
    );
  }
  /** Leaves a directory on the node that a removed service has written to. */
  async function bindOn(node: string, Source: string): Promise<void> {
    const Mounts = [{ Type: "bind", Source, Target: `${root}/mnt` }];
    const ContainerSpec = { Image: "process", Command: ["sleep", "3600"], Mounts };
    const Placement = { Constraints: [`node.hostname==${node}`] };
    const Labels = { "skep.runtime": "process", "skep.data": `${root}/mnt` };
    const body = { Name: "binds", Labels, TaskTemplate: { ContainerSpec, Placement } };
    const api = await apiOf(manager);
    await send(api, "POST /services/create", { body });
    await until(`${Source} is recorded`, async () =>
      (await planDrain(api, node, false)).Directories?.includes(Source),
    );
    await swarm("service rm binds");
    await until("it has stopped", async () => !(await swarm(`node ps ${node}`)).includes("binds"));
  }

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-retire-"));
    fs.mkdirSync(`${root}/mnt`);
    await start("m1");
    await swarm(`init ${OWN_ADDRESS_FLAGS.join(" ")}`);
    await create("db");
  });

  after(async () => {
    // Leaving ends the tasks, which would outlive their swarmd.
    for (const [name, swarmd] of running) {
      await swarm(`-H ${hostOf(name)} leave --force`);
      await swarmd.stop();
    }
    if (root) fs.rmSync(root, { recursive: true });
  });

  it("lists all that stands in the way at once, and changes nothing", async () => {
    await create("pinned", ["node.hostname==m1"], false);
    await strand("old", "m1");
    const text = await swarm("node retire --yes m1", 1);
    assert.match(text, /m1 is the last manager\n +Next: .*swarm node add --role manager/);
    assert.match(text, /volume db of db\.1 cannot be moved: the swarm has no other node/);
    assert.match(text, /volume old .*\n.*--leave-data/);
    assert.match(text, /1 replica of pinned .*\n.*--force/);
    assert.match(
      await swarm("node retire --yes --force --leave-data m1", 1),
      /In the way:[^]*db\.1/,
    );
    assert.equal(await nodes(), "m1 manager active");
  });

  it("does not begin if it could not finish through another manager", async () => {
    await join("m2", "Manager");
    const text = await swarm("node retire --yes --force --leave-data --ssh m2=m9 m1", 1);
    assertMentions(text, "ssh://m9", "(m2)", " -H");
    assert.match(await swarm("node retire --plan --ssh-user bob m1", 1), /reach ssh:\/\/bob@127\./);
    assert.equal(await homeOf("db"), "m1");
  });

  const RETIRE = "node retire --force --leave-data --ssh m2=m2 m1";

  it("only plans with --plan, and needs a confirmation", async () => {
    const text = await swarm(`${RETIRE} --plan`);
    assert.match(text, /move db\.1 with db[^]*drain m1[^]*demote m1[^]*Given up:[^]*volume old/);
    assert.match(await swarm(RETIRE, 1), /add --yes/);
    await swarm(RETIRE, 1, { answer: "n", terminal: { isInputTTY: true } });
    assert.equal(await nodes(), "m1 manager active, m2 manager active");
    assert.equal(await homeOf("db"), "m1");
  });

  it("retires the leader that its context leads to, although it is interrupted after each step", async () => {
    await swarm(`context create prod -H ${hostOf("m1")}`);
    const cutAt = async (isCut: (call: Call) => boolean): Promise<void> => {
      const world = watching((call) => {
        if (isCut(call)) throw new SwarmError("failed-precondition", "cut off");
      });
      const text = await swarm(`--context prod ${RETIRE} --yes`, 1, world);
      assertMentions(text, "swarm node activate", "cut off");
    };
    const writes = (value: string) => (call: Call) =>
      JSON.stringify(call.body ?? "").includes(value);
    manager = "m2";
    await cutAt(writes('"drain"'));
    assert.equal(readContext(`${root}/config`, "prod").host, "ssh://m2");
    assert.equal(await homeOf("db"), "m2");
    await cutAt(writes('"worker"'));
    assert.equal(await nodes(), "m1 manager drain, m2 manager active");
    await cutAt(({ method }) => method === "DELETE");
    assert.equal(await nodes(), "m1 worker drain, m2 manager active");
    assert.match(await swarm("node retire --yes m1", 1), /volume old has data/);
    assert.match(await swarm(`--context prod ${RETIRE} --yes`), /m1 is retired[^]*"swarm leave"/);
    assert.equal(await nodes(), "m2 manager active");
    assert.match(await swarm("node retire --yes m1", 1), /If it is retired already/);
    await swarm(`-H ${hostOf("m1")} leave`);
    await running.get("m1")?.stop();
    running.delete("m1");
    for (const [node, name] of [
      ["m2", "db"],
      ["m1", "old"],
    ] as const)
      assert.equal(fs.readFileSync(`${volume(node, name)}/rows`, "utf8"), `rows of ${name}`);
  });

  it("does not remove a node with data that the plan did not show, even with --leave-data", async () => {
    await join("w1", "Worker");
    await create("late", ["node.hostname==w1"]);
    fs.rmSync(`${volume("w1", "late")}/rows`);
    await swarm("service rm late");
    await until("late has stopped", async () => !(await swarm("node ps w1")).includes("Running"));
    const world = watching(({ body }) => {
      if (JSON.stringify(body ?? "").includes('"drain"'))
        fs.writeFileSync(`${volume("w1", "late")}/rows`, "new");
    });
    const text = await swarm("node retire --yes --leave-data w1", 1, world);
    assert.match(text, /w1 was not removed, because the plan did not have this:\n.*volume late/);
    assert.equal(await nodes(), "m2 manager active, w1 worker drain");
  });

  it("names the data from before a restore, until it is saved and deleted as advised", async () => {
    await join("w3", "Worker");
    await create("notes", ["node.hostname==w3"]);
    const file = `${root}/notes.tar`;
    await swarm(`backup volume save notes ${file}`);
    fs.writeFileSync(`${volume("w3", "notes")}/later`, "only here");
    const files = { [file]: fs.readFileSync(file) };
    await swarm(`backup volume restore --stop --overwrite notes ${file}`, 0, { files });
    await swarm("service update --detach --constraint-rm node.hostname==w3 notes");
    const text = await swarm("node retire --yes w3", 1);
    const [, save = "", remove = ""] =
      /notes\.skep-replaced-\S+ has the only copy.*\n.*"swarm (.*) FILE".*"swarm (.*)"/.exec(
        text,
      ) ?? assert.fail(text);
    const { copies } = await readNodeData(await apiOf(manager), "w3");
    assert.equal(copies.filter(({ Name }) => isReplacedName(Name)).length, 1);
    await swarm(`${save} ${root}/before.tar`);
    assert.ok(fs.readFileSync(`${root}/before.tar`).includes("only here"));
    await swarm(remove);
    assert.doesNotMatch(await swarm("node retire --plan w3"), /skep-replaced/);
  });

  it("names the old copy of a moved volume while the node with the new one is away", async () => {
    await until("notes runs", async () => /Running +Running/.test(await swarm("service ps notes")));
    await join("w4", "Worker");
    await swarm("service move notes.1 --to w4");
    assert.doesNotMatch(await swarm("node retire --plan w3"), /notes/);
    await running.get("w4")?.stop();
    await until("w4 is away", async () => !/w4 +Ready/.test(await swarm("node ls")));
    assert.match(await swarm("node retire --yes w3", 1), /volume notes is superseded, but/);
    await running.get("w3")?.stop();
    await until("w3 is away", async () => !/w3 +Ready/.test(await swarm("node ls")));
    assert.match(
      await swarm("node retire --yes --gone w3", 1),
      /notes \(superseded\): a service may need it\n.*start the machine/,
    );
    await start("w3");
    await until("w3 is back", async () => /w3 +Ready/.test(await swarm("node ls")));
    await start("w4");
    await until("w4 is back", async () => /w4 +Ready/.test(await swarm("node ls")));
    for (const name of ["w3", "w4"]) await swarm(`node retire --yes ${name}`);
    assert.equal(fs.readFileSync(`${volume("m2", "notes")}/rows`, "utf8"), "rows of notes");
  });

  it("moves a volume that is named after its node, and does not stop at the old copy", async () => {
    await join("w5", "Worker");
    const Mounts = [{ Type: "volume", Source: "own-{{.Node.Hostname}}", Target: `${root}/mnt` }];
    const ContainerSpec = { Image: "process", Command: ["sleep", "3600"], Mounts };
    const Placement = { Constraints: ["node.hostname==w5"] };
    const Labels = { "skep.runtime": "process", "skep.volume": "sticky" };
    const body = { Name: "own", Labels, TaskTemplate: { ContainerSpec, Placement } };
    await send(await apiOf(manager), "POST /services/create", { body });
    fs.writeFileSync(`${volume(await homeOf("own"), "own-w5")}/rows`, "rows of own");
    await swarm("service update --detach --constraint-rm node.hostname==w5 own");
    await swarm("node retire --yes w5");
    assert.equal(fs.readFileSync(`${volume("m2", "own-m2")}/rows`, "utf8"), "rows of own");
  });

  it("names the directory of a removed service, until another node's is chosen", async () => {
    await join("w2", "Worker");
    const Source = `${root}/rows`;
    fs.mkdirSync(Source);
    await bindOn("w2", Source);
    const text = await swarm("node retire --yes w2", 1);
    assert.ok(text.includes(`the directory ${Source} may have the data`), text);
    const [, advice = ""] = /run: swarm (volume choose .*NODE)/.exec(text) ?? [];
    fs.writeFileSync(`${Source}/copied`, "rows");
    await swarm(advice.replace("NODE", "m2"));
    assert.doesNotMatch(await swarm("node retire --plan w2"), /directory/);
    await bindOn("w2", `${root}/mnt`);
    await running.get("w2")?.stop();
    running.delete("w2");
    await until("w2 is away", async () => !/w2 +Ready/.test(await swarm("node ls")));
    assert.match(await swarm("node retire --yes --gone w2", 1), /\/mnt cannot be copied/);
    await swarm("node retire --yes --gone --leave-data w2");
  });

  it("removes a node that is down only with --gone, and its data only with --leave-data", async () => {
    await running.get("w1")?.stop();
    running.delete("w1");
    await until("w1 is away", async () => !/w1 +Ready/.test(await swarm("node ls")));
    assert.match(await swarm("node retire --yes --leave-data w1", 1), /Or add --gone/);
    assert.match(
      await swarm("node retire --yes --gone w1", 1),
      /late .*no service needs it\n.*start the machine. Or add --leave-data/,
    );
    await swarm("node retire --yes --gone --leave-data w1");
    assert.equal(await nodes(), "m2 manager active");
  });

  it("does not remove a node whose data arrives after the last check", async () => {
    await join("w8", "Worker");
    let arrived: Promise<unknown> | undefined;
    const arrive = async (): Promise<void> => {
      await swarm("node update --availability active w8");
      await create("last", ["node.hostname==w8"]);
      await swarm("volume ls");
    };
    const world = watching(({ method }) => method === "DELETE" && (arrived ??= arrive()));
    assert.match(await swarm("node retire --yes w8", 1, world), /w8 was not removed.*\n.*last/);
    assert.equal(await nodes(), "m2 manager active, w8 worker active");
    await swarm("service rm last");
    await swarm("node rm --force w8");
  });

  it("is like node rm, which stops at data that arrives after its question, or else names that data", async () => {
    await join("w9", "Worker");
    const arriving = (name: string): World => {
      let created: Promise<unknown> | undefined;
      const arrive = async (): Promise<void> => {
        await create(name, ["node.hostname==w9"]);
        await swarm("volume ls");
      };
      return watching(({ method }) => method === "DELETE" && (created ??= arrive()));
    };
    await create("shown", ["node.hostname==w9"]);
    const asked = { ...arriving("second"), answer: "y", terminal: { isInputTTY: true } };
    assert.match(
      await swarm("node rm --force w9", 1, asked),
      /w9 was not removed, because its data/,
    );
    assert.match(await swarm("node rm --force w9", 0, arriving("third")), /third \(current\)/);
    assert.equal(await nodes(), "m2 manager active");
  });
});
