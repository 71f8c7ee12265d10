import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { adoptSwarm } from "../../cli/commands/context/adopt.ts";
import type { Context } from "../../cli/context.ts";
import { contextNames, currentContext, readContext } from "../../cli/contexts/saved-context.ts";
import { useContext, writeContext } from "../../cli/contexts/write-context.ts";
import { runProgram } from "../../cli/program.ts";
import type { Api, Call } from "../../client/api.ts";
import type { Host } from "../../client/hosts/host.ts";
import { dialing } from "../../client/transport/dial.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import { SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { failedPrecondition, unavailable } from "../../lib/errors.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { assertMentions } from "../assert-error.ts";
import { contextOf, words, type World } from "./harness.ts";

const FIT = "engine=inactive\nmanager=apt";
const BARE = "bare=yes\nmissing=nft\ndata=rsync\nmanager=apt";
/** The hosts of these tests fail with this when the command goes on to Skep itself. */
const PASSED = "the checks have passed";

interface FakeHost {
  /** Its facts, before and after packages are installed. */
  readonly before: string;
  readonly after?: string;
  readonly failure?: string;
  /** The ports that its firewall closes, such as `2377/tcp`. */
  readonly closed?: readonly string[];
  /** What its swarmd answers, by the path. */
  readonly answers?: Readonly<Record<string, unknown>>;
}

/** Runs `swarm node add --init` on the hosts. `installs` has the scripts that have installed packages. */
async function add(flags: string, hosts: Readonly<Record<string, FakeHost>>, answer?: string) {
  const clock = new SimClock();
  const installs: Record<string, string> = {};
  const openHost = (destination: string): Host => {
    const {
      before,
      after = FIT,
      failure,
      answers,
    } = hosts[destination] ?? assert.fail(destination);
    const run = async (script: string): Promise<string> => {
      if (script.includes("swarm install")) throw failedPrecondition(PASSED);
      if (script.includes("date +%s"))
        return `time=${clock.now() / 1_000}\nsystemd=yes\ninstallation=deb\n${installs[destination] ? after : before}`;
      if (script.startsWith("ip -o")) return `10.0.0.${Object.keys(hosts).indexOf(destination)}\n`;
      const [, protocol, port, index] =
        /"\/dev\/(tcp|udp)\/\$0\/(\d+)"' '?10\.0\.0\.(\d)/.exec(script) ?? [];
      const isClosed = Object.values(hosts)[Number(index)]?.closed?.includes(`${port}/${protocol}`);
      if (protocol === "tcp") return isClosed ? "exit 124" : "";
      if (protocol === "udp") return isClosed ? "sent" : "";
      if (script.includes("ss -Hln")) return "yes";
      if (failure) throw failedPrecondition(failure);
      installs[destination] = script;
      return "";
    };
    const request = async (call: Call): Promise<unknown> => {
      if (answers) return answers[call.path];
      throw unavailable("swarmd does not run");
    };
    return { destination, run, swarmd: { request } } as Host;
  };
  let text = "";
  const world = answer === undefined ? {} : { answer, terminal: { isInputTTY: true } };
  const context = contextOf(undefined, world, (_, more) => (text += more));
  const line = `node add --init ${flags} ${Object.keys(hosts).join(" ")}`;
  await runProgram(words(line), { ...context, clock, openHost });
  return { text, installs, hasPassed: text.includes(PASSED) };
}

describe("swarm node add, on a host with Skep", () => {
  it("changes nothing if that is older than the baseline", async () => {
    const { text, installs, hasPassed } = await add("", { a: { before: `version=0.5.0\n${FIT}` } });
    assert.deepEqual([installs, hasPassed], [{}, false]);
    assert.match(text, /0\.6\.0 first/);
    assert.ok((await add("", { a: { before: `version=0.6.0\n${FIT}` } })).hasPassed);
  });
});

