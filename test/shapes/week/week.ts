/** A simulated swarm with a receiver of notifications, and an operator who reads them and the doctor's findings. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { examinerOf } from "../sim/api.ts";
import { send } from "../../../client/api.ts";
import type { Notice, Notification } from "../../../contract/api/notify-types.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import { isUpdating } from "../../../contract/views/lifecycle.ts";
import { isJob } from "../../../contract/views/swarm.ts";
import { LOCAL } from "../../../api/access/person.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { splitWords } from "../../../lib/words.ts";
import { diagnose } from "../../../manager/health/diagnose.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import type { Task } from "../../../proto/generated.ts";
import { startNotifier } from "../../../node/notify/start.ts";
// The notifier and the examiner load these on demand, which would take real time.
import "../../../api/health/read-facts.ts";
import "../../../node/notify/notifier.ts";
import type { Fate } from "../../sim/cluster/fate.ts";
import { fateOf, Machines } from "../machines.ts";
import { SimCluster } from "../sim/cluster.ts";
import { MANAGER, type SimNode } from "../sim/node.ts";
import { swarmCommand } from "../sim/swarm-command.ts";

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;

/** A planted fault must be in the chat by then. */
const ALARM_MS_MAX = MINUTE;
/** For work or a repair to take effect. */
const SETTLE_MS_MAX = 5 * MINUTE;
/** Longer than a finding needs to be sent, or to be resolved. */
const AFTERMATH_MS = 90 * SECOND;
/** The part of an idle hour that is simulated. The clocks skip the rest. */
const WATCHED_MS = 20 * SECOND;
/** A release with the tag `N-late` crashes after its update has completed. */
const LATE_CRASH_MS = 25 * SECOND;

/** Patterns for `CODE SUBJECT` of findings. */
export interface Explained {
  /** What may be sent to the receiver. @default nothing */
  readonly sent?: RegExp;
  /** What the doctor may warn of besides, because it is true for a moment. @default nothing */
  readonly shown?: RegExp;
}

const keyOf = ({ Code, Subject }: Finding): string => `${Code} ${Subject.Name}`.trim();

const textOf = (finding: Finding): string =>
  `${finding.Level} [${keyOf(finding)}] ${finding.Cause}: ${finding.Evidence}. Next: ${finding.Next}`;

export class Week {
  readonly cluster: SimCluster;
  readonly random: SeededRandom;
  /** What has happened, for the message of a failure. */
  readonly journal: string[] = [];
  /** The warnings that nothing explains, and the alarms that came late. */
  readonly complaints = new Set<string>();
  /** When a program has first ended with an error in the present step, by the name of its service. */
  readonly #firstCrashes = new Map<string, number>();
  readonly #machines = new Machines(() => this.cluster.nodes);
  readonly #directory: string;
  /** The notices that were sent as new, and not yet as resolved. */
  readonly #open = new Map<string, Notice & { readonly atMs: number }>();
  readonly #started = new Set<string>();
  #doing = "";
  #explained: Explained = {};
  #skippedMs = 0;

  /** @param directory for the notifier's file */
  constructor(seed: number, directory: string) {
    this.#directory = directory;
    this.random = new SeededRandom(seed).split("operator");
    this.cluster = new SimCluster(
      { seed, policy: "wait", hasNights: true },
      {
        onChange: () => this.#look(),
        onRequest: () => {},
        fateOf: (task, random) => this.#fateOf(task, random),
        hostPathsOf: (nodeId) => this.#machines.hostPathsOf(nodeId),
      },
    );
  }

  /** The time on the machines' clocks. */
  get nowMs(): number {
    return this.cluster.nowMs + this.#skippedMs;
  }

