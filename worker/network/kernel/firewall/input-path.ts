import { networkInterfaces } from "node:os";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import type { Cancel } from "../../../../lib/clock.ts";
import { messageOf, unavailable } from "../../../../lib/errors.ts";
import { SerialQueue } from "../../../../lib/serial-queue.ts";
import type { PortConfig } from "../../../../proto/generated.ts";
import type { Difference } from "../difference.ts";
import type { Family } from "../family.ts";
import { HOST_END, INPUT_TABLE } from "../names.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "../reconciler.ts";
import { Tools } from "../tools.ts";
import {
  clientDevices,
  planFilters,
  planInputTable,
  planRemoval,
  REMOVE_FILTERS,
  SHOW_FILTERS,
  type ShownLink,
} from "./input-plan.ts";

/** Interval between comparisons while a container has a port in host mode; the node may have no overlay then. */
const COMPARE_MS = 10_000;
const RETRY_MS = 1_000;
const WAITING_MAX = 1_000;
const NEEDS =
  "published ports need the program tc, and the kernel modules nft_dup_ipv4, nft_dup_ipv6, sch_ingress, cls_u32 and act_mirred";

const HAS_INGRESS_QDISC =
  "published ports need the qdisc clsact on lo, where another program has added the qdisc ingress. To remove that one: tc qdisc delete dev lo ingress";

export interface InputPathModules extends Pick<BaseModules, "clock" | "log"> {
  readonly families: readonly Family[];
}

/** Keeps the nft tables and tc filters of input-plan.ts, while the node has the ingress network or a port in host mode. */
export class InputPath implements Reconciler {
  readonly #modules: InputPathModules;
  readonly #tools: Tools;
  readonly #queue = new SerialQueue({ what: "changes of published ports", max: WAITING_MAX });
  /** These two are undefined until the node has loaded its maps and its tasks. What an earlier run has set up stays meanwhile. */
  #hasIngress: boolean | undefined;
  #hostPorts: readonly PortConfig[] | undefined;
  /** The last commands for `nft`, and the tables as it listed them afterwards. */
  #loaded = { script: "", listing: "" };
  /** Whether the kernel is known to have neither tables nor filters. */
  #isRemoved = false;
  /** How many attempts in a row have failed, and why the last one did. */
  #failed = { times: 0, reason: "" };
  #isStopped = false;
  #cancelTimer: Cancel = () => {};

  constructor(modules: InputPathModules, tools: Tools = new Tools(modules.clock)) {
    this.#modules = modules;
    this.#tools = tools;
  }

  /** Why the last attempt has failed, if the one before it has failed too; otherwise empty. */
  get lastingFailure(): string {
    return this.#failed.times > 1 ? this.#failed.reason : "";
  }

  /** Sets all ports that containers have in host mode. If it throws `unavailable`, it keeps retrying. */
  setHostPorts(ports: readonly PortConfig[]): Promise<void> {
    this.#hostPorts = ports;
    return this.#apply();
  }

  async change(_changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    if (hasIngress(all) !== this.#hasIngress) await this.reconcile(all);
  }

  /** Reports no differences: a new interface is no fault, and a flushed ruleset shows in the host's other table. */
  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    this.#hasIngress = hasIngress(all);
    await this.#apply();
    return [];
  }

  canRest(): boolean {
    return true;
  }

  async isLost(): Promise<boolean> {
    return !this.#isRemoved && (await this.#listTables()) !== this.#loaded.listing;
  }

  async clear(): Promise<void> {
    await this.reconcile(new Map());
  }

  /** Ends the comparisons and the helper process; kernel state stays. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer();
    await this.#queue.settled();
    this.#tools.close();
  }

  #apply(): Promise<void> {
    return this.#queue.run(async () => {
      const hasHostPorts = Boolean(this.#hostPorts?.length);
      try {
        await (this.#hasIngress || hasHostPorts ? this.#setUp() : this.#removeUnused());
        this.#failed = { times: 0, reason: "" };
      } catch (error) {
        this.#failed = { times: this.#failed.times + 1, reason: messageOf(error) };
        throw error;
      } finally {
        this.#cancelTimer();
        if (hasHostPorts && !this.#isStopped) this.#compareLater();
        if (this.#isRemoved || this.#isStopped) this.#tools.close();
      }
    });
  }

  #compareLater(): void {
    const { clock, log } = this.#modules;
    this.#cancelTimer = clock.after(this.#failed.times === 1 ? RETRY_MS : COMPARE_MS, () => {
      this.#apply().catch((error: unknown) =>
        log.error({ reason: messageOf(error) }, "ports in host mode may not obey the firewall"),
      );
    });
  }

  /**
   * The filters come first, so that the ports are not interrupted. If they fail, the tables are loaded all the same and
   * close the ports. That is deliberate: otherwise the ports would bypass the firewall.
   */
  async #setUp(): Promise<void> {
    this.#isRemoved = false;
    const ofFilters = await this.#setUpFilters();
    const failure = (await this.#setUpTables()) ?? ofFilters;
    if (failure !== null) throw unavailable(failure);
  }

