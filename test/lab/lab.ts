import type Docker from "dockerode";
import assert from "node:assert/strict";
import { IMAGE, importImage, makeBusyboxTar } from "../docker/busybox-image.ts";
import { skipWhere } from "../skip-where.ts";
import { TestSwarm, type SystemTask } from "../system/test-swarm.ts";
import { until } from "../system/until.ts";
import { containerMismatches, type TaskContainer } from "./container-mismatches.ts";
import { missingForMachines } from "./image.ts";
import { bareHost } from "./kernel-state.ts";
import type { LanFamilies } from "./lan.ts";
import type { Machine } from "./machine.ts";
import { HOOK_LIMIT_MS, Site } from "./site.ts";
import { SwarmdService } from "./swarmd-service.ts";

/** False also for a container that was removed since it was listed. */
async function isRunning(container: Docker.Container): Promise<boolean> {
  try {
    return (await container.inspect()).State.Running;
  } catch (error) {
    if ((error as { statusCode?: number }).statusCode === 404) return false;
    throw error;
  }
}

/** Image of the engines' containers, unless a suite chooses another. */
const BUSYBOX_ALONE: LabImage = { name: IMAGE, make: makeBusyboxTar };
/** Maximum time until a change has settled: a busy machine takes seconds to start a container. */
const SETTLE_MS = 90_000;
/** Maximum wait for running tasks before everything is checked again. */
const GLANCE_MS = 1_000;

/** An image that every engine of a lab has. */
export interface LabImage {
  readonly name: string;
  /** Creates its files below a directory; resolves to the tar file. */
  readonly make: (dir: string) => Promise<string>;
  /** Installs on a machine those of the files that its processes need. */
  readonly equip?: (machine: Machine, dir: string) => Promise<void>;
}

export interface LabOptions {
  readonly managers: number;
  readonly workers: number;
  readonly image?: LabImage;
  readonly families?: LanFamilies;
  /** swarmd's `--timeout-factor`. @default 1, because most suites wait for failures to be detected */
  readonly timeoutFactor?: number;
  /** The built checkout whose package is installed. @default this one */
  readonly checkout?: string;
  readonly beforeBoot?: (machine: Machine, dir: string) => void;
}

/** A machine of the swarm, and its swarmd. */
export interface Member {
  readonly host: Machine;
  readonly swarmd: SwarmdService;
}

/** A swarm of whole machines, each with Skep installed. Links can be cut, and machines frozen and switched off. */
export class Lab {
  readonly cluster = new TestSwarm<SwarmdService>();
  readonly members: Member[] = [];
  #site: Site | undefined;
  #outside = { namespace: "", address: "" };

