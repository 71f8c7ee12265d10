import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { call } from "../../tools/demo/api.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import type { SwarmdOptions } from "../../node/options.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { isLocked } from "../raft/shell/keys/is-locked.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { SWARM } from "../system/swarm-process.ts";
import { AT_OWN_ADDRESS, OWN_ADDRESS, OWN_ADDRESS_FLAGS } from "../fakes/loopback.ts";

const { signal } = new AbortController();
/** Longest time that a call may take; the machine may be busy. */
const CALL_LIMIT_MS = 100_000;
/** A command in the text of a refusal. */
const COMMAND = /(['"])(?:docker )?(swarm [^'"]+)\1/g;

type State = "active" | "inactive";

/** A state in which swarmd does not resume its membership, with the advice that it prints. */
interface Refusal {
  readonly name: string;
  readonly of: "manager" | "worker";
  readonly spoil: () => Promise<unknown>;
  readonly says: RegExp;
  /** Follows the advice step by step, and returns the state that the node must then have. */
  readonly advice: readonly (readonly [step: string | (() => Promise<unknown>), then: State])[];
}

describe("every refusal to start gives advice that works", function () {
  let root: string;
  let home: Swarmd;
  let node: Swarmd | undefined;
  let token = "";
  let unlockKey = "";
  let squatter: net.Server | undefined;
  /** Outcome of the next start. */
  let clock: Clock = systemClock;
  let options: Partial<SwarmdOptions> = {};

  const dir = (name: string): string => join(root, name);
  const inNode = (...names: string[]): string => join(root, "node", ...names);
  const api = <T>(at: string, method: "GET" | "POST", path: string, body?: unknown): Promise<T> =>
    call<T>(join(dir(at), "swarm.sock"), method, path, body, CALL_LIMIT_MS);

  /** Runs a `swarm` command against the swarmd in directory `at`, as a user types it. */
  async function swarm(at: string, args: readonly string[], input = ""): Promise<string> {
    const host = `unix://${join(dir(at), "swarm.sock")}`;
    const child = spawn(process.execPath, [SWARM, "--host", host, ...args]);
    const out: Buffer[] = [];
    child.stdout.on("data", (chunk: Buffer) => out.push(chunk));
    child.stderr.on("data", (chunk: Buffer) => out.push(chunk));
    child.stdin.end(input);
    const [code] = (await once(child, "close")) as [number];
    const text = Buffer.concat(out).toString();
    // On a busy machine the command may time out before the node does, like Docker's.
    const goesOn = /continue in the background/.test(text);
    assert.ok(code === 0 || goesOn, `swarm ${args.join(" ")}: ${text}`);
    return text;
  }

  /** Starts the node; returns its output if it does not resume its membership. */
  async function start(): Promise<string> {
    try {
      node = await openLocalSwarmd(dir("node"), { hostname: "node", ...options }, { clock });
      await node.node.resume(signal);
      return node.node.localState().error;
    } catch (error) {
      await stop();
      return messageOf(error);
    }
  }

  async function stop(): Promise<void> {
    await node?.stop();
    node = undefined;
  }

  async function restarted(): Promise<void> {
    await stop();
    await start();
    await eventually("the node is well", () => node?.node.localState().error === "");
  }

  /** Runs a command of the advice; addresses are added, because all nodes are on one machine. */
  async function follow(command: string): Promise<void> {
    const [, ...args] = command.split(" ");
    const [verb] = args;
    if (verb === "join-token") {
      const told = /swarm (join --token \S+ \S+)/.exec(await swarm("home", args))?.[1] ?? "";
      const [join = "", ...rest] = told.split(" ");
      await swarm("node", [join, ...OWN_ADDRESS_FLAGS, ...rest]);
    } else if (verb === "init") await swarm("node", [...args, ...OWN_ADDRESS_FLAGS]);
    else await swarm("node", args, `${unlockKey}\n`);
  }

  const port = async (): Promise<number> => {
    const saved = JSON.parse(await readFile(inNode("node.json"), "utf8"));
    return (saved as { listen: { port: number } }).listen.port;
  };

  const leaveAndJoin = (role: string): Refusal["advice"] => [
    ["swarm leave --force", "inactive"],
    [`swarm join-token ${role}`, "active"],
  ];
  const damage = async (): Promise<void> => {
    const log = (await readdir(inNode("raft", "log"))).filter((name) => /\.(log|ldb)$/.test(name));
    await Promise.all(log.map((name) => truncate(inNode("raft", "log", name), 10)));
    await rm(inNode("raft", "journal"));
  };
  const refusals: readonly Refusal[] = [
    {
      name: "a worker's certificate is lost",
      of: "worker",
      spoil: () => rm(inNode("certificates", "swarm-node.crt")),
      says: /swarm-node\.crt is missing/,
      advice: leaveAndJoin("worker"),
    },
    {
      name: "a worker's certificates are all gone",
      of: "worker",
      spoil: () => rm(inNode("certificates"), { recursive: true }),
      says: /has no certificate of node/,
      advice: leaveAndJoin("worker"),
    },
    {
      name: "a manager has neither certificate nor state",
      of: "manager",
      spoil: async () => {
        await rm(inNode("certificates"), { recursive: true });
        await rm(inNode("raft"), { recursive: true });
      },
      says: /the Raft state in .* is missing/,
      advice: leaveAndJoin("worker"),
    },
    {
      name: "the clock is behind",
      of: "worker",
      spoil: () => {
        clock = { ...systemClock, now: () => systemClock.now() - 86_400_000 };
        return Promise.resolve();
      },
      says: /this machine's clock says .* Set the clock and start again/,
      advice: [
        [
          () => {
            clock = systemClock;
            return restarted();
          },
          "active",
        ],
      ],
    },
    {
      name: "a manager's state has lost its end, and it goes on with the rest",
      of: "manager",
      spoil: async () => {
        const parts = ["log", "journal"];
        for (const part of parts)
          await cp(inNode("raft", part), inNode("kept", part), { recursive: true });
        await restarted();
        await stop();
        for (const part of parts) {
          await rm(inNode("raft", part), { recursive: true });
          await cp(inNode("kept", part), inNode("raft", part), { recursive: true });
        }
      },
      says: /Raft state in .* is damaged: /,
      advice: [["swarm init --force-new-cluster", "active"]],
    },
    {
      name: "a manager's state is locked",
      of: "manager",
      spoil: async () => {
        await restarted();
        await swarm("node", ["update", "--autolock=true"]);
        ({ UnlockKey: unlockKey } = await api<{ UnlockKey: string }>(
          "node",
          "GET",
          "/swarm/unlockkey",
        ));
        // The lock follows the setting with a short delay.
        await eventually("it is locked", () => isLocked(inNode("raft")));
        await stop();
      },
      says: /needs to be unlocked/,
      advice: [["swarm unlock", "active"]],
    },
    {
      name: "a manager's port is taken",
      of: "manager",
      spoil: async () => {
        squatter = net.createServer().listen(await port(), OWN_ADDRESS);
        await once(squatter, "listening");
      },
      says: /cannot listen on .*: bind: address already in use\. Stop what uses the port/,
      advice: [
        [
          async () => {
            await new Promise((resolve) => squatter?.close(resolve));
            await restarted();
          },
          "active",
        ],
      ],
    },
    {
      name: "what the node remembers is damaged",
      of: "worker",
      spoil: () => writeFile(inNode("node.json"), "{"),
      says: /node\.json is damaged .* Without one delete it, start swarmd again and join/,
      advice: [
        [() => rm(inNode("node.json")).then(restarted), "inactive"],
        ["swarm join-token worker", "active"],
      ],
    },
    {
      name: "another swarmd has the state directory",
      of: "worker",
      spoil: async () => {
        other = await openLocalSwarmd(dir("node"), { hosts: [`unix://${inNode("other.sock")}`] });
      },
      says: /is in use by another swarmd \(pid \d+\): stop that one first/,
      advice: [[() => other?.stop().then(restarted) ?? Promise.reject(), "active"]],
    },
    {
      name: "there is no Docker Engine",
      of: "worker",
      spoil: () => {
        options = { runtime: "docker", dockerHost: `unix://${inNode("docker.sock")}` };
        return Promise.resolve();
      },
      says: /there is no Docker Engine at .* use --runtime process/,
      advice: [
        [
          () => {
            options = {};
            return restarted();
          },
          "active",
        ],
      ],
    },
    {
      name: "the node was removed",
      of: "worker",
      spoil: async () => {
        const { nodeId } = JSON.parse(await readFile(inNode("node.json"), "utf8"));
        await swarm("home", ["node", "rm", "--force", nodeId]);
      },
      says: /was removed from the swarm/,
      advice: [["swarm leave --force", "inactive"]],
    },
    // The last of two managers: the swarm has no quorum without it.
    {
      name: "a manager's state is damaged, and it gives that up",
      of: "manager",
      spoil: damage,
      says: /Raft state in .* is damaged: /,
      advice: leaveAndJoin("manager"),
    },
  ];
  let other: Swarmd | undefined;

  before(async function () {
    this.timeout(2 * CALL_LIMIT_MS);
    root = await mkdtemp(join(tmpdir(), "skep-refusals-"));
    home = await openLocalSwarmd(dir("home"));
    await api("home", "POST", "/swarm/init", AT_OWN_ADDRESS);
    const { JoinTokens } = await api<{ JoinTokens: { Worker: string } }>("home", "GET", "/swarm");
    token = JoinTokens.Worker;
    const addr = home.node.localState().remoteManagers[0]?.addr ?? "";
    for (const role of ["worker", "manager"]) {
      assert.equal(await start(), "");
      if (role === "manager") await api("node", "POST", "/swarm/init", AT_OWN_ADDRESS);
      else
        await api("node", "POST", "/swarm/join", {
          ...AT_OWN_ADDRESS,
          RemoteAddrs: [addr],
          JoinToken: token,
        });
      await stop();
      await cp(dir("node"), dir(role), { recursive: true });
      await rm(dir("node"), { recursive: true });
    }
  });

  afterEach(async () => {
    await stop();
    await rm(dir("node"), { recursive: true, force: true });
  });

  after(async () => {
    await home?.stop();
    await rm(root, { recursive: true, force: true });
  });

  for (const { name, of, spoil, says, advice } of refusals) {
    it(`when ${name}`, async () => {
      await cp(dir(of), dir("node"), { recursive: true });
      await spoil();
      const said = await start();
      await eventually("it says so", () => says.test(node?.node.localState().error ?? said));
      const text = node?.node.localState().error ?? said;
      const commands = [...text.matchAll(COMMAND)].map(([, , command]) => command);
      for (const [step, then] of advice) {
        if (typeof step !== "string") await step();
        else {
          assert.ok(commands.includes(step), `${step} is not advised: ${text}`);
          await follow(step);
        }
        const state = (): string | undefined => node?.node.localState().state;
        await eventually(`the node is ${then}`, () => state() === then);
      }
    });
  }
});
