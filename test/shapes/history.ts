/** One history: a shape is deployed, goes through operations and faults, and has to converge when they are over. */
import { send } from "../../client/api.ts";
import type { DataOperation } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Tally } from "./tally.ts";
import { SimCluster, type ClusterSetup } from "./sim/cluster.ts";
import type { SimNode } from "./sim/node.ts";
import { demand } from "../sim/violation.ts";
import { backUp, BACKUP_FAULTS, BACKUP_OPERATIONS, dueTimes } from "./backups.ts";
import { chooseCopies, GOING_BACK, takeSnapshot, type Snapshot } from "./going-back.ts";
import {
  fateOf,
  Machines,
  qualityOf,
  roleOf,
  serves,
  serviceOf,
  type Program,
  type Quality,
} from "./machines.ts";
import { deployment, FAULTS, OPERATIONS, type Choices, type Command } from "./operations.ts";
import { nameOf, Oracle } from "./oracle.ts";
import { Sets } from "./sets.ts";
import { hasBackups, STACK, type Shape, type ShapeName } from "./shapes.ts";

/** How long the swarm may take to converge. It is less than an update's deadline, which would end a hanging one. */
const CONVERGENCE_MAX_MS = 300_000;
/** A node lists its volumes for the findings every few heartbeats. */
const FINDING_MAX_MS = 30_000;
/** The delay before another attempt doubles, so it is about as long as the faults have lasted. */
const RETRY_MAX_MS = 1_200_000;
const DRAIN_MS = 10_000;
const LOOK_MS = 1_000;
/** The swarm has converged when this many looks in a row find nothing missing. */
const CALM_LOOKS = 3;

const ALL_FAULTS = { ...FAULTS, ...BACKUP_FAULTS };
const ACTIONS = { ...OPERATIONS, ...BACKUP_OPERATIONS, ...GOING_BACK, ...ALL_FAULTS };

export type StepName = keyof typeof ACTIONS;

export interface Setup<Name = ShapeName> extends ClusterSetup {
  readonly shape: Name;
}

export interface Step<Name = StepName> extends Choices {
  readonly name: Name;
  /** The time until the next step. An operation also waits until the previous one's command has returned. */
  readonly pauseMs: number | "until calm";
}

/** What a service should run. */
interface Goal {
  readonly service: string;
  readonly release: string;
  readonly replicas: number;
  readonly status: string;
  /** Whether its release is good, and its update is not paused. */
  readonly isSound: boolean;
}

function goalOf({ Spec, UpdateStatus }: Service): Goal {
  const release = Spec.TaskTemplate.ContainerSpec?.Image?.split(":")[1] ?? "";
  return {
    service: roleOf(Spec.Name, Spec.TaskTemplate.ContainerSpec?.Env),
    release,
    replicas: Spec.Mode?.Replicated?.Replicas ?? 0,
    status: UpdateStatus ? `${UpdateStatus.State}: ${UpdateStatus.Message}` : "",
    isSound: qualityOf(release) === "good" && !UpdateStatus?.State?.endsWith("paused"),
  };
}

export class History {
  readonly shape: Shape;
  readonly cluster: SimCluster;
  readonly oracle: Oracle;
  readonly sets: Sets;
  /** What has happened, for the report of a failure. */
  readonly lines: string[] = [];
  /** The service that operations on one service take. */
  readonly main: string;
  /** The size of that service that the user has last asked for. */
  replicas: number;
  wasScaled = false;
  /** The releases that the user has deployed. A bad one is listed again for each forced restart. */
  readonly releases: string[] = [];
  /** The nodes that may be drained, with the ends of their events in the oracle. */
  drained: { readonly id: string; readonly end: () => void }[] = [];
  /** The workers that are off or silent. */
  readonly away = new Set<SimNode>();
  readonly snapshots: Snapshot[] = [];
  isElecting = false;
  /** How many steps make the commands of backups hang. */
  hangs = 0;
  /** Whether the last interruption has come after a restore's point of no return. */
  hadToFinishRestore = false;
  readonly #setup: Setup<string>;
  protected readonly tally: Tally;
  protected readonly machines = new Machines(() => this.cluster.nodes);
  readonly #background: Promise<void>[] = [];
  readonly #startMs: number;
  /** Whether a fault or a bad release may have paused an update. */
  #hadTrouble = false;
  #hasGoneBack = false;
  /** Called for each write of the leader, and each request to a node. */
  #onMoment: (() => void) | undefined;