  /** Returns why a table is incomplete; null if none is. Each family has its own transaction, since it has its own `dup`. */
  async #setUpTables(): Promise<string | null> {
    const { families } = this.#modules;
    const scriptOf = (family: Family, canCopy: boolean): string =>
      linesOf(planInputTable(family, this.#hostPorts, networkInterfaces, canCopy));
    const script = families.map((family) => scriptOf(family, true)).join("");
    if (script === this.#loaded.script && !(await this.isLost())) return null;
    let reason: string | null = null;
    for (const family of families) {
      const { failure } = await this.#tools.try("nft", ["-f", "-"], scriptOf(family, true));
      if (failure === null) continue;
      reason ??= `${NEEDS}: ${failure}`;
      await this.#tools.try("nft", ["-f", "-"], scriptOf(family, false));
    }
    this.#loaded = { script: reason === null ? script : "", listing: await this.#listTables() };
    return reason;
  }

  /** Returns why a filter is missing; null if none is. */
  async #setUpFilters(): Promise<string | null> {
    const { out: qdiscs } = await this.#tools.try("tc", ["qdisc", "show", "dev", "lo"]);
    // The kernel would accept the filters for this qdisc, and apply them in the wrong direction.
    if (qdiscs.includes("qdisc ingress ")) return HAS_INGRESS_QDISC;
    if (!qdiscs.includes("qdisc clsact ")) {
      const { failure } = await this.#tools.try("tc", ["qdisc", "add", "dev", "lo", "clsact"]);
      if (failure !== null) return `${NEEDS}: ${failure}`;
    }
    const commands = await this.#planFilters();
    if (commands.length === 0) return null;
    const { failure } = await this.#tools.try("tc", ["-force", "-batch", "-"], linesOf(commands));
    if (failure === null) return null;
    // An interface that has vanished meanwhile, as the veth of a starting container does, needs no filter.
    const left = await this.#planFilters();
    return left.some((command) => commands.includes(command)) ? `${NEEDS}: ${failure}` : null;
  }

  async #planFilters(): Promise<readonly string[]> {
    return planFilters(await this.#listFilters(), clientDevices(await this.#links()));
  }

  async #listFilters(): Promise<string> {
    return (await this.#tools.try("tc", SHOW_FILTERS)).out;
  }

  async #removeUnused(): Promise<void> {
    if (this.#isRemoved || !this.#hostPorts) return;
    if ((await this.#listTables()) !== "" || (await this.#listFilters()) !== "") {
      const mayHaveIngress =
        this.#hasIngress === undefined &&
        (await this.#links()).some(({ ifname }) => ifname === HOST_END.device);
      if (mayHaveIngress) return this.#setUp();
      await this.#tools.try("sh", ["-c", REMOVE_FILTERS]);
      const commands = this.#modules.families.flatMap(planRemoval);
      await this.#tools.run("nft", ["-f", "-"], linesOf(commands));
    }
    this.#loaded = { script: "", listing: "" };
    this.#isRemoved = true;
  }

  async #links(): Promise<readonly ShownLink[]> {
    return JSON.parse(await this.#tools.run("ip", ["-json", "link"])) as readonly ShownLink[];
  }

  /** Leaves out a table that does not exist. */
  async #listTables(): Promise<string> {
    let listing = "";
    for (const { name } of this.#modules.families)
      listing += (await this.#tools.try("nft", ["-n", "list", "table", name, INPUT_TABLE])).out;
    return listing;
  }
}

function hasIngress(all: OverlaysInUse): boolean {
  return all.values().some(({ map }) => map.network.ingress);
}

function linesOf(commands: readonly string[]): string {
  return `${commands.join("\n")}\n`;
}
