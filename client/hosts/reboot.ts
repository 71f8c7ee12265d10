/** Patches and reboots the nodes of a swarm, one at a time. */
import { createHash } from "node:crypto";
import { send, type Api } from "../api.ts";
import { forecastLoss } from "../calls/node-forecast.ts";
import { readNode } from "../calls/nodes.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { sleep } from "../../lib/clock.ts";
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { failedPrecondition, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import {
  availabilityOf,
  baselineOf,
  outagesOf,
  recoveredText,
  recovery,
  refusalOf,
} from "./availability.ts";
import { destinationsOf } from "./destinations.ts";
import type { Host } from "./host.ts";
import { listNodes, swarmInfo } from "./membership.ts";
import { confirmUnlockKey, examineNode, unlockNode, type NodeAccess } from "./node-hosts.ts";
import { refuseObstacles, type Obstacle } from "./prerequisites.ts";
import { RebootJournal, type Progress, type Turn } from "./reboot-journal.ts";
import { isRebootRequired, readBoot, runUserCommand, startReboot } from "./reboot-scripts.ts";
import { about, SETTLE_MS, until, within, type HostWork } from "./until.ts";

export interface RebootOptions extends NodeAccess {
  /** Names or ids of the nodes; empty for all. */
  readonly names: readonly string[];
  /** The shell command that runs on each machine first. */
  readonly command: string | undefined;
  readonly ifRequired: boolean;
  /** Whether a service may fall below its `skep.min-available`. */
  readonly isForced: boolean;
  /** Whether what an unfinished run has left is ignored. */
  readonly startsOver: boolean;
  /** The limit for the command, and for each wait. */
  readonly timeoutMs: number;
  /** The boot id of the machine that runs this; empty if it has none. */
  readonly ownBootId: string;
  /** Called with the forecast of each node, before any is touched. It may move data, and throws to cancel the run. */
  readonly onForecast?: (forecasts: readonly RebootForecast[]) => Promise<void>;
}

export interface RebootForecast {
  readonly node: Node;
  readonly loss: NodeLoss;
  /** What will not work while the node is off. Each was reported as a warning. */
  readonly outages: readonly string[];
}

/** Nodes that were done longer ago are not skipped: a daily timer must not take yesterday's patches for today's. */
const DONE_KEPT_MS = 12 * 3_600_000;

/** How long a recovery must last. That is longer than a leader needs to notice a silent node, or a node a dead engine. */
const STEADY_MS = 10_000;

const POLL_MS = 2_000;
const PROGRESS_MS = 15_000;

/** The pause after a failed login. `ufw limit` locks out a client that connects six times in 30 s. */
const LOGIN_PAUSE_MS = 5_000;

/** A machine that goes down may leave a request without an answer. */
const ANSWER_MS = 60_000;

/**
 * Checks the nodes, and then patches and reboots each. The next one waits until it is back and every service is as
 * available as before. Continues where an earlier call has stopped. Returns the number of nodes that are back.
 */
export async function rebootNodes(
  work: HostWork,
  manager: Api,
  options: RebootOptions,
): Promise<number> {
  const { key, obstacles } = await confirmUnlockKey(manager, options);
  refuseObstacles(obstacles);
  const nodes = await listNodes(manager);
  const named = await Promise.all(options.names.map((name) => readNode(manager, name)));
  return new RebootRun(work, manager, options, { nodes, named, key }).run();
}

/** The swarm when a run begins. */
interface Outset {
  readonly nodes: readonly Node[];
  readonly named: readonly Node[];
  readonly key: string;
}

/**
 * One run of `swarm node reboot`. The journal names a node from before its machine is touched until it has recovered.
 */
class RebootRun {
  readonly #work: HostWork;
  readonly #manager: Api;
  readonly #options: RebootOptions;
  readonly #outset: Outset;
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #journal: RebootJournal;
  readonly #request: string;
  readonly #warned = new Set<string>();
  #done: readonly string[] = [];
  /** The node whose machine runs this. */
  #ownId = "";
  #rebooted = 0;

  constructor(work: HostWork, manager: Api, options: RebootOptions, outset: Outset) {
    this.#work = work;
    this.#manager = manager;
    this.#options = options;
    this.#outset = outset;
    const destinations = [...destinationsOf(outset.nodes, options.logins)];
    this.#hosts = new Map(destinations.map(([id, at]) => [id, options.openHost(at)]));
    this.#journal = new RebootJournal(manager);
    const request = [outset.named.map(({ ID }) => ID), options.command, options.ifRequired];
    this.#request = createHash("sha256").update(JSON.stringify(request)).digest("hex");
  }

  async run(): Promise<number> {
    const earlier = await this.#journal.read();
    if (earlier && !this.#options.startsOver) await this.#resume(earlier);
    const due = await this.#examine();
    for (;;) {
      // The leadership may have changed since the last turn.
      const { nodes } = await this.#patiently(() => this.#readSwarm());
      const [node] = nodes
        .filter(({ ID }) => due.has(ID) && !this.#done.includes(ID))
        .toSorted(
          (a, b) => this.#rank(a) - this.#rank(b) || nodeName(a).localeCompare(nodeName(b)),
        );
      if (!node) break;
      if (!(await this.#at(node, this.#takeTurn(node)))) return this.#rebooted;
      this.#done = [...this.#done, node.ID];
      await this.#record(undefined);
    }
    await this.#patiently(() => this.#journal.write(undefined));
    return this.#rebooted;
  }

  /**
   * The order of the reboots. Workers go first, to show whether an update is bad. The leader goes last, followed only
   * by the machine that runs this command.
   */
  #rank({ ID, ManagerStatus }: Node): number {
    if (ID === this.#ownId) return 3;
    if (!ManagerStatus) return 0;
    return ManagerStatus.Leader ? 2 : 1;
  }

  /** Waits for the node at which an earlier run has stopped, whatever that was asked to do. */
  async #resume({ request, atMs, done, turn }: Progress): Promise<void> {
    const isRepeat = request === this.#request && this.#work.clock.now() - atMs < DONE_KEPT_MS;
    if (isRepeat) this.#done = done;
    const node = this.#outset.nodes.find(({ ID }) => ID === turn?.nodeId);
    if (!turn || !node) return;
    this.#work.onStep("an earlier run has stopped here", nodeName(node));
    const hasRebooted = await this.#at(node, this.#recover(node, turn, false));
    if (!hasRebooted || !isRepeat) return;
    this.#done = [...done, node.ID];
    this.#rebooted++;
  }

  /** Checks the nodes that are not done, and says what their reboots will cost. Returns their ids. */
  async #examine(): Promise<ReadonlySet<string>> {
    const { named } = this.#outset;
    const swarm = await this.#patiently(() => this.#readSwarm());
    const due = new Set<string>();
    const obstacles: Obstacle[] = [];
    for (const node of swarm.nodes) {
      if (named.length > 0 && !named.some(({ ID }) => ID === node.ID)) continue;
      if (this.#done.includes(node.ID)) {
        this.#work.onStep("done by an earlier run; --start-over repeats it", nodeName(node));
        continue;
      }
      due.add(node.ID);
      const host = this.#hostOf(node);
      const found = await about(nodeName(node), examineNode(this.#work, node, host));
      if ("Cause" in found) obstacles.push(found);
      else if ((await readBoot(host)).id === this.#options.ownBootId) this.#ownId = node.ID;
    }
    refuseObstacles(obstacles);
    for (const { name, ready, goal } of availabilityOf(swarm))
      if (ready < goal) this.#warn(`service ${name} has only ${ready} of ${goal} tasks ready`);
    const forecasts: RebootForecast[] = [];
    for (const node of swarm.nodes.filter(({ ID }) => due.has(ID))) {
      const loss = await this.#forecast(swarm, node);
      forecasts.push({ node, loss, outages: outagesOf(swarm.nodes, node, loss) });
    }
    await this.#options.onForecast?.(forecasts);
    return due;
  }

  /** Returns false if the node is this machine, and is going down. */
  async #takeTurn(node: Node): Promise<boolean> {
    const { command, ifRequired, timeoutMs } = this.#options;
    const host = this.#hostOf(node);
    const say = (text: string): void => this.#work.onStep(text, nodeName(node));
    if (command !== undefined) {
      // The command may restart the engine, which stops tasks as a reboot does.
      const { nodeId, before } = await this.#admit(node);
      await this.#record({ nodeId, before });
      say("running the command");
      const running = runUserCommand(host, command, (line) => say(`| ${line}`));
      await within(
        this.#work,
        timeoutMs,
        running,
        "the command of --run still runs. Next: raise --timeout",
      );
      await this.#recover(node, { nodeId, before }, false);
    }
    if (ifRequired && !(await within(this.#work, timeoutMs, isRebootRequired(host)))) {
      say("needs no reboot");
      return true;
    }
    const turn = await this.#admit(node);
    await this.#record(turn);
    say("rebooting");
    if (node.ID === this.#ownId)
      this.#warn(
        `${nodeName(node)} runs this command, so nothing waits for its reboot. When it is up, ` +
          `${this.#outset.key && "run swarm unlock if it is a manager, and "}repeat the command: that only checks it`,
      );
    await startReboot(host);
    if (node.ID === this.#ownId) return false;
    await this.#recover(node, turn, true);
    this.#rebooted++;
    return true;
  }

  /** The turn of a node that may go down now. Throws `failed-precondition` if it may not. */
  async #admit(known: Node): Promise<Turn> {
    const { id } = await within(this.#work, ANSWER_MS, readBoot(this.#hostOf(known)));
    const swarm = await this.#patiently(() => this.#readSwarm());
    const node = nodeIn(swarm, known);
    const loss = await this.#forecast(swarm, node);
    const refusal = refusalOf(swarm.nodes, node, loss, this.#options.isForced);
    if (refusal) throw failedPrecondition(refusal);
    for (const { BelowMinimum } of loss.Services) if (BelowMinimum) this.#warn(BelowMinimum);
    const taskIds = swarm.tasks
      .filter(({ NodeID, Status }) => NodeID === node.ID && Status.State === "running")
      .map(({ ID }) => ID);
    return { nodeId: node.ID, before: baselineOf(swarm, node), boot: { id, taskIds } };
  }

  /** Asks what the swarm loses with the node, and warns of outages. */
  async #forecast({ nodes }: Swarm, node: Node): Promise<NodeLoss> {
    const loss = await this.#patiently(() => forecastLoss(this.#manager, node.ID));
    for (const outage of outagesOf(nodes, node, loss)) this.#warn(outage);
    return loss;
  }

  /** Waits until the node and all services have been as before for {@link STEADY_MS}. Returns whether it has rebooted. */
  async #recover(node: Node, { before, boot }: Turn, mustReboot: boolean): Promise<boolean> {
    const { clock, signal, onStep } = this.#work;
    const host = this.#hostOf(node);
    let hasRebooted = false;
    let report = "";
    const look = async (): Promise<true | string> => {
      const now = await readBoot(host).catch(messageOf);
      if (typeof now === "string") {
        await sleep(clock, LOGIN_PAUSE_MS, signal);
        return `the machine does not answer (${now}). Next: look at its console`;
      }
      hasRebooted = boot !== undefined && now.id !== boot.id;
      if (now.busy) return now.busy;
      if (mustReboot && !hasRebooted) return "it has not rebooted. Next: journalctl -e, there";
      // The managers may still have the node's state from before the boot.
      const own = await this.#ownState(node, host);
      if (own !== true) return own;
      const swarm = await this.#readSwarm();
      report = recoveredText(swarm);
      return recovery(swarm, nodeIn(swarm, node), before, (hasRebooted && boot?.taskIds) || []);
    };
    let progressMs = clock.monotonic() + PROGRESS_MS;
    const onMissing = (missing: string): void => {
      if (clock.monotonic() < progressMs) return;
      progressMs = clock.monotonic() + PROGRESS_MS;
      onStep(`waiting: ${missing.split(/\. Next: |\n/)[0]}`, nodeName(node));
    };
    const pace = { pollMs: POLL_MS, steadyMs: STEADY_MS, onMissing };
    const attempt = (): Promise<true | string> => within(this.#work, ANSWER_MS, look());
    await until(this.#work, attempt, this.#options.timeoutMs, pace);
    onStep(report, nodeName(node));
    return hasRebooted;
  }

  /** Unlocks the node if needed. True if it then says that it is active; otherwise what is missing. */
  async #ownState(node: Node, host: Host): Promise<true | string> {
    try {
      await unlockNode(this.#work, node, host, this.#outset.key);
      const { NodeID, LocalNodeState } = await swarmInfo(host.swarmd);
      if (NodeID === node.ID && LocalNodeState === "active") return true;
      return `${host.destination} is not an active node with this id. Next: swarm doctor, there`;
    } catch (error) {
      if (!isSwarmError(error, "unavailable")) throw error;
      // The error advises to start swarmd by hand, which is wrong for a machine that boots.
      return "its swarmd does not answer yet. Next: journalctl -u swarmd, there";
    }
  }

  /** A manager that has just booted would otherwise answer with its old state. */
  async #readSwarm(): Promise<Swarm> {
    const query = { consistency: "linearizable" } as const;
    const filters = { "desired-state": ["running", "ready"] };
    return {
      nodes: await send(this.#manager, "GET /nodes", { query }),
      services: await send(this.#manager, "GET /services", { query: { ...query, status: true } }),
      tasks: await send(this.#manager, "GET /tasks", { query: { ...query, filters } }),
    };
  }

  #record(turn: Turn | undefined): Promise<void> {
    const atMs = this.#work.clock.now();
    const progress = { request: this.#request, atMs, done: this.#done, turn };
    return this.#patiently(() => this.#journal.write(progress));
  }

  /** Repeats a request while the manager is away or has no leader. */
  async #patiently<T>(request: () => Promise<T>): Promise<T> {
    let result: T | undefined;
    const attempt = async (): Promise<true> => {
      result = await within(this.#work, ANSWER_MS, request());
      return true;
    };
    await until(this.#work, attempt, SETTLE_MS, { pollMs: POLL_MS });
    return result as T;
  }

  /** Adds the node, and how to go on, to a failure of `work`. */
  #at<T>(node: Node, work: Promise<T>): Promise<T> {
    const next = "Repeat the command to continue. With --start-over, it forgets this run";
    return about(`the reboot has stopped at ${nodeName(node)}`, work, `\n${next}`);
  }

  #hostOf(node: Node): Host {
    const host = this.#hosts.get(node.ID);
    if (host) return host;
    throw new SwarmError("aborted", `${nodeName(node)} has just joined: repeat the command`);
  }

  #warn(text: string): void {
    if (!this.#warned.has(text)) this.#work.onWarning(text);
    this.#warned.add(text);
  }
}

/** The present state of a node. Throws `not-found`. */
function nodeIn({ nodes }: Swarm, node: Node): Node {
  const found = nodes.find(({ ID }) => ID === node.ID);
  if (found) return found;
  throw new SwarmError("not-found", "it was removed from the swarm");
}