  constructor(setup: Setup<string>, shape: Shape, tally: Tally) {
    this.shape = shape;
    this.main = Object.keys(shape.services)[0]!;
    this.replicas = shape.services[this.main]!.replicas[0];
    this.#setup = setup;
    this.tally = tally;
    this.cluster = new SimCluster(setup, {
      onChange: () => this.#look(),
      onRequest: () => {
        this.#look();
        this.#onMoment?.();
      },
      onRead: () => this.onRead(),
      onPropose: () => this.#onMoment?.(),
      commandHangs: () => this.hangs > 0,
      fateOf: (task, random) =>
        fateOf(task, random, !shape.services[serviceOf(task)]?.awaitsMigration),
      hostPathsOf: (nodeId) => this.machines.hostPathsOf(nodeId),
    });
    this.#startMs = this.cluster.nowMs;
    this.sets = new Sets(shape, this.cluster, (line) => this.log(line));
    this.oracle = new Oracle({
      shape,
      waits: setup.policy === "wait",
      machines: this.machines,
      sets: this.sets,
      nowMs: () => this.cluster.nowMs,
      log: (line) => this.log(line),
    });
  }

  log(line: string): void {
    this.lines.push(`${((this.cluster.nowMs - this.#startMs) / 1000).toFixed(2)} ${line}`);
  }

  /** @throws Violation */
  run(steps: readonly Step<string>[]): Promise<void> {
    return this.cluster.drive(async () => {
      await this.begin();
      let command: Promise<unknown> = Promise.resolve();
      for (const step of steps) {
        const snapshot = takeSnapshot(this);
        if (snapshot) this.snapshots.push(snapshot);
        if (step.name in ALL_FAULTS) await this.#take(step);
        else {
          await command;
          command = this.#take(step).catch((error: unknown) => this.cluster.fail(error));
        }
        if (step.pauseMs === "until calm") await command.then(() => this.#untilCalm());
        else await this.cluster.sleep(step.pauseMs);
      }
      await command;
      await Promise.all(this.#background);
      while (this.drained.length > 0) await OPERATIONS.activate(this);
      await this.heal();
    });
  }

  /** The name of the deployed service with that role. */
  nameOf(role: string): string {
    return `${STACK}_${role}`;
  }

  protected async begin(): Promise<void> {
    await this.release();
    for (const [service, { saves }] of Object.entries(this.shape.services))
      if (saves) demand(await backUp(this, service), "no-backup", () => "nothing has gone wrong");
  }

  protected act(name: string, choices: Choices): Promise<boolean> {
    return ACTIONS[name as StepName](this, choices);
  }

  /** Decides for a replica that waits for its user. Returns whether there was one. */
  protected async chooseData(): Promise<boolean> {
    return this.#hasGoneBack && (await chooseCopies(this));
  }

  protected look(): void {
    this.sets.look();
    this.oracle.look();
  }

  /** Called halfway through reading a volume for a backup. */
  protected onRead(): void {}

  /** One of the programs that `fits`. */
  program(pick: number, fits: (program: Program) => boolean): Program | undefined {
    const all = this.machines.programs().filter(fits);
    return all[pick % all.length];
  }

  /** One of `nodes`, and mostly one on which something runs. */
  node(pick: number, nodes: readonly SimNode[]): SimNode {
    const busy = this.program(pick, ({ body, node }) => body.running && nodes.includes(node));
    return busy && pick % 5 !== 4 ? busy.node : nodes[pick % nodes.length]!;
  }

  /** The history does not end before `work` has. */
  inBackground(work: () => Promise<void>): void {
    this.#background.push(work().catch((error: unknown) => this.cluster.fail(error)));
  }

  /** Runs a user's command through the client library. Resolves with whether it has succeeded. */
  async command(about: string, use: Command): Promise<boolean> {
    const { isDone, text } = await this.cluster.command((client) =>
      use({
        client,
        api: client.api,
        clock: client.clock,
        signal: client.signal,
        random: async () => ({ float: () => 0 }),
        onStep: () => {},
        onWarning: () => {},
      }),
    );
    this.log(`  ${about} ${isDone ? "done" : `failed: ${text.replaceAll("\n", " | ")}`}`);
    return isDone;
  }

  /** A command that asks for replicas of `service` to stop. */
  stopping(service: string, about: string, use: Command): Promise<boolean> {
    const end = this.oracle.begin(service, "stopped");
    return this.command(about, use).finally(end);
  }

  /** A command that writes the main service. Once that has had two sizes, the command may remove replicas. */
  rewriting(about: string, use: Command): Promise<boolean> {
    return this.wasScaled ? this.stopping(this.main, about, use) : this.command(about, use);
  }

  /** Runs `work`, and lets the fault of the interruption strike if the work reaches its moment. */
  async interrupted(choices: Choices, work: () => Promise<boolean>): Promise<boolean> {
    const { interruption, ...rest } = choices;
    if (!interruption) return work();
    const { name, moment } = interruption;
    let moments = 0;
    let fault: Promise<void> | undefined;
    this.#onMoment = (): void => {
      if (moments++ !== moment) return;
      // The caller is the leader itself, which cannot be ended in the middle of a function.
      fault = this.cluster.sleep(0).then(() => this.#take({ ...rest, name }));
      this.tally.add("interruption");
    };
    const isDone = await work();
    this.#onMoment = undefined;
    await fault;
    const { service, dataOperation } = this.cluster.view;
    this.hadToFinishRestore =
      [...service.all()].some(({ holds }) => holds.some(({ isPinned }) => isPinned)) ||
      [...dataOperation.all()].some(({ restore }) => restore?.isDone);
    return isDone;
  }

  /** Repeats a command until there is a leader that takes it. */
  async insist(about: string, use: Command): Promise<void> {
    while (!(await this.command(about, use))) await this.cluster.sleep(LOOK_MS);
  }

  /** Notes that the user deploys a new release, and returns its tag. */
  nextRelease(quality: Quality): string {
    const release = `${this.releases.length + 1}-${quality}`;
    this.releases.push(release);
    this.#hadTrouble ||= quality !== "good";
    return release;
  }

  /** Deploys the shape with a new release. */
  deploy(quality: Quality): Promise<boolean> {
    const release = this.nextRelease(quality);
    const variables = { TAG: release, REPLICAS: String(this.replicas) };
    return this.rewriting(release, deployment(STACK, this.shape.compose, variables));
  }

  async #take(step: Omit<Step<string>, "pauseMs">): Promise<void> {
    this.log(step.name);
    this.#hasGoneBack ||= step.name in GOING_BACK;
    this.#hadTrouble ||=
      this.#hasGoneBack ||
      step.name in ALL_FAULTS ||
      ["reboot", "backup recover", "promote", "demote"].includes(step.name);
    const isDone = await this.act(step.name, step);
    this.tally.add(`${this.#setup.shape}: ${step.name}${isDone ? "" : " refused"}`);
  }

  /** It is called from within agents, which would take a violation for the failure of a task. */
  #look(): void {
    try {
      this.look();
    } catch (error) {
      this.cluster.fail(error);
    }
  }

