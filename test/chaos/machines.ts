import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { messageOf } from "../../lib/errors.ts";
import { LabDisk } from "../lab/disk.ts";
import { bareHost, kernelState } from "../lab/kernel-state.ts";
import { Lan } from "../lab/lan.ts";
import {
  isAlive,
  SystemCluster,
  until,
  type NodeInfo,
  type SystemNode,
} from "../system/cluster.ts";
import type { SwarmProcess } from "../system/swarm-process.ts";
import { pause } from "./pause.ts";

/** Enough for a manager to accept changes again after its disk was full. */
const DISK_MEGABYTES = 160;
const FLAGS = ["--runtime", "process", "--data-plane", "kernel"];
/** Path of the library in Debian's package libfaketime. */
const FAKETIME = `/usr/lib/${{ x64: "x86_64", arm64: "aarch64" }[process.arch as "x64"]}-linux-gnu/faketime/libfaketimeMT.so.1`;
/** libfaketime leaves two files here for every process that was killed, named by its process id. */
const SHARED_MEMORY = "/dev/shm";
/** Delay after which a service manager restarts a swarmd that exited. */
const RESTART_MS = 1_000;
/** Files that a running swarmd has in its state directory, whether in a swarm or not. */
const OWN_FILE = "swarmd.pid";
/** Longest time that `leave` may take. */
export const LEAVE_MS = 60_000;
/** The only error with which swarmd may exit by itself: its log cannot grow. */
const FULL_DISK = /the disk is full: free some space|ENOSPC/;

/** Why the machine cannot run the test; empty if it can. */
export function missingForChaos(): string {
  if (process.getuid?.() !== 0) return "network namespaces and mounts need root";
  if (!fs.existsSync(FAKETIME)) return `there is no ${FAKETIME}: apt-get install libfaketime`;
  return "";
}

/** A machine of a run: a network namespace, a disk, a clock, and a swarmd that is restarted when it exits. */
export interface Machine {
  readonly index: number;
  readonly namespace: string;
  /** The kernel's network state before swarmd was started. */
  readonly kernel: readonly string[];
  readonly disk: LabDisk;
  readonly swarmd: SwarmProcess;
  /** How far its clock is ahead, in libfaketime's format. */
  readonly clock: string;
  /** A fault has stopped it; it stays down until {@link Machines.boot}. */
  isOff: boolean;
}

/** Machines on their own network, whose tasks are processes. */
export class Machines {
  readonly cluster = new SystemCluster().withRealTimeouts();
  readonly all: Machine[] = [];
  /** Last output of each swarmd that exited by itself for a reason other than a full disk. */
  readonly ends: string[] = [];
  readonly lan: Lan;

  private constructor(lan: Lan) {
    this.lan = lan;
  }

  /** Starts machines m1…, w1… in one swarm; resolves when all are Ready. */
  static async open(managers: number, workers: number): Promise<Machines> {
    const machines = new Machines(await Lan.open("ch"));
    const { cluster, all } = machines;
    try {
      for (let i = 1; i <= managers; i++) await machines.#install(`m${i}`);
      for (let i = 1; i <= workers; i++) await machines.#install(`w${i}`);
      for (const machine of all) machines.boot(machine);
      for (const { swarmd } of all) await cluster.answering(swarmd);
      const [first, ...others] = all.map(({ swarmd }) => swarmd);
      assert.ok(first);
      await cluster.init(first);
      for (const node of others)
        await cluster.join(node, node.name.startsWith("m") ? "Manager" : "Worker");
      await cluster.allReady(managers);
    } catch (error) {
      await machines.close();
      throw error;
    }
    return machines;
  }

  machine(name: string): Machine {
    const found = this.all.find(({ swarmd }) => swarmd.name === name);
    assert.ok(found, `no machine is called ${name}`);
    return found;
  }

  /** Kills its swarmd, which stays down until {@link boot}. */
  async kill(machine: Machine): Promise<void> {
    machine.isOff = true;
    await machine.swarmd.stop("SIGKILL");
  }

  boot(machine: Machine): void {
    machine.isOff = false;
    if (machine.swarmd.pid === undefined) machine.swarmd.start();
  }

  setClock({ clock }: Machine, aheadSeconds: number): void {
    fs.writeFileSync(clock, `${aheadSeconds < 0 ? "" : "+"}${aheadSeconds}\n`);
  }

