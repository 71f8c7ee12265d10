import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { promisify } from "node:util";
import { until, type SystemTask } from "../system/cluster.ts";
import type { TaskContainer } from "./container-mismatches.ts";
import { APP_IMAGE } from "./app/app-image.ts";
import { SCRIPTS, scriptsBelow } from "./app/image.ts";
import type { NameAnswer } from "./app/name-answer.ts";
import type { Failure, Tally, Visits } from "./app/visits.ts";
import { SWARM_SOCKET } from "./install-skep.ts";
import type { Lab } from "./lab.ts";
import { Visitor } from "./visitor.ts";

const run = promisify(execFile);

/** Port of `app/whoami.ts`. */
export const WHOAMI_PORT = 8000;
const WHOAMI = ["node", `${SCRIPTS}/whoami.js`];
/** Maximum time that a command may take: busy machines need seconds to start Node. */
const COMMAND_LIMIT_MS = 120_000;
const SECOND_NS = 1e9;
const FAILURES_SHOWN = 10;

/** Optional properties of a service on overlays. */
export interface OverlayService {
  readonly networks: readonly string[];
  /** @default one */
  readonly replicas?: number;
  /** Runs on every suitable node, instead of replicas. */
  readonly isGlobal?: boolean;
  /** @default app/whoami.ts, with a health check */
  readonly command?: readonly string[];
  readonly constraints?: readonly string[];
  /** Name servers of its tasks for names outside the cluster. */
  readonly resolvers?: readonly string[];
  /** Its tasks are processes of the node, not containers. */
  readonly isProcess?: boolean;
  /** Docker's `EndpointSpec`. */
  readonly endpoint?: object;
  readonly labels?: Readonly<Record<string, string>>;
}

/** A lab whose hosts have {@link APP_IMAGE}, with services on overlays and their clients. */
export class OverlayLab {
  readonly lab: Lab;

  constructor(lab: Lab) {
    this.lab = lab;
  }

  /** Runs the machine's docker command against Skep, on a manager or on `host`. */
  async docker(args: readonly string[], host?: string): Promise<string> {
    const { machine } = host ? this.lab.member(host).swarmd : await this.lab.cluster.manager();
    return output(machine.command("docker", `--host=unix://${SWARM_SOCKET}`, ...args));
  }

  /** Creates an overlay; `more` is Docker's JSON with further properties. */
  async network(name: string, more: object = {}): Promise<void> {
    const manager = await this.lab.cluster.manager();
    await manager.post("/networks/create", { Name: name, Driver: "overlay", ...more });
  }

  async removeNetwork(name: string): Promise<void> {
    await until(`network ${name} is removed`, async () => {
      await (await this.lab.cluster.manager()).delete(`/networks/${name}`);
      return true;
    });
  }

  spec(name: string, service: OverlayService): Record<string, unknown> {
    const { networks, replicas = 1, isGlobal = false, command = WHOAMI, isProcess } = service;
    const test = ["CMD-SHELL", `nc 127.0.0.1 ${WHOAMI_PORT} </dev/null`];
    const hasHealth = command === WHOAMI && !isProcess;
    const program = isProcess
      ? { Image: "process", Args: WHOAMI }
      : { Image: APP_IMAGE.name, Command: command };
    return {
      Name: name,
      Labels: { ...service.labels, ...(isProcess ? { "skep.runtime": "process" } : {}) },
      TaskTemplate: {
        ContainerSpec: {
          ...program,
          Env: [`SERVICE=${name}`],
          StopGracePeriod: 2 * SECOND_NS,
          DNSConfig: { Nameservers: service.resolvers ?? [] },
          ...(hasHealth ? { Healthcheck: { Test: test, Interval: SECOND_NS } } : {}),
        },
        Networks: networks.map((Target) => ({ Target })),
        RestartPolicy: { Condition: "any", Delay: 0 },
        Placement: { Constraints: service.constraints ?? [] },
      },
      Mode: isGlobal ? { Global: {} } : { Replicated: { Replicas: replicas } },
      UpdateConfig: { Parallelism: 1, Monitor: 1, Order: "start-first" },
      EndpointSpec: service.endpoint,
    };
  }