  /** Boots machines m1…, w1… and joins them in one swarm; resolves when all are Ready. */
  async open(options: LabOptions): Promise<void> {
    const { managers, workers, image = BUSYBOX_ALONE, families, timeoutFactor = 1 } = options;
    const site = await Site.open({ families });
    this.#site = site;
    const tar = await image.make(site.dir);
    const names = (prefix: string, count: number): string[] =>
      Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);
    for (const name of [...names("m", managers), ...names("w", workers)]) {
      const host = await site.add(name);
      options.beforeBoot?.(host, site.dir);
      const swarmd = new SwarmdService(host);
      this.members.push({ host, swarmd });
      this.cluster.nodes.push(swarmd);
    }
    await allSettled(
      this.members.map(async ({ host, swarmd }) => {
        await host.boot();
        await importImage(host.docker, tar, image.name);
        await image.equip?.(host, site.dir);
        await swarmd.install(timeoutFactor, options.checkout);
      }),
    );
    const [first, ...others] = this.cluster.nodes;
    assert.ok(first);
    await this.cluster.init(first);
    for (const swarmd of others)
      await this.cluster.join(swarmd, swarmd.name.startsWith("m") ? "Manager" : "Worker");
    await this.cluster.allReady(managers);
    const address = site.lan.address(site.lan.size);
    this.#outside = { namespace: await site.lan.plug(), address };
  }

  get site(): Site {
    assert.ok(this.#site, "the lab is open in tests and hooks only");
    return this.#site;
  }

  /** Address of a host in the same network that is not part of the swarm. */
  get outsider(): string {
    return this.#outside.address;
  }

  /** The command line that runs a program of this machine on that host. */
  outside(...command: readonly string[]): readonly string[] {
    return bareHost(this.#outside.namespace).command(...command);
  }

  /** The command line that runs a command in a container. */
  within({ host, id }: TaskContainer, ...command: readonly string[]): readonly string[] {
    return this.member(host).host.command("docker", "exec", "--interactive", id, ...command);
  }

  member(name: string): Member {
    const found = this.members.find(({ host }) => host.name === name);
    assert.ok(found, `no machine is called ${name}`);
    return found;
  }

  /** Cuts the machine's link; no process is informed. */
  cut(name: string): Promise<void> {
    return this.site.lan.cut(this.member(name).host.index);
  }

  heal(name: string): Promise<void> {
    return this.site.lan.heal(this.member(name).host.index);
  }

  /** Freezes all processes of the machine. */
  freeze(name: string): void {
    this.member(name).host.setFrozen(true);
  }

  thaw(name: string): void {
    this.member(name).host.setFrozen(false);
  }

  /** Cuts the machine's power; its disk stays. */
  kill(name: string): Promise<void> {
    return this.member(name).host.powerOff();
  }

  /** Boots a machine that is off; resolves when its swarmd answers. */
  boot(name: string): Promise<void> {
    return this.member(name).swarmd.startWithMachine();
  }

  /** Containers of a service on the machines whose swarmd runs: the running ones, or all that are left. */
  async containers(service: string, all = false): Promise<readonly TaskContainer[]> {
    const filters = { label: [`com.docker.swarm.service.name=${service}`] };
    const found: TaskContainer[] = [];
    for (const { host, swarmd } of this.members) {
      if (!swarmd.running) continue;
      const list = await host.docker.listContainers({ all: true, filters });
      for (const { Id: id, Labels: labels } of list)
        // An engine whose disk was full keeps listing containers as running after they have exited.
        if (all || (await isRunning(host.docker.getContainer(id))))
          found.push({ id, host: host.name, taskId: labels["com.docker.swarm.task.id"] ?? "" });
    }
    return found;
  }

  /** Resolves when exactly this many tasks run, each in its own container, and no other container does. */
  settled(service: string, replicas: number): Promise<readonly SystemTask[]> {
    return until(
      `${replicas} containers of ${service} run, one for each task`,
      async () => {
        const tasks = await this.cluster.running(service, replicas, GLANCE_MS);
        assert.deepEqual(containerMismatches(tasks, await this.containers(service)), []);
        return tasks;
      },
      SETTLE_MS,
    );
  }

  /** Resolves when no host has a container of the service any more. */
  async cleared(service: string): Promise<void> {
    await until(
      `no container of ${service} is left`,
      async () => {
        assert.deepEqual(await this.containers(service, true), []);
        return true;
      },
      SETTLE_MS,
    );
  }

  /** The last lines of each machine's journal, and of its swarmd's log. */
  logs(): string {
    const nodes = this.cluster.nodes.map(
      (node) => `--- ${node.name}'s swarmd\n${node.logTail()}\n`,
    );
    return [this.#site?.logs() ?? "", ...nodes].join("\n");
  }

  async close(): Promise<void> {
    await this.#site?.close();
  }
}

/** Like `Promise.all`, but rejects only after all promises have settled, so that the machines can be removed. */
async function allSettled(jobs: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(jobs);
  await Promise.all(jobs);
}

/** Gives a suite its own lab; prints the logs after a test that failed. */
export function useLab(options: LabOptions): Lab {
  const lab = new Lab();

  before(async function () {
    this.timeout(HOOK_LIMIT_MS);
    skipWhere(this, missingForMachines());
    try {
      await lab.open(options);
    } catch (error) {
      process.stderr.write(lab.logs());
      throw error;
    }
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(lab.logs());
  });

  after(async function () {
    this.timeout(HOOK_LIMIT_MS);
    await lab.close();
  });

  return lab;
}
