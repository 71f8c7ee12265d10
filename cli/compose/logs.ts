/** Prints the logs of a project's services as Compose does. */
import { hasEnded } from "../../contract/views/lifecycle.ts";
import { MAIN_CONTAINER, stepName } from "../../contract/api/extra-containers.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { REQUESTS_CONTAINER } from "../../contract/sites/site-option.ts";
import { sleep } from "../../lib/clock.ts";
import { Scope } from "../../lib/scope.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { sinceSeconds } from "../flags/since.ts";
import { ReadPosition } from "../logs/read-position.ts";
import { serviceLines, type LineQuery, type ServiceLine } from "../logs/service-lines.ts";
import {
  exitCodeIn,
  replicaOf,
  rereadContainers,
  tasksOfAll,
  type ProjectContainer,
} from "./containers.ts";
import type { Project, ProjectService } from "./project.ts";

/** The flags of `docker compose logs`, as commander names them. */
export interface ProjectLogOptions {
  /** Goes on until nothing runs any more, or the signal aborts. Also shows tasks and services that start later. */
  readonly follow?: boolean | undefined;
  /** With `follow`: while this holds, it goes on even if nothing runs, as before the tasks of a deployment. @default never */
  readonly expectsTasks?: () => boolean;
  /** With `follow`: the IDs of the tasks whose exits are not printed. @default those that have ended when it begins */
  readonly earlier?: ReadonlySet<string>;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  /** Lines of each container, or `all`. */
  readonly tail?: string | undefined;
  /** Only the replica with this number. */
  readonly index?: number | undefined;
  readonly timestamps?: boolean | undefined;
  /** @default true */
  readonly color?: boolean | undefined;
  /** @default true */
  readonly logPrefix?: boolean | undefined;
}

const POLL_MS = 500;
/** Between the end of a task and its successor, nothing runs for a moment. */
const IDLE_POLLS = 2;
/** How far this machine's clock may be ahead of a node's. */
const SKEW_MS = 15 * 60_000;
/** The existing log is sorted by time in parts of this many characters. */
const SORTED_CHARS_MAX = 32 << 20;
const MS_PER_S = 1000;
const COLOURS = [36, 33, 32, 35, 34];
const STEP_PREFIX = stepName(0).slice(0, -1);

/** A line that is to be printed, and the name of its container. */
type Shown = readonly [name: string, line: ServiceLine];

class ProjectLog {
  isComplete = true;
  readonly #project: Project;
  readonly #services: readonly ProjectService[];
  readonly #options: ProjectLogOptions;
  readonly #context: Context;
  readonly #sinceMs: number;
  readonly #untilMs: number;
  readonly #position = new ReadPosition();
  /** By the IDs of tasks. Undefined for one that no longer exists. */
  readonly #replicas = new Map<string, number | undefined>();
  readonly #colours = new Map<string, number>();
  /** The containers, as `TASK.KEY`, whose exits are known. */
  readonly #exited = new Set<string>();
  readonly #warnings = new Set<string>();
  #width = 0;

  constructor(
    project: Project,
    services: readonly ProjectService[],
    options: ProjectLogOptions,
    context: Context,
  ) {
    this.#project = project;
    this.#services = services;
    this.#options = options;
    this.#context = context;
    const msOf = (time: string | undefined): number | undefined =>
      time ? Number(sinceSeconds(time, context.clock.now())) * MS_PER_S : undefined;
    this.#sinceMs = msOf(options.since) ?? 0;
    this.#untilMs = msOf(options.until) ?? Infinity;
  }