describe("swarm node add, on hosts that lack packages", () => {
  it("installs nothing on a node that was removed and has not left", async () => {
    const answers = { "/info": { Swarm: { LocalNodeState: "error", Error: "it was removed" } } };
    const before = `member=yes\nbuildxless=docker\n${FIT}`;
    const { text, installs } = await add("--yes", { a: { before, answers } });
    assert.deepEqual(installs, {});
    assertMentions(text, "it was removed");
  });

  it("shows what each needs, and installs that after a yes", async () => {
    const hosts = { a: { before: BARE }, b: { before: FIT }, c: { before: `missing=ip\n${FIT}` } };
    const { text, installs, hasPassed } = await add("", hosts, "y");
    assertMentions(text, "a: apt install docker.io nftables rsync,", "c: apt install iproute2\n");
    assert.deepEqual([Object.keys(installs), hasPassed], [["a", "c"], true]);
    assert.match(installs["a"] ?? "", /--no-remove.*\nsystemctl enable --now docker$/);
    assert.match(installs["a"] ?? "", /^apt install docker-buildx --yes .*\|\| true$/m);
    assert.doesNotMatch(installs["c"] ?? "", /docker/);
    assert.doesNotMatch(text, /WARNING/);
  });

  it("installs WireGuard, without the kernel that Debian recommends with it", async () => {
    const hosts = { a: { before: `wireguard=wg wireguard-go\n${FIT}` } };
    const { text, installs, hasPassed } = await add("", hosts, "y");
    assert.match(text, /a: apt install wireguard-tools wireguard-go\n/);
    assert.match(
      installs["a"] ?? "",
      /apt install wireguard-tools --yes .*--no-install-recommends/,
    );
    assert.ok(hasPassed);
  });

  it("installs buildx along with other packages, and warns where it is still missing", async () => {
    const [own, foreign] = [`buildxless=docker-ce\n${FIT}`, `buildxless=other\n${FIT}`];
    const hosts = { a: { before: BARE, after: own }, b: { before: own }, c: { before: foreign } };
    const { text, installs, hasPassed } = await add("", hosts, "y");
    assert.match(text, /^ {2}b: apt install docker-buildx-plugin$/m);
    assert.match(installs["b"] ?? "", /apt install docker-buildx-plugin .*\|\| true$/);
    assert.deepEqual([Object.keys(installs), hasPassed], [["a", "b"], true]);
    assert.deepEqual(text.match(/WARNING: \w(?=: its docker lacks buildx)/g), [
      "WARNING: a",
      "WARNING: c",
    ]);
  });

  it("only names the command if buildx alone is missing, unless it has --yes", async () => {
    const hosts = { a: { before: `buildxless=docker\n${FIT}` } };
    const { text, installs, hasPassed } = await add("", hosts);
    assert.match(text, /WARNING: a: .*Next: apt install docker-buildx\n/);
    assert.deepEqual([installs, hasPassed], [{}, true]);
    assert.match((await add("--yes", hosts)).installs["a"] ?? "", /apt install docker-buildx /);
  });

  it("changes nothing after a no", async () => {
    const { text, installs, hasPassed } = await add("", { a: { before: BARE } }, "");
    assert.match(text, /nothing was changed/);
    assert.deepEqual([installs, hasPassed], [{}, false]);
  });

  it("needs --yes without a terminal", async () => {
    const { text, installs } = await add("", { a: { before: BARE } });
    assertMentions(text, "terminal", "--yes");
    assert.deepEqual(installs, {});
    assert.ok((await add("--yes", { a: { before: BARE } })).hasPassed);
  });

  it("only warns of optional packages, unless it has --yes", async () => {
    const hosts = { a: { before: `data=rsync\n${FIT}` } };
    const { text, installs, hasPassed } = await add("", hosts);
    assert.match(text, /WARNING: a: .*Next: apt install rsync/);
    assert.deepEqual([installs, hasPassed], [{}, true]);
    assert.match((await add("--yes", hosts)).installs["a"] ?? "", /apt install rsync/);
  });

  for (const [manager, command] of [
    ["dnf", "dnf install moby-engine -y"],
    ["zypper", "zypper --non-interactive install docker"],
  ] as const)
    it(`runs ${command}`, async () => {
      const { installs } = await add("--yes", { a: { before: `bare=yes\nmanager=${manager}` } });
      const buildx = `${command.replace(/moby-engine|docker/, "docker-buildx")} || true`;
      assert.equal(installs["a"], `${command}\n${buildx}\nsystemctl enable --now docker`);
    });

  for (const [what, before] of [
    ["an engine that is installed but does not answer", "manager=apt\nmissing=nft"],
    ["no known package manager", "bare=yes"],
  ] as const)
    it(`installs nothing anywhere if one host has ${what}`, async () => {
      const { text, installs } = await add("--yes", { a: { before: BARE }, b: { before } });
      assertMentions(text, "\n  b: ", "systemctl start docker");
      assert.deepEqual(installs, {});
    });

  it("reports a package manager that fails", async () => {
    const { text, hasPassed } = await add("--yes", { a: { before: BARE, failure: "E: no space" } });
    assert.match(text, /a: E: no space\nNext: /);
    assert.ok(!hasPassed);
  });

  it("checks the hosts again afterwards", async () => {
    const { text, hasPassed } = await add("-y", { a: { before: BARE, after: `tcp=2377\n${FIT}` } });
    assert.match(text, /only packages were installed, .*\n {2}a: port 2377\/tcp is in use/);
    assert.ok(!hasPassed);
  });
});