  #fateOf(task: Task, random: SeededRandom): Fate {
    const fate = fateOf(task, random, false);
    const isLate =
      task.spec?.runtime === "container" && task.spec.container.image.endsWith("-late");
    return isLate
      ? { ...fate, ends: { afterMs: LATE_CRASH_MS, exit: { code: 1, error: "" } } }
      : fate;
  }

  /** Each program writes a row when it starts. */
  #look(): void {
    for (const { body, service, storages } of this.#machines.programs()) {
      if (body.exit?.code === 1 && !this.#started.has(`${body.task.id} ended`)) {
        this.#started.add(`${body.task.id} ended`);
        this.#firstCrashes.getOrInsert(service, this.nowMs);
      }
      if (!body.running || this.#started.has(body.task.id)) continue;
      this.#started.add(body.task.id);
      for (const { disk, source } of storages)
        disk.set(source, [...(disk.get(source) ?? []), this.#started.size]);
    }
  }

  /** Waits for the first crash of the service during the present step, and returns its time. */
  async crashOf(service: string): Promise<number> {
    await this.until(`${service} crashes`, () => this.#firstCrashes.has(service));
    return this.#firstCrashes.get(service)!;
  }

  #note(text: string): void {
    this.journal.push(`${new Date(this.nowMs).toISOString().slice(5, 19)} ${text}`);
  }

  #complain(text: string): void {
    this.complaints.add(`${this.#doing}: ${text}`);
    this.#note(`  WRONG: ${text}`);
  }

  /** Starts the notifier of the manager's present process. No request leaves the simulation. */
  notify(): void {
    const { manager } = this.cluster.client();
    const examiner = examinerOf(manager);
    startNotifier(join(this.#directory, "notifications.json"), {
      clock: manager.clock,
      log: silentLog,
      manager: () => manager,
      facts: async (signal, team) => this.#judge(await examiner.facts(team, signal)),
      call: async (_, body = "") => {
        for (const notice of (JSON.parse(body) as Notification).Findings) this.#receive(notice);
        return { error: "" };
      },
    });
  }

  /** Looks at what the doctor would say whenever the notifier examines the swarm. */
  #judge(facts: Facts): Facts {
    const { sent, shown } = this.#explained;
    for (const finding of diagnose(facts).Findings) {
      const key = keyOf(finding);
      if (finding.Level !== "note" && !sent?.test(key) && !shown?.test(key))
        this.#complain(`the doctor says ${textOf(finding)}`);
    }
    return facts;
  }

  #receive(notice: Notice): void {
    const key = keyOf(notice);
    if (notice.State === "resolved") {
      this.#open.delete(key);
      return this.#note(`  resolved: ${key}`);
    }
    this.#note(`  sent: ${textOf(notice)}`);
    // The news of a rollback is no warning, and is never resolved.
    if (notice.Level === "note" && notice.Code === "update-rolled-back") return;
    this.#open.getOrInsert(key, { ...notice, atMs: this.nowMs });
    if (!this.#explained.sent?.test(key)) this.#complain(`the chat got ${textOf(notice)}`);
  }

  /** Waits for the notice about a fault that has begun at `sinceMs`. */
  async alarm(key: string, sinceMs: number): Promise<Notice> {
    await this.until(`the chat gets ${key}`, () => this.#open.has(key));
    const notice = this.#open.get(key)!;
    const seconds = Math.round((notice.atMs - sinceMs) / SECOND);
    this.#note(`  ${key} took ${seconds} s`);
    if (notice.atMs - sinceMs > ALARM_MS_MAX) this.#complain(`${key} took ${seconds} s`);
    return notice;
  }

  /** Runs `swarm LINE`, which must succeed, and returns its output. */
  async swarm(line: string, files: Readonly<Record<string, string>> = {}): Promise<string> {
    const { isDone, text } = await this.cluster.command((client) =>
      swarmCommand(this.cluster, client, splitWords(line), { files }),
    );
    this.#note(`  $ swarm ${line}${isDone ? "" : `\n${text}`}`);
    assert.ok(isDone, `swarm ${line}: ${text}`);
    return text;
  }

  /** Runs the `swarm` commands in a piece of advice, exactly as they are printed. */
  async follow(advice: string): Promise<string> {
    const commands = advice.match(/(?<=^|: | && )swarm .*?(?=\. | && |$)/g);
    assert.ok(commands, `no command in: ${advice}`);
    let output = "";
    for (const line of commands) output += await this.swarm(line.replace("swarm ", ""));
    return output;
  }

  /** Waits until the doctor warns with that code. */
  async warning(code: string): Promise<Finding> {
    let found: Finding | undefined;
    await this.until(`the doctor says ${code}`, async () => {
      found = (await this.warnings()).find(({ Code }) => Code === code);
      return found !== undefined;
    });
    return found!;
  }

  async until(
    what: string,
    isMet: () => boolean | Promise<boolean>,
    limitMs: number = SETTLE_MS_MAX,
  ): Promise<void> {
    const untilMs = this.nowMs + limitMs;
    while (!(await isMet())) {
      if (this.nowMs > untilMs)
        assert.fail(`never: ${what}\n${(await this.warnings()).map(textOf).join("\n")}`);
      await this.cluster.sleep(2 * SECOND);
    }
  }

  /** What `swarm doctor` warns of. */
  async warnings(): Promise<readonly Finding[]> {
    const { manager, signal } = this.cluster.client();
    const { facts } = await examinerOf(manager).examine(LOCAL, signal);
    return diagnose(facts).Findings.filter(({ Level }) => Level !== "note");
  }

  /** How many operations on volumes run, or wait for their next attempt. */
  async operations(): Promise<number> {
    const all = await send(this.cluster.client().api, "GET /skep/v1/volume-operations");
    return all.filter(({ Phase }) => Phase === "running" || Phase === "waiting").length;
  }

  /** Waits until all replicas run, and no update or backup does. */
  async converged(): Promise<void> {
    await this.cluster.sleep(2 * SECOND);
    await this.until("the services converge", async () => {
      const { api } = this.cluster.client();
      const services = await send(api, "GET /services", { query: { status: true } });
      return (
        (await this.operations()) === 0 &&
        services.every(
          (one) =>
            isJob(one) ||
            (!isUpdating(one) &&
              one.ServiceStatus?.RunningTasks === one.ServiceStatus?.DesiredTasks),
        )
      );
    });
  }

  /** Does one piece of work, or plants and repairs one fault. Afterwards, every alarm must end, and none may begin. */
  async step(name: string, explained: Explained, act: () => Promise<unknown>): Promise<void> {
    this.#note(name);
    [this.#doing, this.#explained] = [name, explained];
    this.#firstCrashes.clear();
    await act();
    await this.converged();
    await this.until("the doctor's warnings end", async () => (await this.warnings()).length === 0);
    await this.until("every notice is resolved", () => this.#open.size === 0);
    [this.#doing, this.#explained] = [`after ${name}`, {}];
    await this.cluster.sleep(AFTERMATH_MS);
  }

  /** Sets the clocks to the next full hour. */
  skipToHour(): void {
    const ms = HOUR - (this.nowMs % HOUR);
    this.#skippedMs += ms;
    this.cluster.skip(ms);
  }

  /** Lets idle hours pass until it is `hour` o'clock. The beginning of each is simulated, with what is scheduled for it. */
  async idleUntil(hour: number): Promise<void> {
    while (new Date(this.nowMs).getUTCHours() !== hour) {
      this.skipToHour();
      await this.cluster.sleep(WATCHED_MS);
      await this.converged();
    }
  }

  /** The machines that are in the swarm, without that of the leader. */
  get others(): readonly SimNode[] {
    const { nodes, view } = this.cluster;
    return nodes.filter(({ id }) => id !== MANAGER && view.node.get(id));
  }

  isManager({ id }: SimNode): boolean {
    return id === MANAGER || [...this.cluster.raft.followers.values()].includes(id);
  }

  /** The machine on which the service's only replica runs. */
  nodeOf(service: string): SimNode {
    return this.#machines.programs().find((one) => one.service === service && one.body.running)!
      .node;
  }
}
