import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { killTasksBelow, until } from "../system/cluster.ts";
import { run } from "../system/swarm-process.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");
const PAGE = fs.readFileSync(path.join(ROOT, "docs", "operations.md"), "utf8");
const MACHINES = 6;
const REPLICAS = 4;
/** A new cluster gives its nodes a minute to connect before it replaces their tasks. */
const SETTLE_MS = 150_000;
/** Exit status of `swarm doctor` if it has found something. */
const FOUND_SOMETHING = /^swarm doctor/;

/** A line of the page: a command on a machine, or machines that are lost from there on. */
type Step =
  | { readonly kind: "command"; readonly machine: string; readonly command: string }
  | { readonly kind: "gone"; readonly machines: readonly string[] };

function stepsOf(section: string): readonly Step[] {
  return section.split("\n").flatMap((line): readonly Step[] => {
    const [, machine, command] = /^ {4}(machine\d)# (.+)$/.exec(line) ?? [];
    if (machine && command) return [{ kind: "command", machine, command }];
    const [, gone] = /^<!-- gone: (.+) -->$/.exec(line) ?? [];
    return gone ? [{ kind: "gone", machines: gone.split(" ") }] : [];
  });
}

/**
 * The differences between the page and a single machine for all: each has its own directory and loopback addresses,
 * and `systemctl` knows only one unit.
 */
const SHELL = `
swarm() {
  case $1 in
    init|join|restore) command swarm "$@" --listen-addr "$ADDRESS:2377" ;;
    install) mkdir -p "$DIR/root" && command swarm "$@" --root "$DIR/root" && systemctl start ;;
    *) command swarm "$@" ;;
  esac
}
systemctl() {
  if [ "$1" = stop ] || [ "$1" = restart ]; then
    kill "$(cat "$DIR/pid")"
    while kill -0 "$(cat "$DIR/pid")" 2>/dev/null; do sleep 0.05; done
  fi
  [ "$1" = stop ] && return
  setsid swarmd --state-dir "$DIR/state" --host "$SWARM_HOST" --hostname "$MACHINE" --runtime process \\
    --docker-host "unix://$DIR/none" --data-plane proxy >>"$DIR/log" 2>&1 </dev/null &
  echo $! >"$DIR/pid"
  until swarm info >/dev/null 2>&1; do kill -0 $! || return 1; sleep 0.1; done
}
`;

describe("docs/operations.md", function () {
  this.timeout(600_000);
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-operations-"));
  const gone = new Set<string>();
  /** The join token that was printed last. */
  let token = "";

  const dirOf = (machine: string): string => path.join(root, machine);

  /** Runs a line as it stands on the page, with the addresses and paths of this machine. */
  async function type(machine: string, line: string): Promise<{ code: number; text: string }> {
    const dir = dirOf(machine);
    const command = line
      .replaceAll("10.0.0.", "127.0.7.")
      .replaceAll("/backup", path.join(root, "backup"))
      .replaceAll("/var/lib/skep", path.join(dir, "state"))
      .replaceAll("SWMTKN-1-…", token);
    const child = spawn("bash", ["-c", `${SHELL}\n${command}`], {
      cwd: root,
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        ...process.env,
        PATH: `${path.join(root, "installed", "bin")}:${process.env["PATH"]}`,
        npm_config_prefix: path.join(root, "installed"),
        MACHINE: machine,
        DIR: dir,
        ADDRESS: `127.0.7.${machine.slice(-1)}`,
        SWARM_HOST: `unix://${path.join(dir, "swarm.sock")}`,
      },
    });
    const chunks: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    const [code] = (await once(child, "close")) as [number];
    return { code, text: Buffer.concat(chunks).toString() };
  }

  function end(machine: string, signal: NodeJS.Signals): void {
    const file = path.join(dirOf(machine), "pid");
    if (!gone.has(machine) && fs.existsSync(file))
      process.kill(Number(fs.readFileSync(file)), signal);
    gone.add(machine);
  }

  /** All replicas run on machines that are left, according to a manager. */
  async function webRuns(): Promise<true> {
    const format = "--filter desired-state=running --format '{{.Node}} {{.CurrentState}}'";
    const said: string[] = [];
    for (const machine of fs.readdirSync(root).filter((name) => /^machine\d$/.test(name)))
      if (!gone.has(machine))
        said.push((await type(machine, `swarm service ps ${format} web`)).text);
    const running = said.map((text) => [...text.matchAll(/^(\S+) Running /gm)].map(([, on]) => on));
    const isWhole = (on: readonly (string | undefined)[]): boolean =>
      on.length === REPLICAS && !on.some((name = "") => gone.has(name));
    assert.ok(running.some(isWhole), said.join("\n"));
    return true;
  }

  before(async () => {
    fs.mkdirSync(path.join(root, "backup"));
    const pack = ["pack", ROOT, "--pack-destination", root, "--ignore-scripts"];
    const packed = await run("npm", pack);
    assert.equal(packed.code, 0, packed.err);
    // The page installs on the first machine for all; the others start with a running swarmd.
    for (let n = 1; n <= MACHINES; n++) fs.mkdirSync(dirOf(`machine${n}`));
  });

  after(async () => {
    for (let n = 1; n <= MACHINES; n++) {
      const machine = `machine${n}`;
      if (!gone.has(machine)) await type(machine, "swarm leave --force");
      end(machine, "SIGTERM");
    }
    // Those of the machines that were lost.
    killTasksBelow(root);
    fs.rmSync(root, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  });

  for (const section of PAGE.split(/^## /m).slice(1)) {
    const steps = stepsOf(section);
    if (steps.length === 0) continue;
    it(section.split("\n")[0] ?? "", async () => {
      for (const step of steps) {
        if (step.kind === "gone") {
          for (const machine of step.machines) end(machine, "SIGKILL");
          continue;
        }
        const { machine, command } = step;
        if (machine !== "machine1" && !fs.existsSync(path.join(dirOf(machine), "pid")))
          await type(machine, "systemctl enable --now swarmd");
        const { code, text } = await type(machine, command);
        assert.ok(code === 0 || FOUND_SOMETHING.test(command), `${command}: ${code}\n${text}`);
        token = /SWMTKN-1-\w+-\w+/.exec(text)?.[0] ?? token;
      }
      await until("the service runs", webRuns, SETTLE_MS);
    });
  }
});