  async run(): Promise<void> {
    const { follow, expectsTasks, earlier } = this.#options;
    // Ask this first, because tasks may come and go while the existing log is read.
    const isExpecting = expectsTasks?.();
    const recentMs = Math.max(this.#sinceMs, this.#context.clock.now() - SKEW_MS);
    const containers = await this.#containers();
    const services = deployedOf(containers);
    const tasks = await this.#readTasks(services);
    const ended = new Set(tasks.filter(hasEnded).map(({ ID }) => ID));
    // This marks the exits from before the command as seen, without printing them.
    this.#newExits(containers, earlier ? tasks.filter(({ ID }) => earlier.has(ID)) : tasks);
    await this.#printPast(services);
    if (!follow) return;
    this.#context.out.write(this.#newExits(containers, tasks));
    if (isExpecting || containers.some(({ isActive }) => isActive))
      await this.#follow(containers, ended, recentMs);
  }

  /**
   * A line for each exit that no earlier call has seen. Exits are read from the tasks rather than the containers'
   * states, since a replica may be running again by the next poll.
   */
  #newExits(containers: readonly ProjectContainer[], tasks: readonly Task[]): string {
    let lines = "";
    for (const one of containers) {
      const { deployed, container, key } = one.service;
      for (const task of tasks) {
        if (task.ServiceID !== deployed?.ID || this.#replicas.get(task.ID) !== one.index) continue;
        const code = deployed && exitCodeIn(task, container, deployed);
        if (code === undefined || this.#exited.has(`${task.ID}.${key}`)) continue;
        this.#exited.add(`${task.ID}.${key}`);
        lines += `${shortName(one)} exited with code ${code}\n`;
      }
    }
    return lines;
  }

  async #containers(): Promise<readonly ProjectContainer[]> {
    const { index: only } = this.#options;
    const all = await rereadContainers(this.#project, this.#services);
    const wanted = all.filter(({ index }) => !only || index === only);
    for (const one of wanted) this.#width = Math.max(this.#width, shortName(one).length);
    return wanted;
  }

  async #readTasks(services: readonly Service[]): Promise<readonly Task[]> {
    const tasks = await tasksOfAll(this.#project.api, services);
    for (const { ID } of services) {
      const own = tasks.filter(({ ServiceID }) => ServiceID === ID);
      for (const task of own) this.#replicas.set(task.ID, replicaOf(task, own));
    }
    return tasks;
  }

  /**
   * Prints the existing log, sorted by time: the nodes send their tasks' lines in any order, but successive tasks of
   * one replica are printed under one name.
   */
  async #printPast(services: readonly Service[]): Promise<void> {
    const { tail } = this.#options;
    // With `--tail 0`, still read one line: it tells where the existing log ends.
    const query = { since: secondsOf(this.#sinceMs), tail: tail === "0" ? "1" : tail };
    let held: Shown[] = [];
    let chars = 0;
    const flush = async (): Promise<void> => {
      const sorted = held.toSorted(
        ([, a], [, b]) => Number(a.timestamp > b.timestamp) - Number(a.timestamp < b.timestamp),
      );
      [held, chars] = [[], 0];
      for (const one of sorted) await this.#print(one);
    };
    const scope = new Scope(this.#context.signal);
    for (const service of services)
      scope.run(async (signal) => {
        for await (const one of this.#lines(service, query, signal)) {
          this.#position.pass(one[1]);
          if (tail !== "0") held.push(one);
          chars += one[1].text.length + one[1].timestamp.length;
          if (chars > SORTED_CHARS_MAX) await flush();
        }
      });
    try {
      await scope.join();
    } finally {
      await flush();
    }
  }

  /** @param ended the tasks that had ended before the existing log was read, and so have no new lines */
  async #follow(
    first: readonly ProjectContainer[],
    ended: ReadonlySet<string>,
    sinceMs: number,
  ): Promise<void> {
    const { clock, signal, out } = this.#context;
    const printNew = async (
      service: Service,
      follow: true | undefined,
      until: AbortSignal,
    ): Promise<void> => {
      const isNew = this.#position.reading();
      for await (const one of this.#lines(service, { follow, since: secondsOf(sinceMs) }, until))
        if (!ended.has(one[1].taskId) && isNew(one[1])) await this.#print(one);
    };
    const followed = new Set<string>();
    const scope = new Scope(signal);
    let containers = first;
    let exits = "";
    try {
      for (let idle = 0; idle < IDLE_POLLS && clock.now() < this.#untilMs;) {
        for (const service of deployedOf(containers).filter(({ ID }) => !followed.has(ID))) {
          followed.add(service.ID);
          // If the server ends the stream, as after a change of leader, the next round opens another.
          scope.run((until) =>
            printNew(service, true, until).then(() => void followed.delete(service.ID)),
          );
        }
        await sleep(clock, POLL_MS, scope.signal);
        // Print exits one poll late, so that they come after the containers' last lines.
        out.write(exits);
        containers = await this.#containers();
        exits = this.#newExits(containers, await this.#readTasks(deployedOf(containers)));
        idle =
          this.#options.expectsTasks?.() || containers.some(({ isActive }) => isActive)
            ? 0
            : idle + 1;
      }
    } finally {
      await scope.close();
    }
    // A followed log never ends by itself. So read once more without following, to get the lines that were still on
    // their way.
    for (const service of deployedOf(containers)) await printNew(service, undefined, signal);
    out.write(exits);
  }

  async *#lines(service: Service, query: LineQuery, signal: AbortSignal): AsyncIterable<Shown> {
    const own = this.#services.filter(({ name }) => name === service.Spec.Name);
    const { index: only } = this.#options;
    for await (const line of serviceLines(this.#project.api, service, query, signal)) {
      if (typeof line === "string") {
        this.#warn(line);
        continue;
      }
      const { container = MAIN_CONTAINER, taskId } = line;
      const isRequest = container === REQUESTS_CONTAINER;
      const writer = isRequest || container.startsWith(STEP_PREFIX) ? MAIN_CONTAINER : container;
      const key = own.find((one) => one.container === writer)?.key;
      if (key === undefined || Date.parse(line.timestamp) > this.#untilMs) continue;
      if (isRequest) {
        if (!only) yield [`${key}${REQUESTS_CONTAINER}`, line];
        continue;
      }
      if (!this.#replicas.has(taskId)) await this.#readTasks([service]);
      const index = this.#replicas.get(taskId);
      this.#replicas.set(taskId, index);
      if (!only || index === only) yield [index ? `${key}-${index}` : key, line];
    }
  }

  #warn(text: string): void {
    this.isComplete = false;
    if (!this.#warnings.has(text)) this.#context.err.write(`swarm: ${text}\n`);
    this.#warnings.add(text);
  }

  /** As in Compose, both streams go to standard output. */
  async #print([name, { timestamp, text }]: Shown): Promise<void> {
    const { timestamps, logPrefix = true } = this.#options;
    const { out } = this.#context;
    out.write(`${logPrefix ? this.#prefix(name) : ""}${timestamps ? `${timestamp} ` : ""}${text}`);
    await out.drained();
  }

  #prefix(name: string): string {
    const { out, env } = this.#context;
    const plain = `${name.padEnd(this.#width)}  | `;
    if (this.#options.color === false || !out.isTTY || env["NO_COLOR"]) return plain;
    const at = this.#colours.get(name) ?? this.#colours.size;
    this.#colours.set(name, at);
    return `\u001b[${COLOURS[at % COLOURS.length]}m${plain}\u001b[0m`;
  }
}

const shortName = ({ service, index }: ProjectContainer): string => `${service.key}-${index}`;

const secondsOf = (ms: number): string | undefined =>
  ms > 0 ? (ms / MS_PER_S).toFixed(3) : undefined;

function deployedOf(containers: readonly ProjectContainer[]): readonly Service[] {
  return [...new Set(containers.flatMap(({ service }) => service.deployed ?? []))];
}

/**
 * Prints the logs of `services`, which need not be deployed yet. Returns normally when `signal` or the context's aborts.
 * @throws QuietExit after it has said that a node's lines are missing
 */
export async function printProjectLogs(
  project: Project,
  services: readonly ProjectService[],
  options: ProjectLogOptions,
  context: Context,
  signal: AbortSignal = context.signal,
): Promise<void> {
  const log = new ProjectLog(project, services, options, { ...context, signal });
  try {
    await log.run();
  } catch (error) {
    if (!signal.aborted && !context.signal.aborted) throw error;
  }
  if (!log.isComplete && !signal.aborted) throw new QuietExit(1);
}
