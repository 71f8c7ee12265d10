/** Histories on whole machines with real containers, through the `swarm` command. The machines are booted once. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { text as textOf } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { onAbort } from "../../../lib/abort.ts";
import type { SwarmVolumes } from "../../../contract/api/data-types.ts";
import type { Finding, Health } from "../../../contract/api/skep-types.ts";
import type { Node, Task } from "../../../contract/api/types.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { IMAGE, makeBusyboxTar } from "../../docker/busybox-image.ts";
import { addRsync, swarm } from "../../lab/data-lab.ts";
import type { Lab, LabOptions, Member } from "../../lab/lab.ts";
import type { Machine } from "../../lab/machine.ts";
import { until } from "../../system/until.ts";
import {
  rowsIn,
  rowText,
  type ClusterNode,
  type Disk,
  type Outcome,
  type Watcher,
} from "../observed.ts";
import {
  SERVICES,
  type Request,
  type ServiceName,
  type Setup,
  type World,
  type Write,
} from "./world.ts";

const WRITE_PERIOD_MS = 800;
/** A write to a machine that has lost its power is not acknowledged within this time. */
const WRITE_WAIT_MS = 5_000;
/** After this time, a user gives up on a command, and continues even if the cluster has not settled. */
const PATIENCE_MS = 45_000;
const SETTLE_MAX_MS = 30_000;
const LOOK_PERIOD_MS = 300;
/** How long the cluster must be idle: the restart delay, plus the grace period while a node is unreachable. */
const QUIET_MS = { usual: 600, afterLoss: 3_000 };
const UNDER_WAY = ["new", "assigned", "accepted", "preparing", "ready", "starting"];
const ARCHIVE = "/root/archive.tar";
const BACKUPS = "/var/lib/skep/backups";

export const HISTORY_LAB: LabOptions = {
  managers: 1,
  workers: 2,
  image: { name: IMAGE, make: makeBusyboxTar, equip: addRsync },
};

/** Each service is the only one of its stack. */
const inStack = (service: ServiceName): string => `${service}_app`;

const flagIf = (isSet: boolean, ...words: readonly string[]): readonly string[] =>
  isSet ? words : [];

function composeOf(
  { service, version, avoid }: Extract<Request, { kind: "deploy" }>,
  { policy, schedule }: Setup,
): object {
  const { source, replicas } = SERVICES[service];
  const isJob = service === "job";
  const backups = {
    "skep.backup.schedule": "* * * * *",
    "skep.backup.keep": "2",
    "skep.backup.stop": String(schedule === "stop"),
  };
  const deploy = {
    mode: isJob ? "replicated-job" : "replicated",
    replicas,
    labels: {
      ...(policy === "sticky" && { "skep.volume": "sticky" }),
      ...(!isJob && schedule !== "none" && backups),
    },
    placement: { constraints: flagIf(avoid !== "", `node.id!=${avoid}`) },
    restart_policy: { condition: isJob ? "on-failure" : "any", delay: "200ms" },
    ...(!isJob && { update_config: { parallelism: 0, monitor: "1s" } }),
  };
  const app = {
    image: IMAGE,
    init: true,
    command: ["sleep", isJob ? "2" : "86400"],
    environment: { VERSION: String(version) },
    networks: ["host"],
    volumes: ["rows:/data"],
    deploy,
  };
  return {
    services: { app },
    volumes: { rows: { name: source } },
    networks: { host: { external: true } },
  };
}