describe("swarm node add, behind firewalls", () => {
  const closed = ["2377/tcp", "2378/tcp", "4790/udp"];
  const found = (text: string): string[] => text.match(/\w: \w cannot reach its port \S+/g) ?? [];

  it("names each closed port before it installs anything", async () => {
    const hosts = { a: { before: BARE }, b: { before: BARE, closed }, c: { before: FIT } };
    const { text, installs, hasPassed } = await add("--yes --role manager", hosts);
    assert.match(text, /nothing was changed[^]*ufw allow 2378\/tcp/);
    assert.deepEqual(
      found(text),
      closed.map((port) => `b: c cannot reach its port ${port}`),
    );
    assert.deepEqual([installs, hasPassed], [{}, false]);
  });

  it("asks only for the ports that each role needs", async () => {
    const { text } = await add("", { a: { before: FIT, closed }, b: { before: FIT, closed } });
    assert.deepEqual(found(text), [
      "a: b cannot reach its port 2377/tcp",
      "a: b cannot reach its port 4790/udp",
      "b: a cannot reach its port 4790/udp",
    ]);
    assert.ok((await add("", { a: { before: FIT, closed } })).hasPassed);
  });

  const MEMBER = `member=yes\n${FIT}`;
  const Addr = "10.0.0.0:2377";
  const answers = {
    "/info": { Swarm: { ControlAvailable: true, Cluster: { DataPathPort: 7000 } } },
    "/nodes": [{ Description: {}, ManagerStatus: { Leader: true, Addr } }],
    "/skep/v1/managers": [{ Addr, RaftAddr: "10.0.0.0:2380" }],
  };

  it("tries the ports of the swarm that the first host has already", async () => {
    const a = { before: MEMBER, answers };
    assert.ok((await add("", { a, b: { before: FIT, closed } })).hasPassed);
    const { text } = await add("", { a, b: { before: FIT, closed: ["7000/udp"] } });
    assert.deepEqual(found(text), ["b: a cannot reach its port 7000/udp"]);
  });

  it("guesses no ports for a swarm whose manager does not run", async () => {
    assert.ok((await add("", { a: { before: MEMBER }, b: { before: FIT, closed } })).hasPassed);
  });

  it("tries the leader's port for Raft, but only from a new manager", async () => {
    const hosts = { a: { before: MEMBER, answers, closed: ["2380/tcp"] }, b: { before: FIT } };
    const { text } = await add("--role manager", hosts);
    assert.match(text, /nothing was changed.*\n {2}b: it cannot connect to 10\.0\.0\.0:2380\n/);
    assert.ok((await add("", hosts)).hasPassed);
  });
});

describe("swarm node add, when SSH fails", () => {
  const REFUSAL = "Permission denied (publickey)";

  async function failure(line: string, more: Partial<Context>): Promise<string> {
    let text = "";
    const context = contextOf(undefined, {}, (_, written) => (text += written));
    assert.equal((await runProgram(words(line), { ...context, ...more })).status, 1);
    return text;
  }

  it("says how to log in to a new host", async () => {
    const run: Host["run"] = () => Promise.reject(failedPrecondition(REFUSAL));
    const openHost = (destination: string) => ({ destination, run }) as Host;
    assertMentions(
      await failure("node add --init a", { openHost }),
      "a: ",
      "Permission denied",
      "Next: ",
      "sudo",
    );
  });

  it("says how to try the manager by hand, and that another one would do", async () => {
    const ssh = dialing(() => ["sh", "-c", `echo '${REFUSAL}' >&2; exit 255`]);
    const connect: Context["connect"] = async (endpoint, signal) =>
      apiOver({ endpoint, certificates: undefined, ...ssh }, signal);
    const openHost = (destination: string) => ({ destination }) as Host;
    assertMentions(
      await failure("-H ssh://root@m node add a", { connect, openHost }),
      "Permission denied",
      "ssh ssh://root@m swarm version\n",
      " -H",
    );
  });
});