  async create(name: string, service: OverlayService): Promise<void> {
    await (await this.lab.cluster.manager()).post("/services/create", this.spec(name, service));
  }

  /** Replaces a service's spec. */
  async change(name: string, service: OverlayService): Promise<void> {
    const { cluster } = this.lab;
    await until(`${name} is changed`, async () => {
      const { Version } = await cluster.service(name);
      const where = `/services/${name}/update?version=${Version.Index}`;
      await (await cluster.manager()).post(where, this.spec(name, service));
      return true;
    });
  }

  async remove(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.lab.cluster.removeService(name);
  }

  /** Creates a service and resolves to its containers when all are running. */
  async serve(
    name: string,
    service: OverlayService,
    count = service.replicas ?? 1,
  ): Promise<readonly TaskContainer[]> {
    await this.create(name, service);
    return this.containers(name, count);
  }

  /** The containers of a service, as soon as `count` are running. */
  async containers(name: string, count: number): Promise<readonly TaskContainer[]> {
    await this.lab.settled(name, count);
    return this.lab.containers(name);
  }

  /** Starts a visitor in a container. */
  sendFrom(from: TaskContainer, visits: Partial<Visits>): Visitor {
    return Visitor.send(this.lab.within(from, "node", `${SCRIPTS}/visitor.js`), visits);
  }

  /** Starts a visitor outside the cluster. It represents another machine, so it does not wait for the hosts' work. */
  sendFromOutside(visits: Partial<Visits>): Visitor {
    return Visitor.send(
      this.lab.outside("nice", "-n", "-15", process.execPath, this.#script("visitor")),
      visits,
    );
  }

  /** Starts a script of `app` outside the cluster; returns the function that ends it. */
  serveOutside(name: string, ...options: readonly string[]): () => Promise<void> {
    const script = this.#script(name);
    const [program = "", ...args] = this.lab.outside(process.execPath, script, ...options);
    const server = spawn(program, args, { stdio: "inherit" });
    const ended = once(server, "exit");
    return async () => {
      server.kill();
      await ended;
    };
  }

  /** Path of a script of the image outside containers. */
  #script(name: string): string {
    return path.join(scriptsBelow(this.lab.site.dir), `${name}.js`);
  }

  /** Runs a command in a container; resolves to its output. */
  runIn(from: TaskContainer, ...command: readonly string[]): Promise<string> {
    return output(this.lab.within(from, ...command));
  }

  /** The name server's answer in a container. */
  async lookup(
    from: TaskContainer,
    ...names: readonly string[]
  ): Promise<Readonly<Record<string, NameAnswer>>> {
    const answers = await this.runIn(from, "node", `${SCRIPTS}/lookup.js`, ...names);
    return JSON.parse(answers) as Record<string, NameAnswer>;
  }
}

async function output([program = "", ...args]: readonly string[]): Promise<string> {
  const { stdout } = await run(program, args, { timeout: COMMAND_LIMIT_MS });
  return stdout.trim();
}

/** A line for each of the first failures. */
export function summaryOf(failures: readonly Failure[]): string {
  return failures
    .slice(0, FAILURES_SHOWN)
    .map(({ at, target, reason }) => `${new Date(at).toISOString()} ${target}: ${reason}`)
    .join("\n");
}

/** Resolves to the result of a visitor; fails if any of its requests did. */
export async function allAnswered(visitor: Visitor): Promise<Tally> {
  const tally = await visitor.tally();
  const { asked, failures } = tally;
  assert.equal(
    failures.length,
    0,
    `${failures.length} of ${asked} failed:\n${summaryOf(failures)}`,
  );
  return tally;
}

/** Addresses of a task on overlays, without prefix lengths. */
export function addressesOf(task: SystemTask): readonly string[] {
  return (task.NetworksAttachments ?? []).flatMap(({ Addresses }) =>
    (Addresses ?? []).map((address) => address.replace(/\/.*$/, "")),
  );
}