function argumentsOf(request: Request): readonly string[] {
  switch (request.kind) {
    case "deploy":
      return [
        "stack",
        "deploy",
        "--detach",
        "--resolve-image=never",
        "-c",
        "compose.json",
        request.service,
      ];
    case "scale":
      return ["service", "scale", "--detach", `${inStack(request.service)}=${request.replicas}`];
    case "rollback":
      return ["service", "rollback", "--detach", inStack(request.service)];
    case "stack rm":
      return ["stack", "rm", "--detach", request.service];
    case "move": {
      const { service, slot, node, overwrite } = request;
      return [
        "service",
        "move",
        `${inStack(service)}.${slot}`,
        "--to",
        node,
        ...flagIf(overwrite, "--overwrite"),
      ];
    }
    case "drain":
      return [
        "node",
        "drain",
        ...flagIf(request.withData, "--with-data", "--leave-data"),
        request.node,
      ];
    case "activate":
      return ["node", "activate", request.node];
    case "node rm":
      return ["node", "rm", "--force", request.node];
    case "recover":
      return ["backup", "recover", request.node];
    case "backup":
      return [
        "backup",
        "volume",
        "save",
        "--force",
        "--node",
        request.node,
        ...flagIf(request.stop, "--stop"),
        request.volume,
        ARCHIVE,
      ];
    case "restore":
      return [
        "backup",
        "volume",
        "restore",
        "--stop",
        "--overwrite",
        "--node",
        request.node,
        request.volume,
        ARCHIVE,
      ];
    case "choose": {
      const { volume, node, replica, empty } = request;
      const named = replica ? ["--replica", `${inStack(replica.service)}.${replica.slot}`] : [];
      return ["volume", "choose", volume, "--node", node, ...named, ...flagIf(empty, "--empty")];
    }
    case "volume rm":
      return ["volume", "rm", "--node", request.node, request.volume];
    default:
      return ["volume", "prune", "--force", ...flagIf(request.all, "--all")];
  }
}

