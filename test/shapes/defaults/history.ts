/** A history of the application in application.ts, in a swarm that has no setting about data. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { stateOf } from "../../../model/task-state.ts";
import { NodeRole, TaskState } from "../../../proto/generated.ts";
import { demand } from "../../sim/violation.ts";
import { History, type Setup } from "../history.ts";
import type { Program, Quality } from "../machines.ts";
import type { Choices } from "../operations.ts";
import { nameOf } from "../oracle.ts";
import { STACK } from "../shapes.ts";
import { TORN_ROW } from "../sim/disk.ts";
import type { SimNode } from "../sim/node.ts";
import { swarmCommand } from "../sim/swarm-command.ts";
import type { Tally } from "../tally.ts";
import { CONSTRAINTS, DATABASES, MOUNTS, WEB } from "./application.ts";
import type { Database, DatabaseName, MountKind, MountName } from "./application.ts";
import { DEFAULT_OPERATIONS, type DefaultOperation } from "./operations.ts";
import { RowOracle } from "./oracle.ts";
import { WAYS, type WayName } from "./ways.ts";

const LOOK_MS = 1_000;
const DAY_MS = 86_400_000;
/** A node is down after 3 s, its tasks are replaced 20 s after its last sign of life, and the restart delay is 5 s. */
const REPLACEMENT_MAX_MS = 27_000;
/** The same without the delay, and with the time that a task may take to stop and its successor to be prepared. */
const FINDING_MAX_MS = 35_000;
/** For the backups of one night, with further attempts. */
const BACKUP_MAX_MS = 300_000;
/** A backup that is due has begun and ended by then, unless something is wrong. */
const NIGHT_MS = 20_000;
/** The leader looks for sets on demoted managers every 10 s, and then moves them. */
const RELOCATION_MAX_MS = 15_000;

export interface DefaultsSetup extends Setup<DatabaseName> {
  readonly way: WayName;
  readonly mount: MountName;
  /** A key of {@link CONSTRAINTS}. */
  readonly constraint: string;
}

export class DefaultsHistory extends History {
  readonly rows: RowOracle;
  /** The programs for whose data the user has chosen a node. */
  readonly #chosen = new Set<Program>();
  readonly #setup: DefaultsSetup;
  readonly #mount: MountKind;
  readonly #database: Database;
  /** The files of backups that were judged when they appeared, with the hostnames of their nodes. */
  readonly #files = new Set<string>();
  /** Since when the database has lacked a replica on a node in reach; Infinity once the doctor has said so. */
  #downSinceMs: number | undefined;
  /** The replicas that have run at some time since `#downSinceMs`. */
  #upMeanwhile = new Set<string>();
  /** Since when the node of each web program has been lost. */
  readonly #lostSinceMs = new Map<Program, number>();

  constructor(setup: DefaultsSetup, tally: Tally) {
    const mount: MountKind = MOUNTS[setup.mount];
    const db = { replicas: mount.isPerReplica ? ([2, 1] as const) : ([1, 0] as const) };
    super(
      { ...setup, hasNights: true },
      { compose: "", services: { db, web: { replicas: [2] } }, refuses: [] },
      tally,
    );
    this.#setup = setup;
    this.#mount = mount;
    this.#database = DATABASES[setup.shape];
    this.rows = new RowOracle({
      cluster: this.cluster,
      machines: this.machines,
      events: this.oracle,
      target: mount.target,
      slots: db.replicas[0],
      savesAtStop: this.#database.savesAtStop ?? false,
      note: (what, details) => {
        if (what) tally.add(what);
        this.log(`    ${details}`);
      },
    });
  }

