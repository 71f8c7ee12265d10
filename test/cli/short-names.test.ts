import assert from "node:assert/strict";
import type { SwarmCommand } from "../../cli/command.ts";
import { isOfCompose } from "../../cli/commands/compose/index.ts";
import { withShortNames } from "../../cli/compose/short-hints.ts";
import { QuietExit } from "../../cli/exit.ts";
import { fullName } from "../../cli/help.ts";
import { buildProgram } from "../../cli/program.ts";
import { resolveServiceNames, stackOrProject } from "../../cli/short-names.ts";
import { invalid } from "../../lib/errors.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { contextOf, runSwarm, words } from "./harness.ts";

const FILE = `name: shop
services:
  web: { image: "web:1" }
  cache: { image: "cache:1" }
  agent: { image: "agent:1", network_mode: "service:web" }
`;

async function commandsBelow(command: SwarmCommand): Promise<readonly SwarmCommand[]> {
  await command.load();
  const below = await Promise.all((command.commands as SwarmCommand[]).map(commandsBelow));
  return [command, ...below.flat()];
}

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

  const idOf = async (name: string): Promise<string> =>
    (await swarm(`service inspect -f {{.ID}} ${name}`, {})).out.trim();

  /** The words of every command outside `swarm compose` that takes a service, with `name` for that. */
  async function linesWith(name: string): Promise<readonly (readonly [string, SwarmCommand])[]> {
    const commands = await commandsBelow(buildProgram(contextOf(undefined)));
    return commands.flatMap((command) => {
      const nouns = command.registeredArguments.map((argument) => argument.name());
      const flag = command.options.find(({ flags }) => /<.*(service|task)/i.test(flags));
      if (isOfCompose(command) || !(flag ?? /service|task/i.test(nouns.join()))) return [];
      const operands = nouns.map((noun) =>
        /service|task/i.test(noun) ? name + (noun.includes("=") ? "=1" : "") : "1",
      );
      const line = [fullName(command).slice("swarm ".length), flag ? [flag.long, name] : []];
      return [[[...line.flat(), ...operands].join(" "), command] as const];
    });
  }

  /** Runs only the resolution of a command line, and returns what the command would get. */
  async function resolve(line: string, file = FILE): Promise<string> {
    const env = { SWARM_HOST: rig.cluster.server.addresses[0]! };
    const context = contextOf(undefined, { env, files: { "compose.yaml": file } });
    const program = buildProgram(context);
    let got = "";
    program.hook("preAction", async (_, command) => {
      await resolveServiceNames(command as SwarmCommand, context);
      got = JSON.stringify([command.processedArgs, command.opts()]);
      throw new QuietExit(0);
    });
    await assert.rejects(program.parseAsync(words(line), { from: "user" }), (error) => {
      if (error instanceof QuietExit) return true;
      throw error;
    });
    return got;
  }

  it("mean the same to every command that takes a service", async () => {
    for (const [line] of await linesWith("web"))
      assert.match(await resolve(line), /"shop_web/, line);
  });

  it("are refused if they have two meanings, except by the commands that only read", async () => {
    const details = { reason: "ambiguous-name", name: "cache", id: await idOf("cache") };
    const reading: string[] = [];
    for (const [line, command] of await linesWith("cache"))
      if (command.isReadOnly) {
        reading.push(fullName(command).slice("swarm ".length));
        assert.match(await resolve(line), /"cache/, line);
      } else await assert.rejects(resolve(line), { details }, line);
    assert.deepEqual(reading.toSorted(), [
      "logs",
      "ps",
      ...["autoscale", "history", "inspect", "logs", "ps", "wait"].map((verb) => `service ${verb}`),
      ...["inspect", "logs", "stats", "top", "why", "why-not"].map((verb) => `task ${verb}`),
    ]);
  });

  it("are resolved after the kind service, and after no other kind", async () => {
    const details = { reason: "ambiguous-name", name: "cache", id: await idOf("cache") };
    for (const line of ["team assign service cache red", "team unassign service cache"])
      await assert.rejects(resolve(line), { details }, line);
    assert.match(await resolve("team assign service web red"), /"shop_web"/);
    assert.match(await resolve("team assign network cache red"), /"network","cache"/);
  });

  it("can be avoided with the two names that the refusal gives", async () => {
    const id = await idOf("cache");
    const { status, err } = await swarm("service rm web cache");
    assert.equal(status, 1);
    assert.match(err, RegExp(`two meanings.* shop_cache .* ID ${id}`));
    assert.notEqual(await idOf("shop_web"), "");
    for (const name of [id, "shop_cache"])
      for (const [line] of await linesWith(name))
        assert.ok((await resolve(line)).includes(`"${name}`), line);
  });

  it("have two meanings also as the beginning of an ID, and while the project is down", async () => {
    const id = await idOf("cache");
    const prefix = id.slice(0, 8);
    await assert.rejects(resolve(`service rm ${prefix}`, `${FILE}  "${prefix}": { image: a }`), {
      details: { reason: "ambiguous-name", name: prefix, id },
    });
    const down = FILE.replace("shop", "down");
    await assert.rejects(resolve("backup restore cache.1", down), {
      details: { reason: "ambiguous-name", name: "cache", id },
    });
    const { out, err } = await swarm("service inspect -f {{.ID}} cache", { "compose.yaml": down });
    assert.equal(out.trim(), id);
    assert.match(err, /^WARNING: cache has two meanings/);
  });

  it("are not taken from the name of a site", async () => {
    assert.match(await resolve("proxy maintenance on web.test"), /"web\.test"/);
  });

  it("do not let a sidecar stand for its whole service", async () => {
    const { status, err } = await swarm("service rm agent");
    assert.equal(status, 1);
    assert.match(err, /agent is a sidecar of shop_web/);
    assert.match(await resolve("service logs agent"), /"shop_web".*"container":"agent"/);
  });

  it("are unknown if the file is broken, so that only IDs and full names change something", async () => {
    const broken = "services: [";
    const files = { "compose.yaml": broken };
    const id = await idOf("cache");
    assert.equal((await swarm("ps cache", files)).status, 0);
    assert.match((await swarm("ps web", files)).err, /^swarm: no such service: web/);
    await assert.rejects(resolve("service rm cache", broken), {
      details: { reason: "ambiguous-name", name: "cache", id },
    });
    for (const name of ["shop_cache", id, id.slice(0, 12)])
      assert.ok((await resolve(`service rm ${name}`, broken)).includes(`"${name}"`));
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