  /** Waits until the swarm has converged. Replicas may wait for a drained node, so that gets a fixed time. */
  async #untilCalm(): Promise<void> {
    await Promise.all(this.#background);
    await (this.drained.length > 0 ? this.cluster.sleep(DRAIN_MS) : this.converge());
  }

  /** Deploys a good release while nothing is wrong. */
  protected async release(): Promise<void> {
    // A deployment fails if the swarm rolls a service back at that very moment, and tells the user to try again.
    const isTaken = (await this.deploy("good")) || (await this.deploy("good"));
    const isDone = isTaken && (await this.converge());
    demand(isDone, "not-converged", () => "a good release was refused or paused");
  }

  /** After the faults and the drains, the swarm must converge, and a good release must end any paused update. */
  protected async heal(): Promise<void> {
    if (hasBackups(this.shape)) await this.#finishRestores();
    const isWhole = await this.converge();
    if (!isWhole) {
      demand(this.#hadTrouble, "paused-without-cause", () => "nothing has gone wrong");
      this.log("the user repairs the stack");
      await this.release();
    }
    if (hasBackups(this.shape)) await this.#demandBackups();
    this.oracle.audit();
    await this.#demandFindings();
  }

  /** Waits while `problem` names one, which a further attempt of an operation has to solve. */
  async #awaitAttempts(invariant: string, problem: () => Promise<string>): Promise<void> {
    const untilMs = this.cluster.nowMs + RETRY_MAX_MS;
    for (let text = await problem(); text !== ""; text = await problem()) {
      demand(this.cluster.nowMs < untilMs, invariant, () => text);
      await this.cluster.sleep(5 * LOOK_MS);
    }
  }