  /** The name that commands on backups take. */
  get subject(): string {
    return WAYS[this.#setup.way].isStack ? STACK : this.nameOf("db");
  }

  swarm(...args: readonly string[]): Promise<boolean> {
    return this.command(`swarm ${args.join(" ")}`, ({ client }) =>
      swarmCommand(this.cluster, client, args),
    );
  }

  isManager({ id }: SimNode): boolean {
    const node = this.cluster.view.node.get(id);
    return node?.role === NodeRole.MANAGER || node?.spec?.desiredRole === NodeRole.MANAGER;
  }

  /** Mostly one of the database. */
  override program(pick: number, fits: (program: Program) => boolean): Program | undefined {
    const own = super.program(pick, (one) => one.service === "db" && fits(one));
    return (pick % 7 < 5 && own) || super.program(pick, fits);
  }

  override deploy(quality: Quality): Promise<boolean> {
    const { way, constraint } = this.#setup;
    const { mount } = this.#mount;
    const release = this.nextRelease(quality);
    const db = {
      key: "db",
      image: `${mount ? "postgres" : "redis"}:${release}`,
      replicas: this.replicas,
      mounts: mount ? [mount] : [],
      labels: this.#database.labels ?? {},
      constraints: constraint ? [constraint] : [],
    };
    return this.command(`${way}: ${release}`, WAYS[way].deploy([db, WEB], this.cluster));
  }

  async backUp(): Promise<boolean> {
    const isDone = await this.swarm("backup", "create", this.subject);
    if (isDone) this.#demandOneMoment();
    return isDone;
  }

  async passNight(): Promise<void> {
    this.cluster.skip(DAY_MS);
    await this.cluster.sleep(NIGHT_MS);
  }

  protected override async begin(): Promise<void> {
    this.#watch().catch((error: unknown) => this.cluster.fail(error));
    await this.release();
    this.tally.add(`${this.#setup.way} with ${this.#setup.mount}`);
  }

  protected override act(name: string, choices: Choices): Promise<boolean> {
    if (!(name in DEFAULT_OPERATIONS)) return super.act(name, choices);
    return DEFAULT_OPERATIONS[name as DefaultOperation](this, choices);
  }

  /** Skep recognises a machine by the ids of its volumes. For a directory, or a volume that was never listed, the user says that it is back. */
  protected override async chooseData(): Promise<boolean> {
    const { nodes, view } = this.cluster;
    const latest = new Map(this.rows.started.map((one) => [one.replica, one]));
    for (const program of latest.values()) {
      const { node, storages } = program;
      const { kind, source, disk } = storages.find(({ target }) => target === this.#mount.target)!;
      const home = nodes.find(({ hostname }) => hostname === node.hostname)!;
      const record = view.volumeCopy.get(copyId(node.id, { runtime: "docker", name: source }));
      const hasId = kind !== "directory" && record?.instanceId !== "";
      if (home === node || hasId || this.#chosen.has(program)) continue;
      const flags = [`--node=${home.id}`, ...(disk.get(source)?.length ? [] : ["--empty"])];
      if (!(await this.swarm("volume", "choose", source, ...flags))) continue;
      this.#chosen.add(program);
      return true;
    }
    return false;
  }

  protected override look(): void {
    this.rows.look();
    for (const node of this.cluster.nodes)
      for (const [id, rows] of node.disk.backups) {
        const key = `${node.hostname} ${id}`;
        if (rows.length === 0 || this.#files.has(key)) continue;
        this.#files.add(key);
        this.log(`    ${node.id} can read ${id}`);
        demand(this.#mayRead(node), "set-readable", () => `${node.id} has the rows of ${id}`);
      }
  }

  protected override onRead(): void {
    this.rows.look();
  }

  /** Without a choice by the user, the database must run again with all its rows, and the next night must save them. */
  protected override async heal(): Promise<void> {
    await this.#restoreRoles();
    await super.heal();
    this.rows.audit();
    if (this.#mount.isVolume) await this.#demandBackups();
    this.#demandOneMoment();
    // A relocation yields to backups, so its time begins after them.
    await this.cluster.sleep(RELOCATION_MAX_MS);
    this.#files.clear();
    this.look();
  }

  /** A replica waits for a node whose role its constraint excludes, until the user gives that node its role back. */
  async #restoreRoles(): Promise<void> {
    const needsManager = this.#setup.constraint === "node.role==manager";
    for (const node of this.cluster.nodes.slice(1)) {
      const hasRun = this.rows.hasRunOn(node);
      if (this.isManager(node) !== (needsManager && hasRun))
        await this.swarm("node", this.isManager(node) ? "demote" : "promote", node.id);
    }
  }

  /** A worker that has run the database while it was a manager has its rows anyway. */
  #mayRead(node: SimNode): boolean {
    const isExcluded = CONSTRAINTS[this.#setup.constraint]!.includes(node.hostname);
    return !isExcluded || this.rows.hasRunOn(node) || this.isManager(node);
  }

  #demandOneMoment(): void {
    for (const { id, disk } of this.cluster.nodes)
      for (const [file, rows] of disk.backups)
        demand(
          !rows.includes(TORN_ROW),
          "set-torn",
          () => `${file} on ${id} was copied while it changed`,
        );
  }

  /** The rows that each running replica has now must be on another machine after a night. */
  async #demandBackups(): Promise<void> {
    const { cluster } = this;
    const { owed } = this.rows;
    const programs = this.machines
      .programs()
      .filter(({ body, replica }) => body.running && owed.get(replica)?.length);
    const earlier = new Set(cluster.nodes.flatMap(({ disk }) => [...disk.backups.keys()]));
    const isSaved = ({ replica, node }: Program): boolean => {
      const last = owed.get(replica)!.at(-1)!;
      const isNew = (id: string): boolean =>
        !earlier.has(id) && `db.${parseBackupId(id)?.slot}` === replica;
      // An encrypted file shows no rows.
      const has = ([id, rows]: readonly [string, readonly number[]]): boolean =>
        rows.includes(last) || (rows.length === 0 && isNew(id));
      return cluster.nodes.some((other) => other !== node && [...other.disk.backups].some(has));
    };
    this.log("a night passes");
    await this.passNight();
    const untilMs = cluster.nowMs + BACKUP_MAX_MS;
    for (const program of programs) {
      while (!isSaved(program)) {
        demand(
          cluster.nowMs < untilMs,
          "no-backup",
          () =>
            `no other node has a backup of ${nameOf(program)}: ${JSON.stringify([...cluster.view.dataOperation.all()].at(-1))}`,
        );
        await cluster.sleep(LOOK_MS);
      }
      this.tally.add("backup after a night");
    }
  }

  /** Lets the database write while nothing else happens, and watches how long replicas are down. */
  async #watch(): Promise<never> {
    for (;;) {
      await this.cluster.sleep(LOOK_MS);
      this.look();
      // A new leader gives every node its time again.
      if (this.oracle.since(this.cluster.nowMs - LOOK_MS, "", "leaderless")) {
        this.#downSinceMs = undefined;
        this.#lostSinceMs.clear();
      }
      const programs = this.machines.programs();
      this.#demandReplacements(programs.filter(({ service }) => service === "web"));
      await this.#demandFinding(programs);
    }
  }

  /** A service without data is replaced after the grace period, as long as only one node is out of service. */
  #demandReplacements(web: readonly Program[]): void {
    const { cluster, oracle, away, drained } = this;
    const { nowMs } = cluster;
    if (away.size !== 1 || drained.length > 0) return this.#lostSinceMs.clear();
    for (const program of web) {
      const { node, replica, body } = program;
      const isLost = away.has(node) && oracle.since(nowMs, node.id, "lost");
      const isReplaced = web.some(
        (one) => one.replica === replica && one.node !== node && one.body.exit === null,
      );
      const sinceMs = this.#lostSinceMs.get(program);
      if (!isLost || isReplaced) {
        if (this.#lostSinceMs.delete(program) && isReplaced) this.tally.add("replacement");
      } else if (sinceMs !== undefined)
        demand(
          nowMs - sinceMs < REPLACEMENT_MAX_MS,
          "slow-replacement",
          () => `${nameOf(program)} is not replaced`,
        );
      else if (body.starts > 0) this.#lostSinceMs.set(program, nowMs);
    }
  }

  /** The doctor must name a database whose replica stays down. */
  async #demandFinding(programs: readonly Program[]): Promise<void> {
    const { cluster, oracle } = this;
    const name = this.nameOf("db");
    const [{ id, spec } = { id: "", spec: null }] = cluster.view.service.named(name);
    const replicas = spec?.mode === "replicated" && !spec.stopped ? spec.replicated.replicas : 0;
    const up = programs.filter(
      ({ service, body, node }) =>
        service === "db" && body.running && !oracle.since(cluster.nowMs, node.id, "lost"),
    );
    // While a node's swarmd restarts, nobody can tell the managers that a task has ended there.
    const unreported = [...cluster.view.task.by("service", id)].filter(
      (task) =>
        stateOf(task) === TaskState.RUNNING &&
        oracle.since(cluster.nowMs, task.nodeId, "silent") &&
        !oracle.since(cluster.nowMs, task.nodeId, "lost") &&
        !up.some(({ node }) => node.id === task.nodeId),
    );
    if (up.length + unreported.length >= replicas) return void (this.#downSinceMs = undefined);
    // One replica may return just as another goes down. Then none has stayed down, and the time counts anew.
    for (const { replica } of up) this.#upMeanwhile.add(replica);
    if (this.#downSinceMs === undefined || this.#upMeanwhile.size >= replicas) {
      this.#downSinceMs = cluster.nowMs;
      this.#upMeanwhile = new Set(up.map(({ replica }) => replica));
    }
    const sinceMs = this.#downSinceMs;
    if (cluster.nowMs - sinceMs < FINDING_MAX_MS) return;
    const findings = (await cluster.client().health()).filter(({ Level }) => Level !== "note");
    demand(
      findings.some(({ Subject }) => Subject.Name === name) ||
        oracle.since(sinceMs, "", "leaderless"),
      "no-finding",
      () => `${up.length} of ${replicas} replicas run: ${JSON.stringify(findings)}`,
    );
    this.tally.add("finding names a waiting replica");
    this.#downSinceMs = Infinity;
  }
}