/** The rows of the files below `dir` that have this ending, by their paths. Skep may rename or remove them meanwhile. */
function filesIn(dir: string, ending: string): readonly (readonly [string, readonly number[]])[] {
  for (;;)
    try {
      if (!fs.existsSync(dir)) return [];
      const names = fs
        .readdirSync(dir, { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(ending));
      return names.map((name) => [name, rowsIn(fs.readFileSync(path.join(dir, name)))]);
    } catch (error) {
      if (!isErrnoException(error, "ENOENT")) throw error;
    }
}

function diskOf(machine: Machine): Disk {
  const dir = path.join(machine.disk.path, "docker", "volumes");
  const names = fs.readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const volumes = new Map<string, readonly number[]>(names.map(({ name }) => [name, []]));
  for (const [file, rows] of filesIn(dir, "/rows")) {
    // Data that is being replaced is beside `_data`, under the name of the volume that will keep it.
    const [volume = "", part = ""] = file.split("/");
    volumes.set(part === "_data" ? volume : part, rows);
  }
  const backups = new Map(filesIn(machine.file(`${BACKUPS}/volumes`), ".tar"));
  const trees = machine.file(`${BACKUPS}/volume-trees`);
  for (const [file] of filesIn(trees, ".tar/set.json")) backups.set(path.dirname(file), []);
  for (const [file, rows] of filesIn(trees, ".tar/data/rows"))
    backups.set(path.join(file, "../.."), rows);
  return { volumes, backups };
}

/** Appends a row in a container. Returns the rows of its volume, which acknowledges it. */
async function append({ docker }: Machine, id: string, row: number): Promise<readonly number[]> {
  const Cmd = ["sh", "-c", `echo -n '${rowText(row)}' >>/data/rows && cat /data/rows`];
  const exec = await docker.getContainer(id).exec({ Cmd, AttachStdout: true, Tty: true });
  return rowsIn((await textOf(await exec.start({ Tty: true }))).replaceAll("\r", ""));
}

/** The result of a call to an engine that may be off, or whose container may exit. */
function orNothing<T>(call: Promise<readonly T[]>): Promise<readonly T[]> {
  return Promise.race([call.catch(() => []), sleep(WRITE_WAIT_MS, [], { ref: false })]);
}

class LabWorld implements World {
  readonly nodes: ClusterNode[];
  readonly isSimulated = false;
  readonly stepsPerMove = 7;
  readonly #lab: Lab;
  readonly #setup: Setup;
  readonly #manager: Member;
  #hasLoss = false;

  constructor(lab: Lab, setup: Setup, nodes: readonly Node[]) {
    this.#lab = lab;
    this.#setup = setup;
    this.#manager = lab.member("m1");
    this.nodes = lab.members.map(({ host: { name } }) => ({
      id: nodes.find(({ Description }) => Description?.Hostname === name)?.ID ?? assert.fail(name),
      hostname: name,
    }));
  }

  async run(request: Request, { signal, onStep }: Watcher): Promise<Outcome> {
    const { host } = this.#manager;
    if (request.kind === "deploy")
      host.write("/root/compose.json", JSON.stringify(composeOf(request, this.#setup)));
    if (request.kind === "restore") fs.writeFileSync(host.file(ARCHIVE), request.archive);
    const [program = "", ...args] = host.command(
      "sh",
      "-c",
      'exec swarm "$@" 2>&1',
      "sh",
      ...argumentsOf(request),
    );
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], detached: true });
    const kill = (): void => {
      if (child.exitCode === null && child.signalCode === null)
        process.kill(-child.pid!, "SIGKILL");
    };
    const release = onAbort(signal, kill);
    void sleep(PATIENCE_MS, undefined, { ref: false }).then(kill);
    const lines: string[] = [];
    createInterface(child.stdout).on("line", (line) => {
      lines.push(line);
      onStep();
    });
    const [code] = await once(child, "close");
    release();
    const outcome = { isDone: code === 0, text: lines.join("\n") };
    if (request.kind !== "backup" || code !== 0) return outcome;
    return { ...outcome, archive: fs.readFileSync(host.file(ARCHIVE)) };
  }

  async unused(): ReturnType<World["unused"]> {
    const { out } = await this.#manager.swarmd.swarm(
      "volume",
      "ls",
      "--unused",
      "--no-size",
      "--format",
      "{{.Name}} {{.Node}}",
    );
    const lines = out
      .split("\n")
      .filter(Boolean)
      .map((line) => line.split(" "));
    return lines.map(([volume = "", node = ""]) => ({ volume, node }));
  }

  async findings(): Promise<readonly Finding[]> {
    const { out } = await this.#manager.swarmd.swarm("doctor", "--format", "json");
    return (JSON.parse(out) as Health).Findings;
  }

  async write(nextRow: () => number): Promise<readonly Write[]> {
    const onMachine = async ({ host }: Member): Promise<readonly Write[]> => {
      const nodeId = this.nodes.findLast(({ hostname }) => hostname === host.name)!.id;
      const containers = host.isRunning ? await orNothing(host.docker.listContainers()) : [];
      const writes: Write[] = [];
      // One after the other, so that each sees the rows that come before its own in the result.
      for (const { Id, Labels } of containers) {
        const [, name, slot] =
          /^(\w+)_app\.(\d+)\./.exec(Labels["com.docker.swarm.task.name"] ?? "") ?? [];
        if (!name || !host.isRunning) continue;
        const [row, service] = [nextRow(), name as ServiceName];
        const seen = await orNothing(append(host, Id, row));
        if (seen.includes(row))
          writes.push({ service, slot: service === "job" ? 1 : Number(slot), row, nodeId, seen });
      }
      return writes;
    };
    return (await Promise.all(this.#lab.members.map(onMachine))).flat();
  }

  async untilWrite(signal: AbortSignal): Promise<void> {
    await sleep(WRITE_PERIOD_MS, undefined, { signal }).catch(() => {});
  }

  disk(nodeId: string): Disk {
    return diskOf(this.#member(nodeId).host);
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms);
  }

  async settle(): Promise<void> {
    const quietMs = this.#hasLoss ? QUIET_MS.afterLoss : QUIET_MS.usual;
    const beganMs = performance.now();
    for (
      let busyMs = beganMs;
      performance.now() < Math.min(busyMs + quietMs, beganMs + SETTLE_MAX_MS);
    ) {
      await sleep(LOOK_PERIOD_MS);
      if (await this.#isBusy()) busyMs = performance.now();
    }
    this.#hasLoss = false;
  }

  async changeLeader(isKilled: boolean): Promise<void> {
    const { swarmd } = this.#manager;
    await swarmd.stop(isKilled ? "SIGKILL" : "SIGTERM");
    await swarmd.start();
    await this.#lab.cluster.leader();
    await this.#untilRegistered();
  }

  async stop(nodeId: string, isPowerCut: boolean): Promise<void> {
    const { host, swarmd } = this.#member(nodeId);
    await (isPowerCut ? host.powerOff() : swarmd.stop("SIGKILL"));
    this.#hasLoss = true;
  }

  async start(nodeId: string): Promise<void> {
    const { host, swarmd } = this.#member(nodeId);
    await (host.isRunning ? swarmd.start() : swarmd.startWithMachine());
    await this.#untilRegistered();
  }

  async replace(nodeId: string): Promise<ClusterNode> {
    const { host, swarmd } = this.#member(nodeId);
    for (const name of fs.readdirSync(host.file("/var/lib/skep")))
      fs.rmSync(host.file(`/var/lib/skep/${name}`), { recursive: true });
    await swarmd.startWithMachine();
    await host.run("docker ps -aq | xargs -r docker rm -f && docker volume prune -af");
    await this.#lab.cluster.join(swarmd, "Worker");
    await this.#untilRegistered();
    const node = { id: (await this.#lab.cluster.object(swarmd)).ID, hostname: host.name };
    this.nodes.push(node);
    return node;
  }

  /** Brings all machines back, and removes the services, volumes and backups. */
  async clear(): Promise<void> {
    const [lab, { swarmd }] = [this.#lab, this.#manager];
    for (const { ID } of await swarmd.get<readonly { ID: string }[]>("/services"))
      await swarmd.delete(`/services/${ID}`);
    const away = lab.members.filter((member) => !member.swarmd.running);
    await Promise.all(
      away.map(({ host }) =>
        this.start(this.nodes.find(({ hostname }) => hostname === host.name)!.id),
      ),
    );
    await lab.cluster.allReady(1);
    for (const member of lab.members)
      await lab.cluster.changeNode(member.swarmd, { Availability: "active" });
    for (const service of Object.keys(SERVICES)) await lab.cleared(inStack(service as ServiceName));
    await until("no volume is left", async () => {
      const { Volumes } = await swarmd.get<SwarmVolumes>("/skep/v1/volumes");
      for (const { Name, NodeID } of Volumes)
        await swarmd.delete(`/skep/v1/volumes/${Name}?node=${NodeID}&force=1`);
      return Volumes.length === 0 || undefined;
    });
    for (const { host } of lab.members)
      fs.rmSync(host.file(BACKUPS), { recursive: true, force: true });
  }

  #member(nodeId: string): Member {
    return this.#lab.member(this.nodes.find(({ id }) => id === nodeId)!.hostname);
  }

  async #untilRegistered(): Promise<void> {
    const isBack = ({ swarmd }: Member): boolean => !swarmd.running || swarmd.registered;
    await until(
      "the nodes have registered",
      async () => this.#lab.members.every(isBack) || undefined,
    );
  }

  /** Whether the state of a node is not known yet, or a task on a node that is up starts or stops. */
  async #isBusy(): Promise<boolean> {
    const { swarmd } = this.#manager;
    const [nodes, tasks] = await Promise.all([
      swarmd.get<Node[]>("/nodes"),
      swarmd.get<Task[]>("/tasks"),
    ]);
    const runs = (id: string): boolean =>
      nodes.some(({ ID }) => ID === id) && this.#member(id).swarmd.running;
    const isUnderWay = ({ Status: { State }, DesiredState }: Task): boolean =>
      UNDER_WAY.includes(State) || (State === "running" && DesiredState !== "running");
    return (
      nodes.some(({ ID, Status }) => Status.State !== (runs(ID) ? "ready" : "down")) ||
      tasks.some((task) => runs(task.NodeID ?? "") && isUnderWay(task))
    );
  }
}

/** Runs one history on the lab's machines, and leaves them empty. */
export async function onMachines(
  lab: Lab,
  setup: Setup,
  use: (world: World) => Promise<void>,
): Promise<void> {
  const policy = setup.policy === "wait" ? "wait" : "start-empty";
  await swarm(lab, "update", "--volume-policy", policy, "--replace-stateful-after", "4s");
  const world = new LabWorld(lab, setup, await lab.member("m1").swarmd.get<Node[]>("/nodes"));
  await use(world);
  await world.clear();
}