  /** A restore that was interrupted between two volumes must be finished without its user. */
  #finishRestores(): Promise<void> {
    return this.#awaitAttempts("restore-unfinished", async () => {
      const services = await send(this.cluster.client().api, "GET /services");
      const stuck = services.find(({ HalfRestoredSlots }) => HalfRestoredSlots);
      return stuck
        ? `${stuck.Spec.Name} stays stopped: ${JSON.stringify(await this.#operations())}`
        : "";
    });
  }

  /** The latest scheduled backup must be made however often it has failed, and its replicas must run again. */
  async #demandBackups(): Promise<void> {
    const { nowMs } = this.cluster;
    const dueMs = dueTimes(this.#startMs).findLast((atMs) => atMs < nowMs) ?? 0;
    await this.#awaitAttempts("backup-not-made", async () => {
      const operations = await this.#operations();
      const open = operations.filter(
        ({ Kind, Phase }) => Phase === "running" || (Phase === "waiting" && Kind === "backup"),
      );
      const awaited = [...this.sets.overdue(dueMs), ...open.map(({ Subject }) => Subject)];
      return awaited.length > 0 ? `${awaited.join()}: ${JSON.stringify(operations)}` : "";
    });
    await this.converge();
    for (const { Phase } of await this.#operations()) this.tally.add(`operation ${Phase}`);
  }

  #operations(): Promise<readonly DataOperation[]> {
    return send(this.cluster.client().api, "GET /skep/v1/volume-operations");
  }

  /**
   * Waits until every update has ended, and the machines run what that promises. Skep is asked only what it has accepted
   * from the user, and whether it is still at work. Returns false if an update is paused, or a bad release is left.
   */
  protected async converge(): Promise<boolean> {
    const untilMs = this.cluster.nowMs + CONVERGENCE_MAX_MS;
    for (let calmLooks = 0; ;) {
      await this.cluster.sleep(LOOK_MS);
      const all = await send(this.cluster.client().api, "GET /services");
      const goals = all.map(goalOf).filter(({ service }) => service in this.shape.services);
      const problem = goals.map((goal) => this.#shortfall(goal)).find(Boolean);
      if (problem && (await this.chooseData())) this.tally.add("choice");
      calmLooks = problem ? 0 : calmLooks + 1;
      if (calmLooks === CALM_LOOKS) return goals.every(({ isSound }) => isSound);
      demand(!problem || this.cluster.nowMs < untilMs, "not-converged", () => problem!);
    }
  }

  #shortfall({ service, release, replicas, status, isSound }: Goal): string | undefined {
    if (/^(?:updating|rollback_started)/.test(status)) return `${service} is still ${status}`;
    const running = this.machines
      .programs()
      .filter((one) => one.service === service && one.body.running);
    const good = running.filter((one) => serves(one) && qualityOf(one.release) === "good");
    const isMet = isSound
      ? running.length === replicas &&
        good.filter((one) => one.release === release).length === replicas
      : good.length >= replicas - this.oracle.costOf(this.releases, this.shape.services[service]!);
    return isMet
      ? undefined
      : `${service} has [${good.map(nameOf).join()}] for ${replicas} of ${release} ${status}`;
  }

  /** The doctor has to name each replica that runs without some of its rows. */
  async #demandFindings(): Promise<void> {
    const bereft = this.machines
      .programs()
      .filter((one) => serves(one) && this.oracle.lacksRows(one));
    for (let waitedMs = 0; bereft.length > 0; waitedMs += LOOK_MS) {
      const client = this.cluster.client();
      const findings = await client.findings(
        this.cluster.nowMs,
        await send(client.api, "GET /tasks"),
      );
      const text = JSON.stringify(findings.filter(({ Level }) => Level !== "note"));
      const unnamed = bereft.find(({ replica }) => !text.includes(replica));
      if (!unnamed) return this.tally.add("finding names missing rows");
      demand(
        waitedMs < FINDING_MAX_MS,
        "no-finding",
        () => `${nameOf(unnamed)} lacks rows: ${text}`,
      );
      await this.cluster.sleep(LOOK_MS);
    }
  }
}