describe("the context of a new swarm", () => {
  const swarmdOf = (NodeID: string) =>
    ({ request: async () => ({ Swarm: { NodeID, Cluster: { ID: "s1" } } }) }) as unknown as Api;
  let configDir: string;
  beforeEach(() => {
    configDir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-adopt-"));
    writeContext(configDir, "prod", { host: "ssh://old" }, true);
    useContext(configDir, "prod");
  });
  afterEach(() => fs.rmSync(configDir, { recursive: true }));

  async function adopt(
    destination: string,
    world: World = {},
    reached = swarmdOf("founder"),
    maySwitch = true,
    bySudo = swarmdOf("founder"),
  ) {
    let text = "";
    const context = contextOf(undefined, { configDir, ...world }, (_, more) => (text += more));
    const connect: Context["connect"] = async (at) =>
      at.kind === "ssh" && at.maySudo ? bySudo : reached;
    const host = { destination, swarmd: swarmdOf("founder") } as Host;
    await adoptSwarm(host, maySwitch, { ...context, connect });
    return { text, current: currentContext(configDir) };
  }

  it("becomes the current one, once, and says how to go back", async () => {
    const { text } = await adopt("root@a");
    assertMentions(text, "swarm-a", "swarm context use prod\nNext: ");
    assert.deepEqual(readContext(configDir, "swarm-a"), { host: "ssh://root@a", swarmId: "s1" });
    const again = await adopt("root@a");
    assert.match(again.text, /^Next: /);
    assert.equal(again.current, "swarm-a");
  });

  it("replaces no other context, nor a damaged one, and is not one of a team", async () => {
    const ofTeam = { host: "ssh://a", team: "web" };
    writeContext(configDir, "swarm-a", ofTeam, true);
    fs.writeFileSync(path.join(configDir, "contexts/swarm-a-2.json"), "{");
    assert.equal((await adopt("a")).current, "swarm-a-3");
    assert.deepEqual(readContext(configDir, "swarm-a"), ofTeam);
  });

  it("is only saved in a script without --yes, whose later commands keep their swarm", async () => {
    const { text, current } = await adopt("root@a", {}, undefined, false);
    assert.equal(text, "Your commands still go to prod. Next: swarm context use swarm-a\n");
    assert.equal(current, "prod");
    assert.equal(readContext(configDir, "swarm-a").host, "ssh://root@a");
  });

  it("has a valid name for an IPv6 address", async () => {
    const { current } = await adopt("root@[fd00::1]:2222");
    assert.equal(readContext(configDir, current).host, "ssh://root@[fd00::1]:2222");
  });

  it("warns of a variable that has precedence", async () => {
    assert.match((await adopt("a", { env: { SWARM_HOST: "ssh://old" } })).text, /unset SWARM_HOST/);
  });

  const refusing = {
    request: () => Promise.reject(failedPrecondition("permission denied")),
  } as unknown as Api;

  for (const [what, reached] of [
    ["cannot use the socket", refusing],
    ["has a swarmd of their own there", swarmdOf("own")],
  ] as const)
    it(`uses sudo if the user ${what}, also if an earlier release has stored it`, async () => {
      const earlier = { host: "ssh://ann@a:2222", description: "mine" };
      writeContext(configDir, "old", earlier, true);
      assert.equal((await adopt(earlier.host.slice(6), {}, reached)).current, "old");
      assert.deepEqual(readContext(configDir, "old"), { ...earlier, sudo: true, swarmId: "s1" });
    });

  it("does not become current if sudo does not help", async () => {
    const { text, current } = await adopt("ann@a", {}, refusing, true, refusing);
    assert.match(text, /^WARNING: .*permission denied\n$/);
    assert.equal(current, "prod");
  });

  it("is the default one for root on localhost, and none for other users there", async () => {
    const { text, current } = await adopt("localhost");
    assert.match(text, /run swarm with sudo/);
    assert.equal(current, "prod");
    assert.equal((await adopt("localhost", { socket: SYSTEM_SOCKET })).current, "default");
    assert.deepEqual(contextNames(configDir), ["prod"]);
  });
});