  /** Restarts every swarmd that has exited by itself, until the signal aborts. */
  async keepUp(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const machine of this.all) {
        const { swarmd, isOff } = machine;
        if (isOff || swarmd.pid !== undefined) continue;
        const last = swarmd.log().trimEnd().split("\n").at(-1) ?? "";
        if (!FULL_DISK.test(last)) this.ends.push(`${swarmd.name}: ${last}`);
        this.boot(machine);
      }
      await pause(RESTART_MS);
    }
  }

  /** Makes a machine a manager of the swarm again, whatever its role is now. */
  async makeManager({ swarmd }: Machine): Promise<void> {
    const { cluster } = this;
    await until(`${swarmd.name} is a manager`, async () => {
      const { Swarm } = await swarmd.get<NodeInfo>("/info");
      if (Swarm.ControlAvailable) {
        // Its demotion may be on record without having taken effect.
        const own = `/nodes/${Swarm.NodeID}?consistency=linearizable`;
        if ((await swarmd.get<SystemNode>(own)).Spec.Role === "manager") return true;
      }
      if (Swarm.LocalNodeState === "inactive") {
        await cluster.meet(await cluster.manager());
        await cluster.join(swarmd, "Manager");
      } else await cluster.changeNode(swarmd, { Role: "manager" });
      return undefined;
    });
  }

  /** Resolves when the local state of all managers is equal. */
  async agree(): Promise<void> {
    const managers = this.all.filter(({ swarmd }) => swarmd.name.startsWith("m"));
    await until("the managers' states are the same", async () => {
      for (const kind of ["services", "tasks", "configs", "networks"]) {
        const states = managers.map(({ swarmd }) =>
          swarmd.get<{ readonly ID: string }[]>(`/${kind}?consistency=local`),
        );
        const [first, ...others] = (await Promise.all(states)).map((objects) =>
          Object.fromEntries(objects.map((object) => [object.ID, object])),
        );
        for (const other of others) assert.deepEqual(other, first, kind);
      }
      return true;
    });
  }

  /** Resolves when the swarm's networks are gone from every kernel. */
  async unwired(): Promise<void> {
    for (const { swarmd, namespace, kernel } of this.all)
      await until(`${swarmd.name}'s kernel is as it was`, async () => {
        assert.deepEqual(await kernelState(bareHost(namespace)), kernel);
        return true;
      });
  }

  /** Makes every node leave its swarm; resolves to the leftover files. */
  async leave(): Promise<readonly string[]> {
    const left: string[] = [];
    for (const { swarmd, disk } of this.all.toReversed()) {
      await swarmd.post("/swarm/leave?force=true", undefined, LEAVE_MS).catch((cause: unknown) => {
        throw new Error(`${swarmd.name}: ${messageOf(cause)}`, { cause });
      });
      const entries = fs.readdirSync(disk.path, { recursive: true, withFileTypes: true });
      const files = entries.filter((entry) => !entry.isDirectory() && entry.name !== OWN_FILE);
      left.push(...files.map(({ parentPath, name }) => path.join(parentPath, name)));
    }
    return left;
  }

  /** Stops everything; leaves no process, mount, namespace or directory behind. */
  async close(): Promise<void> {
    for (const machine of this.all) await this.kill(machine);
    for (const { disk } of this.all) disk.scrap();
    await this.lan.close();
    await this.cluster.remove();
    for (const file of fs.readdirSync(SHARED_MEMORY)) {
      const [, pid] = /faketime_s[eh]m_(\d+)$/.exec(file) ?? [];
      if (pid && !isAlive(Number(pid))) fs.rmSync(path.join(SHARED_MEMORY, file), { force: true });
    }
  }

  async #install(name: string): Promise<void> {
    const index = this.all.length;
    const namespace = await this.lan.plug();
    const dir = path.join(this.cluster.root, name);
    const disk = new LabDisk(path.join(dir, "disk"));
    const clock = path.join(dir, "clock");
    const clocked = [
      `LD_PRELOAD=${FAKETIME}`,
      `FAKETIME_TIMESTAMP_FILE=${clock}`,
      "FAKETIME_CACHE_DURATION=1",
      "FAKETIME_DONT_FAKE_MONOTONIC=1",
      "NO_FAKE_STAT=1",
    ];
    const swarmd = this.cluster.place(name, FLAGS, {
      address: this.lan.address(index),
      prefix: ["nsenter", `--net=/run/netns/${namespace}`, "env", ...clocked],
      stateDir: path.join(disk.path, "swarm"),
    });
    disk.install(DISK_MEGABYTES);
    const kernel = await kernelState(bareHost(namespace));
    const machine = { index, namespace, kernel, disk, swarmd, clock, isOff: false };
    this.all.push(machine);
    this.setClock(machine, 0);
  }
}
